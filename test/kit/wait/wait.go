// Package wait polls until a condition holds. Tests, the lab and the benchmarks use it instead of sleeping.
// It also works in a synctest bubble.
package wait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Limit is the timeout of For. It is generous because it only delays a failure, and other tests load the machine.
const Limit = 3 * time.Minute

// Bounds of the interval between polls, which is a tenth of the time that has passed. So a short wait ends promptly, and
// a long one uses little CPU time. The checks of Poll are expensive, because most of them run a program.
const (
	minInterval          = time.Millisecond
	maxConditionInterval = 10 * time.Millisecond
	maxCheckInterval     = 100 * time.Millisecond
	maxSparingInterval   = 3 * time.Second
)

// Poll calls check until it returns nil. After the limit, or when ctx is done, it returns the last error of check.
func Poll(ctx context.Context, limit time.Duration, check func() error) error {
	return poll(ctx, limit, maxCheckInterval, check)
}

// PollSparingly is Poll for a wait of seconds or minutes whose check starts a program, and must not load the host.
func PollSparingly(ctx context.Context, limit time.Duration, check func() error) error {
	return poll(ctx, limit, maxSparingInterval, check)
}

func poll(ctx context.Context, limit, maxInterval time.Duration, check func() error) error {
	for began := time.Now(); ; {
		err := check()
		if err == nil {
			return nil
		}
		elapsed := time.Since(began)
		if elapsed >= limit {
			return fmt.Errorf("timed out after %v: %w", limit, err)
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(min(max(elapsed/10, minInterval), maxInterval)):
		}
	}
}

var errFalse = errors.New("the condition is false")

// True reports whether the condition became true within the limit.
func True(limit time.Duration, condition func() bool) bool {
	return poll(context.Background(), limit, maxConditionInterval, func() error {
		if condition() {
			return nil
		}
		return errFalse
	}) == nil
}

// For waits until the condition is true, and fails the test after Limit. what describes the condition.
func For(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !True(Limit, condition) {
		t.Fatalf("timed out after %v waiting until %s", Limit, what)
	}
}
