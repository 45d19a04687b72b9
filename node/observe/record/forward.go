package record

import (
	"context"
	"slices"

	"quorate/cluster/api/apipb"
)

// noteSent notes entries that the syslog server has got, from this node or another.
func (s *Store) noteSent(ranges []*apipb.RecordRanges) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent.addAll(ranges) {
		s.sent.closeOldGaps()
		s.sentDirty = true
		s.notifyLocked()
	}
}

// nextUnsent returns entries that the syslog server has yet to get.
func (s *Store) nextUnsent() batch {
	for {
		s.mu.Lock()
		b, until, more := s.missingFrom(s.sent, s.sentTo)
		if len(b.items) == 0 {
			s.sentTo = until
		}
		s.mu.Unlock()
		if len(b.items) > 0 || !more {
			return b
		}
	}
}

// countUnsent returns the number of entries that the syslog server has yet to get.
func (s *Store) countUnsent() (count uint64) {
	s.nextUnsent() // it skips those that were sent
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := s.after(s.sentTo); i < len(s.items); i++ {
		if it := &s.items[i]; !it.deleted && !s.sent.has(it.Origin, it.sequence) {
			count++
		}
	}
	return count
}

// forward passes one batch of unsent entries to send, and reports whether it was a full one. They stay unsent if send fails.
func (s *Store) forward(ctx context.Context, send func([]*apipb.RecordEntry) error) (full bool, err error) {
	b := s.nextUnsent()
	entries, err := s.read(ctx, b)
	entries = slices.DeleteFunc(entries, func(e *apipb.RecordEntry) bool { return e == nil })
	if err != nil || len(entries) == 0 {
		return false, err
	}
	slices.SortFunc(entries, func(a, b *apipb.RecordEntry) int { return PositionOf(a).Compare(PositionOf(b)) })
	if err := send(entries); err != nil {
		return false, err
	}
	sent := make([]*apipb.RecordRanges, len(entries))
	for i, e := range entries {
		sent[i] = &apipb.RecordRanges{Origin: e.Origin, Bounds: []uint64{e.Sequence, e.Sequence}}
	}
	s.noteSent(sent)
	return b.isFull(), nil
}
