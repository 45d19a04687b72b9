package noded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

const fastUnmap = 1 << 40

func (n *testNode) setUnmap(t *testing.T, rate int64, fenceable bool) {
	t.Helper()
	_, err := n.api.SetUnmap(background, connect.NewRequest(&keeperpb.SetUnmapRequest{Volume: "Volume1", Rate: rate, Fenceable: fenceable}))
	must(t, err)
}

func (n *testNode) unmapStatus() *keeperpb.UnmapStatus {
	for _, v := range n.fetchStatus().Volumes {
		return v.Unmap
	}
	return nil
}

// twoNodes attaches a new volume on two nodes. The first coordinates it, and holds the reservation.
func (r *rig) twoNodes() (a, b *testNode) {
	a, b = r.start(1, 1), r.start(2, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	return a, b
}

// thinRig returns a rig with a thin LUN in memory, whose limits need several commands for a claim.
func thinRig(t *testing.T, lax bool) *rig {
	r := newRig(t)
	r.memoryURL = "iscsi://memory" // so that a node has one session with the LUN
	r.lun.Thin(disk.UnmapLimits{MaxBytes: 32 << 20, MaxRanges: 2, Granularity: 1 << 20, Alignment: 4096}, lax)
	return r
}

// TestFreedSpaceReturnsToTheTarget measures the sparse file behind a real target.
func TestFreedSpaceReturnsToTheTarget(t *testing.T) {
	r := newRig(t)
	tg, portal := tgttest.Start(t, tgt.Options{IQN: target, LUNs: []tgt.LUN{
		{Number: 1, Name: "V", Size: 2 << 30, ID: "6000000000000002", Serial: "F1", Thin: true},
	}})
	r.url = fmt.Sprintf("iscsi://%s/%s/1", portal, target)
	a, b := r.twoNodes()
	const size = 8 << 20
	data := bytes.Repeat([]byte("0123456789abcdef"), size/16)
	for _, name := range []string{"before", "kept", "after", "between"} {
		must(t, os.WriteFile(filepath.Join(b.path, name), data, 0o600))
	}
	allocated := func() int64 {
		var st syscall.Stat_t
		must(t, syscall.Stat(tg.File(1), &st))
		return st.Blocks * 512
	}
	want := allocated() + 2<<20 // the journal grows
	returns := func(what string) {
		t.Helper()
		want -= size
		wait.For(t, "the space of "+what+" to return", func() bool { return allocated() <= want })
		t.Logf("%s: the LUN's file has %d KiB", what, allocated()>>10)
	}
	var fenceable bool
	for _, n := range []*testNode{a, b} {
		res, err := n.api.TestUnmap(background, connect.NewRequest(&keeperpb.TestUnmapRequest{Volume: "Volume1", WithoutKey: true}))
		must(t, err)
		if got := res.Msg; got.Unsupported != "" || !got.OneSession || got.Tested != (n == b) || got.Fenceable != (n == b && tgttest.LIO()) {
			t.Fatalf("TestUnmap on node %d = %v, want a test on the node without the reservation, which only LIO passes", n.id, got)
		}
		fenceable = res.Msg.Fenceable
	}
	must(t, os.Remove(filepath.Join(b.path, "before")))
	a.setUnmap(t, fastUnmap, fenceable)
	returns("a file that was deleted before the start")
	wait.For(t, "the end of the sweep", func() bool { return a.unmapStatus().GetSweptPercent() == 100 })
	must(t, os.Remove(filepath.Join(b.path, "after")))
	returns("a file that was deleted after the sweep")

	_, err := a.api.Relinquish(background, connect.NewRequest(&keeperpb.RelinquishRequest{Volume: "Volume1", Epoch: 1}))
	must(t, err)
	r.coordinate(b, 2)
	r.attach(a, 0x101, b, 2)
	r.attach(b, 0x102, b, 2)
	must(t, os.Remove(filepath.Join(b.path, "between")))
	b.setUnmap(t, fastUnmap, fenceable)
	returns("a file that was deleted while the coordinator changed")
	if got, err := os.ReadFile(filepath.Join(a.path, "kept")); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the file that was kept has %d bytes (%v), want the %d that were written", len(got), err, size)
	}
	res, err := b.api.Check(background, connect.NewRequest(&keeperpb.CheckRequest{Volume: "Volume1"}))
	if err != nil || len(res.Msg.Findings) > 0 {
		t.Errorf("Check = %v, %v; want no findings", res, err)
	}
}

