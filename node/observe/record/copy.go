package record

import (
	"context"
	"time"

	"quorate/cluster/api/apipb"
)

const (
	// copyWait is how long a request for entries waits if there are none.
	copyWait = 10 * time.Second
	// copyPause is the least time between two requests to one node, unless that has more entries. It makes batches of a flood.
	copyPause = 100 * time.Millisecond
)

// missingFrom returns the next entries after an arrival that a set lacks, and the arrival up to which it has looked. The caller
// holds the lock.
func (s *Store) missingFrom(set idSet, arrival uint64) (b batch, until uint64, more bool) {
	from := s.after(arrival)
	for i := from; i < len(s.items); i++ {
		if i-from >= maxScan || b.isFull() {
			return b, s.items[i-1].arrival, true
		}
		if it := &s.items[i]; !it.deleted && !set.has(it.Origin, it.sequence) {
			s.addToBatchLocked(&b, it)
		}
	}
	return b, s.arrivals, false
}

// serveCopy returns the entries that another node lacks, with all that this store has copied from third nodes.
func (s *Store) serveCopy(ctx context.Context, r *apipb.RecordCopyRequest) (*apipb.RecordCopyResponse, error) {
	if err := s.awaitLoaded(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	isCurrent, changed := r.Run == s.run && r.Cursor == s.arrivals, s.changed
	s.mu.Unlock()
	if isCurrent {
		select {
		case <-changed:
		case <-time.After(copyWait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	have := idSet{}
	have.addAll(r.Have)

	s.mu.Lock()
	res, cursor, now := &apipb.RecordCopyResponse{Run: s.run, Sent: s.sent.ranges()}, r.Cursor, s.runningTime()
	if r.Run != s.run {
		cursor = 0
	}
	var b batch
	b, res.Cursor, res.More = s.missingFrom(have, cursor)
	s.mu.Unlock()

	entries, err := s.read(ctx, b)
	for i, e := range entries {
		if e != nil {
			res.Entries = append(res.Entries, e)
			res.Ages = append(res.Ages, now-b.items[i].born)
		}
	}
	return res, err
}

// wakePeers ends the requests that wait for entries, because the rest of their response has changed.
func (s *Store) wakePeers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notifyLocked()
}

// Peer makes the call RecordCopy on another node.
type Peer func(context.Context, *apipb.RecordCopyRequest) (*apipb.RecordCopyResponse, error)

// copyFrom copies the entries of another node until the context ends. It passes each response to heard.
func (s *Store) copyFrom(ctx context.Context, peer Peer, heard func(*apipb.RecordCopyResponse)) {
	if s.awaitLoaded(ctx) != nil {
		return
	}
	var ownRun, run, cursor uint64
	for wait := time.Duration(0); pause(ctx, wait); {
		s.mu.Lock()
		if ownRun != s.run {
			ownRun, cursor = s.run, 0
		}
		have := s.seen.ranges()
		s.mu.Unlock()
		asking, cancel := context.WithTimeout(ctx, copyWait+2*readTimeout)
		res, err := peer(asking, &apipb.RecordCopyRequest{Run: run, Cursor: cursor, Have: have[:min(len(have), maxOrigins)]})
		cancel()
		if err != nil { // the node is down, or of a version without the record
			wait = retryPause
			continue
		}
		s.noteSent(res.Sent) // first, or a new leader would send these entries again
		heard(res)
		if !s.Merge(res.Entries, res.Ages) {
			wait = retryPause
			continue
		}
		run, cursor, wait = res.Run, res.Cursor, copyPause
		if res.More {
			wait = 0
		}
	}
}
