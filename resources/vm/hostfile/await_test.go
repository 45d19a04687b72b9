package hostfile

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitReleasesOnlyALateSuccess(t *testing.T) {
	for _, outcome := range []error{nil, io.EOF} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, io.ErrNoProgress)
			defer cancel()
			values, released := make(chan int), false
			_, err := Await(ctx, func() (int, error) { return <-values, outcome }, func(int) { released = true })
			values <- 1
			synctest.Wait()
			if !errors.Is(err, io.ErrNoProgress) || released != (outcome == nil) {
				t.Errorf("a call that ends late with %v returns %v, and released is %t; want the cause", outcome, err, released)
			}
		})
	}
}
