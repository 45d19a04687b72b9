//go:build cgo

package iscsi

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"quorate/host/disk/scsi"
)

// The caller reuses its buffer as soon as it has abandoned a command, while the command continues.
func TestMemoryOfAnAbandonedCommandIsTheCallers(t *testing.T) {
	ctx := testContext(t)
	target, o := startTarget(t)
	o.Timeout = time.Minute
	must(t, o.check(true))
	s, err := newSession(ctx, o)
	must(t, err)
	defer s.Close()
	l, err := scsi.NewUnit(ctx, path{s, scsi.AddressOf(o.LUN)}, "test")
	must(t, err)
	abandon := func(do func(context.Context, []byte, int64) error, b, later []byte) {
		t.Helper()
		must(t, target.Pause())
		given, giveUp := context.WithCancel(ctx)
		ended := make(chan error)
		go func() { ended <- do(given, b, 0) }()
		awaitPending(t, ctx, s, 1)
		giveUp()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Fatalf("cancelled command = %v, want context.Canceled", err)
		}
		copy(b, later)
		must(t, target.Resume())
		awaitPending(t, ctx, s, 0)
	}
	// The target requests most of such a large write only when it resumes.
	first, second := bytes.Repeat([]byte{1}, 1<<20), bytes.Repeat([]byte{2}, 1<<20)
	b := bytes.Clone(first)
	abandon(l.WriteAt, b, second)
	must(t, l.ReadAt(ctx, b, 0))
	if !bytes.Equal(b, first) {
		t.Error("an abandoned write sent what its caller put into the memory later")
	}
	abandon(l.ReadAt, b, second)
	if !bytes.Equal(b, second) {
		t.Error("an abandoned read changed its caller's memory")
	}
}

// awaitPending waits until a session has the given number of commands in flight.
func awaitPending(t *testing.T, ctx context.Context, s *session, want int) {
	t.Helper()
	for look := time.Tick(time.Millisecond); ; <-look {
		s.mu.Lock()
		n := len(s.pending)
		s.mu.Unlock()
		if n == want {
			return
		}
		must(t, ctx.Err())
	}
}
