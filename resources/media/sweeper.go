package media

import (
	"sync"
	"time"
)

// idleTime returns for how long a file with this modification time has been unchanged.
type idleTime func(file string, modified time.Time) time.Duration

// Sweeper removes what uploads have left behind. It measures by itself how long their files stay unchanged, because the clock that
// dated a file, or this node's, may be wrong by years. A new process therefore keeps them for another day.
// The zero value is ready for use.
type Sweeper struct {
	mu sync.Mutex
	// seen has the files that the last sweep of each directory found.
	seen map[string]map[string]sighting
}

// sighting says since when a file has had a modification time.
type sighting struct {
	modified, since time.Time
}

// Clean removes the uploads that a crash has interrupted, and the resumable ones that were abandoned. now must be monotonic.
func (w *Sweeper) Clean(s Store, now time.Time) error {
	w.mu.Lock()
	before := w.seen[s.Folder]
	w.mu.Unlock() // a directory that hangs must not hold up the others

	found := map[string]sighting{}
	err := s.clean(func(file string, modified time.Time) time.Duration {
		seen, known := before[file]
		if !known || !seen.modified.Equal(modified) {
			seen = sighting{modified: modified, since: now}
		}
		found[file] = seen
		return now.Sub(seen.since)
	})

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.seen == nil {
		w.seen = map[string]map[string]sighting{}
	}
	w.seen[s.Folder] = found
	return err
}
