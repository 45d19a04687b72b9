package csv

import (
	"slices"
	"testing"
)

// TestReconnectReplacesLeases checks that a reconnected holder has exactly the leases that it claims.
// Conflicting leases are recalled again under their original number, and released ones are not.
func TestReconnectReplacesLeases(t *testing.T) {
	l := NewLeases()
	l.Grant(1, 7, Exclusive)
	l.Grant(1, 8, Shared)
	l.Grant(2, 8, Shared)
	if ask, ok := l.Blockers(2, 7, Shared); ok || !slices.Equal(ask, []Recall{{Holder: 1, Ino: 7, Keep: Shared}}) {
		t.Fatalf("Blockers = %v, %v, want a recall of inode 7 from node 1", ask, ok)
	}
	if ask, ok := l.Blockers(2, 7, Shared); ok || len(ask) != 0 {
		t.Fatalf("second Blockers = %v, %v; want false and no second recall", ask, ok)
	}
	owed := l.Owing()[1]
	if ask := l.Replace(1, []Claim{{Ino: 7, Mode: Exclusive}, {Ino: 9, Mode: None}}); !slices.Equal(ask,
		[]Recall{{Holder: 1, Ino: 7, Keep: Shared}}) {
		t.Errorf("Replace = %v, want the recall of inode 7 from node 1 again", ask)
	}
	if got := l.Owing()[1]; owed == 0 || got != owed {
		t.Errorf("the pending recall has number %d, want %d as before the reconnect", got, owed)
	}
	if l.Mode(1, 7) != Exclusive || l.Mode(1, 8) != None || l.Mode(1, 9) != None || l.Mode(2, 8) != Shared {
		t.Errorf("leases after Replace = %v, want node 1 exclusive on 7 and node 2 shared on 8", l.byIno)
	}
	if ask, ok := l.Blockers(2, 7, Shared); ok || len(ask) != 0 {
		t.Errorf("Blockers after the reconnect = %v, %v; want false and no second recall", ask, ok)
	}
	l.Settle(1, 7, Shared, 0) // the holder has seen all grants that it claims
	l.Exclude(7)
	if l.Owing()[1] == 0 || l.Replace(1, []Claim{{Ino: 7, Mode: None}}) != nil || len(l.Owing()) != 0 {
		t.Errorf("Owing() = %v, want a recall after Exclude, and none after the holder claims no lease", l.Owing())
	}
	l.Grant(1, 7, Shared)
	if _, ok := l.Blockers(2, 7, Shared); !ok {
		t.Error("a released lease still blocks another holder")
	}
	if ask, ok := l.Exclude(8); ok || !slices.Equal(ask, []Recall{{Holder: 2, Ino: 8, Keep: None}}) {
		t.Errorf("Exclude(8) = %v, %v, want a recall from node 2", ask, ok)
	}
	l.Drop(2)
	if _, ok := l.Exclude(8); !ok || l.Mode(2, 8) != None {
		t.Error("a dropped holder still has a lease")
	}
	if ask, ok := l.Blockers(3, 7, None); !ok || ask != nil {
		t.Errorf("Blockers for the mode None = %v, want no recalls", ask)
	}
}

// TestLocksGoWithTheirOwners checks that Release removes an owner's locks of both classes, and Drop those of
// a node.
func TestLocksGoWithTheirOwners(t *testing.T) {
	l := NewLocks()
	a := Owner{1, 1}
	b := Owner{1, 2}
	c := Owner{2, 1}
	for _, o := range []Owner{a, b, c} {
		l.Set(Lock{Ino: 5, Owner: o, Type: ReadLock, End: 9})
	}
	l.Set(Lock{Ino: 5, Class: WholeFile, Owner: a, Type: WriteLock, End: MaxOffset})
	l.Set(Lock{Ino: 6, Owner: a, Type: WriteLock, End: MaxOffset})
	if l.Count() != 5 || !l.Holds(5, a) || l.Holds(6, b) {
		t.Fatalf("locks = %v, want 5, with a holding inode 5 and b not holding inode 6", l.All())
	}
	if _, conflict := l.Conflict(Lock{Ino: 5, Class: WholeFile, Owner: b, Type: ReadLock}); !conflict {
		t.Error("Conflict = false for a whole-file read lock against another owner's write lock, want true")
	}
	l.Release(5, a)
	if l.Holds(5, a) || !l.Holds(6, a) || l.Count() != 3 {
		t.Errorf("locks after Release = %v, want 3, with owner a holding inode 6 and not inode 5", l.All())
	}
	l.Drop(1)
	if got := l.All(); len(got) != 1 || got[0].Owner != c {
		t.Errorf("locks after Drop(1) = %v, want only the lock of owner c", got)
	}
}

func TestNamesOfAccess(t *testing.T) {
	for a, want := range map[Access]string{
		Detached: "detached", Direct: "direct", Redirected: "redirected", Paused: "paused", Fenced: "fenced", 99: "access(99)",
	} {
		if got := a.String(); got != want {
			t.Errorf("%d is called %q, want %q", a, got, want)
		}
	}
	if old := (Ownership{1, 4}); !(Ownership{2, 5}).Supersedes(old) || old.Supersedes(old) {
		t.Error("Supersedes must be true only for a later epoch")
	}
}
