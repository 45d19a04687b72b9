package store

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"quorate/protection"
)

// maxAbandoned limits the goroutines, and so the threads, that wait for a target that hangs.
const maxAbandoned = 16

// grace is how long a call waits for its goroutine to clean up after its context has ended.
const grace = 250 * time.Millisecond

// errSourceStalled is like ErrStalled, for the VM's disks.
var errSourceStalled = errors.New("the VM's disks do not answer")

type none = struct{}

// job tracks the work of one Store call.
type job struct {
	ctx    context.Context
	pace   Pace
	onStep func()
	began  time.Time
	// active is when it last made progress, in nanoseconds after began. It is in the future while
	// the job waits for its rate.
	active atomic.Int64
	// atSource is set while the job waits for a VM's disk.
	atSource atomic.Bool
	// paid is the time at which the data read so far complies with the rate limit. Only one goroutine reads
	// at a time.
	paid time.Time

	mu struct {
		sync.Mutex
		progress protection.Progress
		returned bool
	}
}

// runJob runs do, and waits until do returns or stalls, or ctx is done. A result that arrives later is passed
// to late, which may be nil.
func runJob[T any](ctx context.Context, s *Store, pace Pace, do func(*job) (T, error), late func(T)) (zero T, err error) {
	if n := s.abandoned.Load(); n >= maxAbandoned {
		return zero, fmt.Errorf("%w: %d earlier requests still wait for %s", ErrStalled, n, s.o.Dir)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	j := &job{ctx: ctx, pace: pace, onStep: s.onStep, began: time.Now()}
	defer j.mute()
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = do(j)
		done <- err
	}()
	look := time.NewTicker(s.o.Stall / 8)
	defer look.Stop()
	for {
		select {
		case err := <-done:
			return result, err
		case <-look.C:
			if time.Since(j.began)-time.Duration(j.active.Load()) < s.o.Stall {
				continue
			}
			if j.atSource.Load() {
				cancel(fmt.Errorf("%w since %v", errSourceStalled, s.o.Stall))
			}
			cancel(fmt.Errorf("%w: no progress in %s for %v", ErrStalled, s.o.Dir, s.o.Stall))
		case <-ctx.Done():
			select {
			case err := <-done:
				if err == nil {
					return result, nil
				}
				return zero, context.Cause(ctx)
			case <-time.After(grace):
			}
			s.abandoned.Add(1)
			go func() {
				defer s.abandoned.Add(-1)
				if err := <-done; err == nil && late != nil {
					late(result)
				}
			}()
			return zero, context.Cause(ctx)
		}
	}
}

// runInTarget runs a job on the open target, for work that leaves no file open.
func runInTarget[T any](ctx context.Context, s *Store, pace Pace, do func(*job, dir) (T, error)) (T, error) {
	return runJob(ctx, s, pace, func(j *job) (zero T, err error) {
		d, err := s.open()
		if err != nil {
			return zero, err
		}
		defer d.Close()
		return do(j, d)
	}, nil)
}

// step records progress. If it returns an error, the job must stop.
func (j *job) step() error {
	if j.onStep != nil {
		j.onStep()
	}
	j.activeNow()
	return context.Cause(j.ctx)
}

func (j *job) activeNow() { j.activeAt(time.Now()) }

func (j *job) activeAt(t time.Time) {
	for at := int64(t.Sub(j.began)); ; {
		if was := j.active.Load(); was >= at || j.active.CompareAndSwap(was, at) {
			return
		}
	}
}

// allow runs a step that may take longer than Options.Stall.
func (j *job) allow(more time.Duration, do func() error) error {
	j.activeAt(time.Now().Add(more))
	defer func() { j.active.Store(int64(time.Since(j.began))) }()
	return do()
}

// maxBurst is how long a delayed job may exceed its rate to catch up.
const maxBurst = 100 * time.Millisecond

// throttle waits until so many more bytes are within the rate.
func (j *job) throttle(bytes int64) error {
	if j.pace.Rate <= 0 {
		return nil
	}
	if earliest := time.Now().Add(-maxBurst); j.paid.Before(earliest) {
		j.paid = earliest
	}
	j.paid = j.paid.Add(time.Duration(float64(bytes) / float64(j.pace.Rate) * float64(time.Second)))
	j.activeAt(j.paid)
	select {
	case <-j.ctx.Done():
		return context.Cause(j.ctx)
	case <-time.After(time.Until(j.paid)):
		return nil
	}
}

// count adds to the progress, and reports it.
func (j *job) count(more protection.Progress) {
	j.mu.Lock()
	defer j.mu.Unlock()
	p := &j.mu.progress
	p.Done = p.Done + more.Done
	p.Total = p.Total + more.Total
	p.Written = p.Written + more.Written
	if j.pace.Progress != nil && !j.mu.returned {
		j.pace.Progress(*p)
	}
}

func (j *job) mute() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.returned = true
}
