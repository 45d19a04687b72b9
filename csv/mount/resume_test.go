package mount_test

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"quorate/csv"
	"quorate/csv/client"
	"quorate/csv/csvpb"
)

// life starts one process of an incarnation of node 1. Each process has its own connection.
func (r *rig) life(turn uint32, opens map[uint64]int, locks []csv.Lock) *node {
	r.t.Helper()
	o := client.Options{
		Volume: "Volume1", Node: 1, Incarnation: 77, Device: r.open(name(1)), Path: r.path(1), Dial: r.dial(1),
		Now: time.Now, Log: r.log.Named("1"),
	}
	if turn > 0 {
		o.Resumed = &client.Resumed{Turn: turn, Opens: opens, Locks: locks}
	}
	c, err := client.New(o)
	must(r.t, err)
	n := &node{Client: c}
	r.mu.Lock()
	r.nodes[1] = n
	r.mu.Unlock()
	c.SetCoordinator("coordinator", r.epoch)
	return n
}

// TestResentRequests checks a takeover by a second process, with and without a new coordinator. Requests that
// the kernel resends are not executed twice, open files and locks are kept, and the requests that the first
// process was blocked on are cancelled.
func TestResentRequests(t *testing.T) {
	for name, next := range map[string]func(*rig){
		"the same coordinator": func(*rig) {},
		"the next coordinator": func(r *rig) {
			old := r.coord
			r.mu.Lock()
			r.coord = nil
			r.mu.Unlock()
			old.Abandon()
			r.coordinate()
		},
	} {
		t.Run(name, func(t *testing.T) { testResentRequests(t, next) })
	}
}

func testResentRequests(t *testing.T, next func(*rig)) {
	r := newRig(t, memoryLUN(64<<20))
	a, other := r.life(0, nil, nil), r.client(2)
	do := func(c *node) (ino uint64) {
		t.Helper()
		i, err := c.From(10).CreateOpen(&csvpb.Create{Dir: 1, Name: []byte("x"), Mode: regular, Exclusive: true})
		must(t, err)
		must(t, c.From(12).Write(i.Ino, []byte("once"), -1))
		_, err = c.From(14).Link(i.Ino, 1, "y")
		must(t, err)
		must(t, c.From(16).Rename(1, "y", 1, "z", 0))
		must(t, c.From(18).Remove(1, "x", false))
		_, err = c.From(20).Create(&csvpb.Create{Dir: 1, Name: []byte("d"), Mode: syscall.S_IFDIR | 0o755})
		must(t, err)
		return i.Ino
	}
	ino := do(a)
	held := csv.Lock{Ino: ino, Type: csv.WriteLock, End: 9, Owner: csv.Owner{Owner: 5}}
	must(t, a.SetLock(held, false, nil))
	must(t, other.Open(ino))
	must(t, other.SetLock(csv.Lock{Ino: ino, Type: csv.WriteLock, Start: 10, End: 19, Owner: csv.Owner{Owner: 6}}, false, nil))
	waited := make(chan error, 1)
	go func() {
		waited <- a.SetLock(csv.Lock{Ino: ino, Type: csv.WriteLock, Start: 10, End: 19, Owner: csv.Owner{Owner: 7}}, true, nil)
	}()
	// Kill the first process: it sends nothing more, not even a goodbye.
	a.Abort()
	<-waited
	next(r)
	b := r.life(1, map[uint64]int{ino: 1}, []csv.Lock{held})
	if again := do(b); again != ino {
		t.Fatalf("the requests returned inode %d, and %d when resent; want the same inode", ino, again)
	}
	i, err := b.Stat(ino)
	must(t, err)
	if i.Size != 4 || i.Nlink != 1 {
		t.Fatalf("Stat after the resent requests = %v, want size 4 and 1 link", i)
	}
	if _, err := b.Lookup(1, "x"); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("Lookup(x) after the resent requests = %v, want ENOENT", err)
	}
	// A new request, as opposed to a resent one, is executed normally.
	if err := b.From(22).Remove(1, "x", false); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("Remove(x) as a new request = %v, want ENOENT", err)
	}
	if err := other.SetLock(csv.Lock{Ino: ino, Type: csv.ReadLock, End: 0, Owner: csv.Owner{Owner: 6}}, false, nil); !errors.Is(err,
		syscall.EAGAIN) {
		t.Errorf("SetLock against the resumed lock = %v, want EAGAIN", err)
	}
	must(t, other.ReleaseLocks(ino, 6))
	must(t, other.SetLock(csv.Lock{Ino: ino, Type: csv.WriteLock, Start: 10, End: 19, Owner: csv.Owner{Owner: 8}}, false, nil))
	// The file survives the removal of its last link, because it is open.
	must(t, other.Release(ino))
	must(t, other.Remove(1, "z", false))
	got := make([]byte, 8)
	n, err := b.Read(ino, got, 0)
	must(t, err)
	if string(got[:n]) != "once" {
		t.Errorf("Read of the unlinked file = %q, want \"once\"", got[:n])
	}
}
