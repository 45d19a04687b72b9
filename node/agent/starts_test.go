package agent

import (
	"context"
	"errors"
	"testing"
)

// TestStopWaitsForStarts checks that stopping a node waits, until its timeout, for VMs that are being
// started.
func TestStopWaitsForStarts(t *testing.T) {
	until := (&Agent{}).waitClosed
	var s starts
	if err := s.wait(t.Context(), until); err != nil {
		t.Fatal(err)
	}
	first, second := s.begin(1, nil), s.begin(1, nil)
	short, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.wait(short, until); !errors.Is(err, context.Canceled) {
		t.Fatalf("cancelled wait with two starts in progress = %v, want context.Canceled", err)
	}
	done := make(chan error, 1)
	go func() { done <- s.wait(t.Context(), until) }()
	first()
	select {
	case err := <-done:
		t.Fatalf("wait returned %v while a start was still in progress", err)
	default:
	}
	second()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func TestNewEpochCancelsOnlyEarlierStarts(t *testing.T) {
	var s starts
	var cancelled []string
	begin := func(name string, epoch uint64) func() {
		return s.begin(epoch, func() { cancelled = append(cancelled, name) })
	}
	begin("ended", 1)()
	begin("hangs", 1)
	begin("new", 2)
	s.cancelBefore(2)
	if len(cancelled) != 1 || cancelled[0] != "hangs" {
		t.Fatalf("starts cancelled by cancelBefore(2) = %v, want [hangs]", cancelled)
	}
}
