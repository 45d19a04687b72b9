package wait

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestPollEndsPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, after := range []time.Duration{0, 20 * time.Millisecond, time.Minute} {
			began := time.Now()
			For(t, "the time has passed", func() bool { return time.Since(began) >= after })
			if late := time.Since(began) - after; late > min(after/10, maxConditionInterval) {
				t.Errorf("For returned %v after a condition that took %v, want a tenth of that or %v at most", late, after, maxConditionInterval)
			}
		}
	})
}

func TestPollReturnsTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		never := func() error { return io.EOF }
		if err := Poll(t.Context(), time.Second, never); !errors.Is(err, io.EOF) {
			t.Errorf("Poll after its limit = %v, want EOF", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := Poll(ctx, time.Hour, never); !errors.Is(err, io.EOF) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Poll after the deadline of its context = %v, want EOF and DeadlineExceeded", err)
		}
	})
}
