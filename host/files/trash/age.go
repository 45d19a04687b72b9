package trash

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorate/host/files/durable"
	"quorate/internal/bounded"
)

const (
	ageFile = "age"
	// ageStep is how often the age of an entry is stored. A restart of clusterd can make it that much younger.
	ageStep = 10 * time.Minute
)

// Ages measures how long the entries of one trash have been there, by a monotonic clock. An entry's timestamp
// cannot be used for that: the wall clock of the node that wrote it, or of this node, may be wrong by years.
// The zero value is ready for use.
type Ages struct {
	since map[ageKey]time.Time // when the age was 0
}

// ageKey identifies an entry. Its ID alone may be used again.
type ageKey struct {
	id   string
	atNS int64
}

// Measure updates the ages of all entries of a trash, and sorts these, the oldest first. It stores the ages from
// time to time, so that another node or process continues with them. now must be monotonic.
func (a *Ages) Measure(b Bin, entries []Entry, now time.Time) (fault error) {
	known := a.since
	a.since = map[ageKey]time.Time{}
	for i, e := range entries {
		key, age := ageKey{e.ID, e.Time.UnixNano()}, e.Age
		if since, seen := known[key]; seen {
			age = max(age, now.Sub(since))
		}
		a.since[key], entries[i].Age = now.Add(-age), age
		if age.Truncate(ageStep) <= e.Age {
			continue
		}
		if err := b.recordAge(e.ID, age.Truncate(ageStep)); err != nil && b.Has(e.ID) && !durable.IsFull(err) {
			fault = errors.Join(fault, err)
		}
	}
	slices.SortStableFunc(entries, func(x, y Entry) int { return cmp.Compare(y.Age, x.Age) })
	return fault
}

func (b Bin) recordAge(id string, age time.Duration) error {
	return durable.Write(filepath.Join(b.Path(), id, ageFile), []byte(strconv.FormatInt(int64(age/time.Second), 10)+"\n"), 0o600)
}

// recordedAge returns 0 if the age cannot be read: the entry is then kept for longer.
func (b Bin) recordedAge(id string) time.Duration {
	f, err := os.Open(filepath.Join(b.Path(), id, ageFile))
	if err != nil {
		return 0
	}
	defer f.Close()
	text, _ := bounded.Read(f, bounded.Settings)
	seconds, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil {
		return 0
	}
	return time.Duration(seconds) * time.Second
}
