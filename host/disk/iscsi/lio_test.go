//go:build cgo

package iscsi

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/lio"
	"quorate/test/lab/tgt/tgttest"
)

// onLIO returns an LIO target, and a gate with key 0xb.
func onLIO(t *testing.T) (*lio.Target, Options, *disk.Guard) {
	t.Helper()
	if !tgttest.LIO() {
		skip.OnRequest(t, "tgt has nothing of the kind; `make soak SUITE=lio` runs it")
	}
	target, o := startTarget(t)
	return target.(*lio.Target), o, admitted(t, node(o, "b"), 0xb)
}

func admitted(t *testing.T, o Options, key disk.Key) *disk.Guard {
	t.Helper()
	ctx := testContext(t)
	l, err := Open(ctx, o)
	must(t, err)
	g, err := disk.NewGuard(l, disk.GuardOptions{
		Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }, Persist: tgttest.LIO(),
	})
	must(t, err)
	t.Cleanup(func() { g.Close() })
	must(t, g.Admit(ctx, key))
	return g
}

// TestPathChangesState checks that a write waits without an error while the unit is not ready during a
// controller takeover (02/04/0a).
func TestPathChangesState(t *testing.T) {
	target, _, g := onLIO(t)
	ctx := testContext(t)
	must(t, target.Do(ctx, "g=$t/core/iblock_0/Q/alua/default_tg_pt_gp; echo 2000 > $g/trans_delay_msecs"))
	for _, state := range []string{"1", "0"} {
		var done sync.WaitGroup
		changing, changed := context.WithCancel(ctx)
		done.Go(func() {
			defer changed()
			if err := target.Do(ctx, "echo "+state+" > $g/alua_access_state"); err != nil {
				t.Error(err)
			}
		})
		var worst time.Duration
		for n := 0; changing.Err() == nil || n < 10; n++ {
			begin := time.Now()
			if err := errors.Join(g.WriteAt(ctx, make([]byte, 4096), 0), g.Flush(ctx)); err != nil {
				t.Error(err)
				break
			}
			worst = max(worst, time.Since(begin))
		}
		done.Wait()
		t.Logf("to state %s: the longest write took %v", state, worst)
		if worst < time.Second {
			t.Errorf("the longest write during the transition took %v, want at least 1s of waiting for the unit", worst)
		}
	}
}

// TestSessionsAreEnded checks that a writer continues with its key after the target has terminated all
// sessions.
func TestSessionsAreEnded(t *testing.T) {
	target, _, g := onLIO(t)
	ctx := testContext(t)
	for range 3 {
		var done sync.WaitGroup
		done.Go(func() {
			if err := target.Do(ctx, "echo 0 > $p/enable; echo 1 > $p/enable"); err != nil {
				t.Error(err)
			}
		})
		session := g.LUN().(disk.Sessioned).Session()
		for g.LUN().(disk.Sessioned).Session() == session && !t.Failed() {
			awaitWrite(t, ctx, g, make([]byte, 4096))
		}
		done.Wait()
		awaitWrite(t, ctx, g, make([]byte, 4096))
	}
	r, err := g.LUN().Reservations(ctx)
	if err != nil || len(r.Keys) != 1 || !r.Has(0xb) {
		t.Errorf("Reservations = %+v, %v; want only key 0xb", r, err)
	}
}

// TestKeyOfAnotherPath covers a key that is left over from a node's old nexus, as after a change of its
// initiator name, while another node holds the reservation.
func TestKeyOfAnotherPath(t *testing.T) {
	_, o, left := onLIO(t)
	ctx := testContext(t)
	must(t, left.Close())
	a := admitted(t, node(o, "a"), 0xa) // where b does not hold the reservation
	must(t, a.LUN().Reserve(ctx, disk.ReserveOut{Action: disk.Clear, Key: 0xa}))
	must(t, a.Admit(ctx, 0xa))
	must(t, admitted(t, node(o, "b"), 0xb).Close())
	b := admitted(t, node(o, "renamed"), 0xb)
	must(t, b.WriteAt(ctx, make([]byte, 4096), 0))
	must(t, a.WriteAt(ctx, make([]byte, 4096), 0))
	r, err := a.LUN().Reservations(ctx)
	if err != nil || len(r.Keys) != 2 || !r.Has(0xa) || !r.Has(0xb) {
		t.Errorf("Reservations = %+v, %v; want keys 0xa and 0xb once each", r, err)
	}
}

// TestFenceOfASilentNode fences a node that lost power or hangs during large writes. The target waits for their data
// before it completes a reset, so the fence is quick only if it terminates the node's session.
func TestFenceOfASilentNode(t *testing.T) {
	fenceSilentNodes(t, func(l disk.LUN) disk.LUN { return l }, 10*time.Second)
}

// withoutTakeover is a LUN whose target refuses a login under another node's name.
type withoutTakeover struct {
	disk.LUN
	disk.Sessioned
}

func (withoutTakeover) EndSessions(context.Context, disk.Key) error {
	return fmt.Errorf("the login is refused: %w", disk.ErrPathLost)
}

func TestFenceOfASilentNodeWhoseSessionStays(t *testing.T) {
	fenceSilentNodes(t, func(l disk.LUN) disk.LUN { return withoutTakeover{l, l.(disk.Sessioned)} }, 15*time.Second)
}

func fenceSilentNodes(t *testing.T, through func(disk.LUN) disk.LUN, limit time.Duration) {
	t.Helper()
	_, o, g := onLIO(t)
	ctx := testContext(t)
	must(t, g.Admit(ctx, 0xa)) // 0xb is the victim's
	t.Setenv(sizeEnv, fmt.Sprint(1<<20))
	for range 3 {
		cmd, _ := startVictim(t, URL(o.Portal, o.Target, o.LUN))
		defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
		must(t, cmd.Process.Signal(syscall.SIGSTOP))
		begin := time.Now()
		_, err := disk.Fence(ctx, through(g.LUN()), disk.FenceRequest{Own: 0xa, Victim: 0xb, Type: disk.WriteExclusiveRegistrantsOnly})
		must(t, err)
		took := time.Since(begin)
		t.Logf("the fence took %v", took)
		if took > limit {
			t.Errorf("Fence of a silent node took %v, want at most %v", took, limit)
		}
		must(t, g.WriteAt(ctx, make([]byte, 4096), 0))
		must(t, cmd.Process.Kill())
		awaitLogin(t, node(o, "victim"))
	}
}

// awaitLogin logs in repeatedly, as a node does after a restart, until the target accepts it.
func awaitLogin(t *testing.T, o Options) {
	t.Helper()
	begin := time.Now()
	must(t, wait.Poll(t.Context(), time.Minute, func() error {
		l, err := Open(t.Context(), o)
		if err != nil {
			return fmt.Errorf("log in as the fenced node: %w", err)
		}
		return l.Close()
	}))
	t.Logf("the fenced node logged in again after %v", time.Since(begin))
}
