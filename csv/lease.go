package csv

import (
	"cmp"
	"slices"
)

// Mode defines how a client may use its cached data of an inode.
type Mode uint8

// The lease modes, from weakest to strongest.
const (
	// None: the client may use nothing from its cache.
	None Mode = iota
	// Shared: attributes and extents may be used, for reading and for overwriting space that was
	// written before.
	Shared
	// Exclusive also allows writing to space that was never written, and past the end of the file. At most
	// one client holds it, and no client holds Shared at the same time.
	Exclusive
)

// Claim is a lease on one inode, as a client reports it to a new coordinator.
type Claim struct {
	Ino  uint64
	Mode Mode
}

// Recall asks Holder to reduce its lease on Ino to Keep.
type Recall struct {
	Holder NodeID
	Ino    uint64
	Keep   Mode
}

type lease struct {
	mode Mode
	// asked is set while a recall is in progress; keep is its target.
	asked bool
	keep  Mode
	// ask is the sequence number of the pending recall. A repeated or extended recall keeps its original
	// number.
	ask uint64
	// grant is the number of the last grant.
	grant uint64
}

// Leases is the coordinator's table of leases.
type Leases struct {
	byIno  map[uint64]map[NodeID]*lease
	grants uint64
	asks   uint64
}

// NewLeases returns an empty table.
func NewLeases() *Leases { return &Leases{byIno: make(map[uint64]map[NodeID]*lease)} }

// Mode returns the lease of holder on ino.
func (t *Leases) Mode(holder NodeID, ino uint64) Mode {
	if l := t.byIno[ino][holder]; l != nil {
		return l.mode
	}
	return None
}

// Blockers returns the recalls that are needed, and were not sent yet, before holder can get want
// on ino; it marks them as sent. ok means that nothing prevents the lease.
func (t *Leases) Blockers(holder NodeID, ino uint64, want Mode) (ask []Recall, ok bool) {
	keep := None
	switch want {
	case None:
		return nil, true
	case Shared:
		keep = Shared
	}
	return t.recallAbove(ino, keep, holder)
}

// Exclude is Blockers for a change that must be atomic for all clients, including the requester: it recalls
// every lease on ino.
func (t *Leases) Exclude(ino uint64) (ask []Recall, ok bool) { return t.recallAbove(ino, None, 0) }

// recallAbove recalls the leases stronger than keep from all holders other than except.
func (t *Leases) recallAbove(ino uint64, keep Mode, except NodeID) (ask []Recall, ok bool) {
	ok = true
	for n, l := range t.byIno[ino] {
		if n == except || l.mode <= keep {
			continue
		}
		ok = false
		if l.asked && l.keep <= keep {
			continue
		}
		if !l.asked {
			t.asks++
			l.ask = t.asks
		}
		l.asked, l.keep = true, keep
		ask = append(ask, Recall{Holder: n, Ino: ino, Keep: keep})
	}
	slices.SortFunc(ask, func(a, b Recall) int { return cmp.Compare(a.Holder, b.Holder) })
	return ask, ok
}

// Owing returns the holders that were asked to reduce a lease and have not answered, each with the
// number of the oldest such recall. A holder that answers one recall after the other has a
// different number each time.
func (t *Leases) Owing() map[NodeID]uint64 {
	out := map[NodeID]uint64{}
	for _, m := range t.byIno {
		for n, l := range m {
			if have, ok := out[n]; l.asked && (!ok || l.ask < have) {
				out[n] = l.ask
			}
		}
	}
	return out
}

// Grant gives holder at least mode on ino, and returns the number of the grant, which is sent to
// the holder; 0 for None. The caller has verified with Blockers that nothing prevents it.
func (t *Leases) Grant(holder NodeID, ino uint64, mode Mode) uint64 {
	if mode == None {
		return 0
	}
	m := t.byIno[ino]
	if m == nil {
		m = make(map[NodeID]*lease)
		t.byIno[ino] = m
	}
	l := m[holder]
	if l == nil {
		l = &lease{}
		m[holder] = l
	}
	l.mode = max(l.mode, mode)
	t.grants++
	l.grant = t.grants
	return l.grant
}

// Settle records that holder has reduced its lease to mode on ino, after the grants up to seen. If
// a later grant is still being sent, holder will have that lease: then nothing changes, and
// Blockers recalls it again.
func (t *Leases) Settle(holder NodeID, ino uint64, mode Mode, seen uint64) {
	l := t.byIno[ino][holder]
	if l == nil {
		return
	}
	if l.grant > seen {
		l.asked = false
		return
	}
	l.mode = min(l.mode, mode)
	if l.asked && l.mode <= l.keep {
		l.asked = false
	}
	if l.mode == None {
		delete(t.byIno[ino], holder)
		if len(t.byIno[ino]) == 0 {
			delete(t.byIno, ino)
		}
	}
}

// Replace replaces the leases of holder by claims, after the holder has reconnected and reported
// what it holds. Recalls that it still has to answer must be sent again. They are considered owed since
// they were first sent: reconnecting is not an answer.
func (t *Leases) Replace(holder NodeID, claims []Claim) (ask []Recall) {
	owed := map[uint64]lease{}
	for ino, m := range t.byIno {
		if l := m[holder]; l != nil && l.asked {
			owed[ino] = *l
		}
	}
	t.Drop(holder)
	for _, c := range claims {
		t.Grant(holder, c.Ino, c.Mode)
		if l := t.byIno[c.Ino][holder]; l != nil {
			l.grant = 0 // the holder has received all grants that it claims
			if before, ok := owed[c.Ino]; ok && l.mode > before.keep {
				l.asked = true
				l.keep = before.keep
				l.ask = before.ask
				ask = append(ask, Recall{Holder: holder, Ino: c.Ino, Keep: l.keep})
			}
		}
	}
	return ask
}

// Drop removes every lease of holder, which can no longer use them.
func (t *Leases) Drop(holder NodeID) {
	for ino, m := range t.byIno {
		delete(m, holder)
		if len(m) == 0 {
			delete(t.byIno, ino)
		}
	}
}
