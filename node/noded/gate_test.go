package noded

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"quorate/host/disk"
)

// TestWriteWaitsForAbandonedWrite checks that nothing is written after an abandoned write until a LUN reset
// has succeeded. The abandoned write could otherwise land late and overwrite newer data.
func TestWriteWaitsForAbandonedWrite(t *testing.T) {
	mem := disk.NewMemory(1<<20, 512)
	var kind disk.OpKind // the kind of operation that fails
	lun := disk.NewFaulty(mem.Nexus("n"), func(op disk.Op) error {
		if op.Kind == kind && !op.Done {
			return disk.ErrPathLost
		}
		return nil
	})
	guard, err := disk.NewGuard(lun, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
	must(t, err)
	must(t, guard.Admit(background, 0x101))
	g := newGate(guard, nil)
	old, young := bytes.Repeat([]byte{1}, 512), bytes.Repeat([]byte{2}, 512)
	must(t, g.WriteAt(background, old, 0))
	if mem.Resets() != 0 {
		t.Fatal("the LUN was reset although no write was abandoned")
	}
	kind = disk.OpWrite
	if err := g.WriteAt(background, old, 0); !errors.Is(err, disk.ErrPathLost) {
		t.Fatalf("WriteAt without a path = %v, want ErrPathLost", err)
	}
	kind = disk.OpReset
	if err := g.WriteAt(background, young, 0); !errors.Is(err, disk.ErrPathLost) || !g.path.Lost() {
		t.Fatalf("WriteAt when the reset fails = %v, path lost = %v; want ErrPathLost and true", err, g.path.Lost())
	}
	got := make([]byte, 512)
	must(t, g.ReadAt(background, got, 0))
	if !bytes.Equal(got, old) {
		t.Fatal("a write was executed while an abandoned write could still land")
	}
	kind = ""
	for range 2 { // the second write needs no reset
		must(t, g.WriteAt(background, young, 0))
	}
	if mem.Resets() != 1 {
		t.Fatalf("resets after two more writes = %d, want 1", mem.Resets())
	}
}

// TestWaitForResetCanBeCancelled checks that I/O waiting for a reset can be cancelled, so that it can be
// redirected through the coordinator.
func TestWaitForResetCanBeCancelled(t *testing.T) {
	guard, err := disk.NewGuard(disk.NewMemory(1<<20, 512).Nexus("n"),
		disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
	must(t, err)
	must(t, guard.Admit(background, 0x101))
	g := newGate(guard, nil)
	resetting, answer := make(chan struct{}), make(chan struct{})
	ended := make(chan error)
	go func() {
		ended <- g.quiesce(background, func() error { close(resetting); <-answer; return nil })
	}()
	<-resetting
	ctx, leave := context.WithCancel(background)
	leave()
	for what, io := range map[string]func() error{
		"read":  func() error { return g.ReadAt(ctx, make([]byte, 512), 0) },
		"write": func() error { return g.WriteAt(ctx, make([]byte, 512), 0) },
		"flush": func() error { return g.Flush(ctx) },
	} {
		if err := io(); !errors.Is(err, context.Canceled) || g.path.Lost() {
			t.Errorf("cancelled %s = %v, path lost = %v; want context.Canceled and false", what, err, g.path.Lost())
		}
	}
	close(answer)
	must(t, <-ended)
	must(t, g.WriteAt(background, make([]byte, 512), 0))
}

// TestUnansweredResetTimesOut checks that a reset without a response times out, because all I/O of the node
// waits for it and a retry may succeed.
func TestUnansweredResetTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := disk.NewMemory(1<<20, 512)
		guard, err := disk.NewGuard(mem.Nexus("n"),
			disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
		must(t, err)
		must(t, guard.Admit(background, 0x101))
		a := &attached{gate: newGate(guard, nil)}
		release := mem.Hold("n")
		late := make(chan error, 1)
		go func() { late <- guard.LUN().WriteAt(background, make([]byte, 512), 0) }()
		synctest.Wait()
		began := time.Now()
		if err := a.reset(background); err == nil || time.Since(began) != settleLimit {
			t.Errorf("an unanswered reset returned after %v with %v, want an error after %v", time.Since(began), err, settleLimit)
		}
		release()
		must(t, <-late)
		must(t, a.reset(background))
	})
}