// TestUnmapWithoutAResponseIsSettled checks that the space of an UNMAP that timed out is withheld until the
// LUN was reset, and is then unmapped again.
func TestUnmapWithoutAResponseIsSettled(t *testing.T) {
	a, _ := thinRig(t, false).twoNodes()
	var timedOut, resetWorks atomic.Bool
	var first, repeated atomic.Int64
	a.onLUN(func(op disk.Op) error {
		switch {
		case op.Kind == disk.OpUnmap && !timedOut.Swap(true):
			first.Store(op.Off)
			return context.DeadlineExceeded
		case op.Kind == disk.OpUnmap && op.Off == first.Load():
			repeated.Add(1)
		case op.Kind == disk.OpReset && !resetWorks.Load():
			return disk.ErrPathLost
		}
		return nil
	})
	a.setUnmap(t, fastUnmap, true)
	wait.For(t, "withheld space and a fault", func() bool { s := a.unmapStatus(); return s.GetWithheld() > 0 && s.Fault != "" })
	resetWorks.Store(true)
	wait.For(t, "the same space to be unmapped again", func() bool {
		s := a.unmapStatus()
		return s.GetWithheld() == 0 && s.GetFault() == "" && repeated.Load() > 0
	})
}

func TestUnmapKeepsItsRate(t *testing.T) {
	const rate = 16 << 20
	a, _ := thinRig(t, false).twoNodes()
	var sent atomic.Int64
	a.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpUnmap && op.Done {
			sent.Add(int64(op.Len))
		}
		return nil
	})
	began := time.Now()
	a.setUnmap(t, rate, true)
	wait.For(t, "two claims", func() bool { return sent.Load() > 3*rate/2 })
	if got, most := sent.Load(), int64((time.Since(began).Seconds()+1.5)*rate); got > most {
		t.Errorf("%d bytes were unmapped in %v, want at most %d", got, time.Since(began), most)
	}
}

// TestUnmapOfAFencedCoordinatorHitsNoFile suspends a coordinator between the gate and the target, which checks
// no key for UNMAP. The next coordinator fills the volume before the command arrives.
func TestUnmapOfAFencedCoordinatorHitsNoFile(t *testing.T) {
	r := thinRig(t, true)
	r.lun.Resize(96 << 20)
	a, b := r.twoNodes()
	suspended, wake := make(chan disk.Range, 1), make(chan struct{})
	resume := sync.OnceFunc(func() { close(wake) })
	defer resume()
	a.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpUnmap && !op.Done {
			suspended <- disk.Range{Offset: op.Off, Length: int64(op.Len)}
			<-wake
		}
		return nil
	})
	a.setUnmap(t, fastUnmap, false)
	late := <-suspended
	_, err := b.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x101, VictimNode: 1}))
	must(t, err)
	r.coordinate(b, 2, 1)
	r.attach(b, 0x102, b, 2)
	file := filepath.Join(b.path, "all")
	if err := os.WriteFile(file, bytes.Repeat([]byte{7}, 96<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the volume = %v, want ENOSPC", err)
	}
	must(t, disk.Unmap(background, r.lun.Nexus("late"), []disk.Range{late}))
	if got, err := os.ReadFile(file); err != nil || len(got) == 0 || bytes.Count(got, []byte{7}) != len(got) {
		t.Fatalf("after the late UNMAP, %d of the file's %d bytes are intact (%v), want all", bytes.Count(got, []byte{7}), len(got), err)
	}
	if got := b.unmapStatus().GetWithheld(); got < late.Length {
		t.Errorf("%d bytes are withheld, want at least %d", got, late.Length)
	}
	resume()
	wait.For(t, "node 1 fenced", func() bool { return a.fetchStatus().State == string(fenced) })
	_, err = a.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{}))
	must(t, err)
	a.configure(r, 2)
	wait.For(t, "node 1 active", func() bool { return a.fetchStatus().State == string(active) })
	r.attach(a, 0x201, b, 2)
	wait.For(t, "the release of the space", func() bool { return b.unmapStatus().GetWithheld() == 0 })
}

// TestUncheckedUnmapNeedsOneSession uses a LUN that is not named by iSCSI, like a device of the kernel.
func TestUncheckedUnmapNeedsOneSession(t *testing.T) {
	r := newRig(t)
	r.lun.Thin(disk.UnmapLimits{MaxBytes: 1 << 30, MaxRanges: 1, Granularity: 512}, true)
	a, _ := r.twoNodes()
	a.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpUnmap {
			t.Errorf("the coordinator sent an UNMAP at %d, want none", op.Off)
		}
		return nil
	})
	a.setUnmap(t, fastUnmap, false)
	wait.For(t, "a fault", func() bool { return strings.Contains(a.unmapStatus().GetFault(), "not known to refuse UNMAP") })
}
