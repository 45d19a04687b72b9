//go:build cgo

package iscsi

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quorate/host/disk"
	"quorate/test/lab/tgt/tgttest"
)

func TestCutCableIsNoticedBeforeTheTimeout(t *testing.T) {
	ctx := testContext(t)
	_, o := startTargetWithoutRelay(t)
	cable := tgttest.NewCable(t, o.Portal, 0)
	core, logs := observer.New(zap.WarnLevel)
	o.Portal = cable.Portal
	o.Log = zap.New(core)
	o.Timeout = DefaultTimeout
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	cable.Cut(t)
	if err := l.WriteAt(ctx, make([]byte, 512), 0); !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("WriteAt over a cut cable = %v, want ErrPathLost", err)
	}
	if logs.FilterField(zap.String("reason", "the portal does not acknowledge TCP segments")).Len() != 1 {
		t.Errorf("log after a cut cable = %v, want one session that was lost because nothing is acknowledged", logs.All())
	}
}

// TestBusyTargetKeepsItsSession pauses the target for longer than a cut cable takes to be noticed, with more data
// outstanding than its TCP window holds.
func TestBusyTargetKeepsItsSession(t *testing.T) {
	onlyOnTgt(t)
	ctx := testContext(t)
	target, o := startTargetWithoutRelay(t)
	o.Timeout = 10 * time.Second
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	session := l.(disk.Sessioned).Session()
	must(t, target.Pause())
	busy, cancel := context.WithTimeout(ctx, 3500*time.Millisecond) // the fourth window probe is sent after 3 s
	defer cancel()
	var writers sync.WaitGroup
	for range 128 {
		writers.Go(func() {
			if err := l.WriteAt(busy, make([]byte, 64<<10), 0); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("WriteAt on a paused target = %v, want it to wait until its deadline", err)
			}
		})
	}
	writers.Wait()
	must(t, target.Resume())
	must(t, l.WriteAt(ctx, make([]byte, 512), 0))
	if got := l.(disk.Sessioned).Session(); got != session {
		t.Errorf("session after the pause = %d, want %d as before", got, session)
	}
}
