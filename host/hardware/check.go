package hardware

import (
	"context"
	"fmt"
	"sync"
)

type checkKey struct {
	server Server
	name   string
}

// checkSlots maps a checkKey to a channel that is full while the check runs. The state is global because a Server is a value.
var checkSlots sync.Map

// runCheck runs read in a goroutine, and returns no later than the end of ctx. Neither a read of sysfs nor a process in
// uninterruptible sleep can be canceled, so read keeps the check's slot until it returns. A device that hangs therefore costs one
// goroutine and one process, however often it is polled.
func (s Server) runCheck(ctx context.Context, name string, read func(context.Context) (Result, error)) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	stored, _ := checkSlots.LoadOrStore(checkKey{s, name}, make(chan struct{}, 1))
	slot := stored.(chan struct{})
	select {
	case slot <- struct{}{}:
	case <-ctx.Done():
		return Result{}, fmt.Errorf("the previous check of the %s is still running: %w", name, ctx.Err())
	}
	var result Result
	var err error
	done := make(chan struct{})
	go func() {
		result, err = read(ctx)
		<-slot
		close(done)
	}()
	select {
	case <-done:
		result.Findings = normalizeFindings(result.Findings)
		return result, err
	case <-ctx.Done():
		return Result{}, fmt.Errorf("the check of the %s did not finish: %w", name, ctx.Err())
	}
}
