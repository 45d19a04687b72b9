package scsi

import (
	"context"

	"quorate/host/disk"
)

// Starter is a Transport that can execute a command without a waiting goroutine.
type Starter interface {
	// Start is like Do, and calls done once with the results. done must not block.
	Start(ctx context.Context, c Command, done func(Result, error))
}

var _ disk.Starter = (*Unit)(nil)

// Start implements disk.Starter, for a transfer that is one command.
func (u *Unit) Start(ctx context.Context, t disk.Transfer, done func(error)) bool {
	s, ok := u.t.(Starter)
	n := len(t.Data)
	if !ok || n == 0 || n > u.chunk || ctx.Err() != nil || disk.CheckRange(u.Info(), t.Offset, n) != nil {
		return false
	}
	c := u.command(t, 0)
	c.Batch = t.Batch
	s.Start(ctx, c, func(r Result, err error) {
		if err == nil && r.Status == statusGood && (t.Write || r.Moved == n) {
			done(nil)
			return
		}
		go func() { done(u.run(ctx, &answered{Transport: u.t, result: r, err: err}, t, c)) }()
	})
	return true
}

// answered is a Transport whose first command has already been executed.
type answered struct {
	Transport
	result Result
	err    error
	told   bool
}

// Do implements Transport.
func (a *answered) Do(ctx context.Context, c Command) (Result, error) {
	if a.told {
		return a.Transport.Do(ctx, c)
	}
	a.told = true
	return a.result, a.err
}
