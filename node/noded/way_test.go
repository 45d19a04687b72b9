package noded

import (
	"bytes"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"connectrpc.com/connect"

	"quorate/csv"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// keys returns the reservations on the LUN.
func (r *rig) keys() disk.Reservations {
	r.t.Helper()
	res, err := r.lun.Nexus("look").Reservations(background)
	for err != nil { // resets leave unit attentions
		res, err = r.lun.Nexus("look").Reservations(background)
	}
	return res
}

func (n *testNode) shared() *keeperpb.VolumeStatus {
	for _, v := range n.fetchStatus().Volumes {
		return v
	}
	return &keeperpb.VolumeStatus{}
}

// cut removes or restores a node's path to the LUN.
func (n *testNode) cut(cut bool) {
	n.onLUN(func(disk.Op) error {
		if cut {
			return disk.ErrPathLost
		}
		return nil
	})
}

func put(t *testing.T, path string, what byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	_, err = f.WriteAt(bytes.Repeat([]byte{what}, 4096), 0)
	must(t, err)
	must(t, f.Sync())
	must(t, f.Close())
}

func shows(t *testing.T, path string, want byte) {
	t.Helper()
	got, err := os.ReadFile(path)
	must(t, err)
	if !bytes.Equal(got, bytes.Repeat([]byte{want}, 4096)) {
		t.Fatalf("%s has %q, want %q", path, got[:1], want)
	}
}

// TestRedirectedByItsKey checks the case in which a session cannot be taken over. The key of a node without a
// path is removed, but the node is not fenced: it continues through the coordinator, and after readmission
// writes directly with the same key.
func TestRedirectedByItsKey(t *testing.T) {
	r := newRig(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	x := filepath.Join(pb, "x")
	put(t, x, 'a')
	b.kills = func() { t.Error("the node's VMs were killed although it lost only its path") }
	for _, what := range []byte{'b', 'c'} {
		b.cut(true)
		put(t, x, what)
		wait.For(t, "redirected", func() bool { return b.shared().State == csv.Redirected.String() })
		if r.keys().Has(0x102) {
			t.Fatal("the node is redirected, but its key is still on the LUN")
		}
		shows(t, filepath.Join(pa, "x"), what)
		b.cut(false)
		wait.For(t, "direct", func() bool { return b.shared().State == csv.Direct.String() })
		put(t, x, what+10)
		shows(t, filepath.Join(pa, "x"), what+10)
		if !r.keys().Has(0x102) {
			t.Fatal("the node writes without its key")
		}
	}
	b.kills = func() {}
	_, err := a.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x102, VictimNode: 2}))
	must(t, err)
	wait.For(t, "fenced", func() bool { return b.fetchStatus().State == string(fenced) })
}

// TestLateWriteOfARedirectedNode checks that a write that a node's kernel queued without a path does not
// overwrite newer data when the path returns.
func TestLateWriteOfARedirectedNode(t *testing.T) {
	r := newRig(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	x := filepath.Join(pb, "x")
	put(t, x, 'a')
	var mu sync.Mutex
	var held []disk.Op
	b.onLUN(func(op disk.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind == disk.OpWrite && !op.Done {
			held = append(held, op)
		}
		return disk.ErrPathLost
	})
	put(t, x, 'b')
	put(t, x, 'c')
	mu.Lock()
	defer mu.Unlock()
	if len(held) == 0 {
		t.Fatal("no write was in progress when the path was lost")
	}
	nexus := r.lun.Nexus(b.nexus)
	for _, op := range held {
		for range maxAttentions {
			if err := nexus.WriteAt(background, bytes.Repeat([]byte{'!'}, 512), op.Off); err == nil {
				t.Fatal("a delayed write of the redirected node reached the LUN")
			}
		}
	}
	shows(t, filepath.Join(pa, "x"), 'c')
}

// TestCoordinatorWithoutAPathLeavesItsKey checks that a coordinator that loses its path hands over, and that
// the next coordinator removes its key before doing its I/O.
func TestCoordinatorWithoutAPathLeavesItsKey(t *testing.T) {
	r := newRig(t)
	r.leader.lease.Store(5000) // long enough for a busy test host
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	x := filepath.Join(pa, "x")
	put(t, x, 'a')
	a.kills = func() { t.Error("the node's VMs were killed although it lost only its path") }
	a.cut(true)
	wait.For(t, "the path is lost", func() bool { return a.shared().Reason == string(csv.ReasonPathLost) })
	_, err := a.api.Relinquish(background, connect.NewRequest(&keeperpb.RelinquishRequest{Volume: "Volume1", Epoch: 1}))
	must(t, err)
	session := a.shared().Session
	if len(session) == 0 {
		t.Fatal("the node does not report the session that may have writes in progress")
	}
	a.cut(false) // the key is not removed yet, but the node must wait anyway
	_, err = b.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: 2, Supplant: session}))
	must(t, err)
	if r.keys().Has(0x101) {
		t.Fatal("the previous coordinator's key is still on the LUN after Coordinate with Supplant")
	}
	r.attach(a, 0x101, b, 2)
	r.attach(b, 0x102, b, 2)
	put(t, x, 'b')
	shows(t, filepath.Join(pb, "x"), 'b')
	wait.For(t, "direct", func() bool { return a.shared().State == csv.Direct.String() && r.keys().Has(0x101) })

	// The reverse case: the node that does a's I/O is lost, and a becomes the coordinator.
	a.cut(true)
	put(t, x, 'c')
	wait.For(t, "redirected", func() bool { return a.shared().State == csv.Redirected.String() })
	r.expel(b)
	a.cut(false)
	_, err = a.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x102, VictimNode: 2}))
	must(t, err)
	r.coordinate(a, 3, 2)
	r.attach(a, 0x101, a, 3)
	shows(t, x, 'c')
	put(t, x, 'd')
	wait.For(t, "direct", func() bool { return a.shared().State == csv.Direct.String() })
	a.kills = func() {}
}
