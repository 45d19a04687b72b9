package agent

import (
	"context"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/node/localdb"
)

// A VM that QEMU paused because of a disk error is resumed when its volume responds. If the disk fails again
// immediately, the database keeps showing the VM as paused. Otherwise the VM would cause several events per
// second.
const (
	// resumeWatch is how long a VM must run before its disk is considered healthy.
	resumeWatch = time.Second
	resumePoll  = 100 * time.Millisecond
	// resumeFirst is how long a VM stays paused after its disk has failed again. The delay doubles each time,
	// up to resumeLast.
	resumeFirst, resumeLast = 2 * time.Second, time.Minute
)

// retry holds the time and the back-off of the next attempt.
type retry struct {
	at   time.Time
	wait time.Duration
}

// failed schedules the next attempt after a failure.
func (r retry) failed(now time.Time) retry {
	wait := min(max(2*r.wait, resumeFirst), resumeLast)
	return retry{now.Add(wait), wait}
}

// resume resumes a VM that was paused by a disk error.
func (a *Agent) resume(ctx context.Context, name string) error {
	mc := a.Machine(name)
	a.mu.Lock()
	last := a.resumes[name]
	a.mu.Unlock()
	if mc == nil || a.now().Before(last.at) {
		messageText := catalog.ResumeDiskFailedAgain.With(name)
		return &localdb.RefusedError{Result: &pb.Result{Message: messageText.String(), CodedMessage: messagepb.Of(messageText)}}
	}
	err := a.resumeAndWatch(ctx, mc)
	if err == nil {
		a.guests.markClockLate(mc)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.resumes, name)
	if err != nil {
		a.resumes[name] = last.failed(a.now())
	}
	return err
}

// resumeAndWatch resumes a VM, and returns an error unless it keeps running for resumeWatch. It wakes a guest that sleeps.
func (a *Agent) resumeAndWatch(ctx context.Context, mc Machine) error {
	if st, err := mc.Status(ctx); err == nil && st.Status == qmp.RunStateSuspended {
		return mc.Wake(ctx)
	}
	if err := mc.Cont(ctx); err != nil {
		return err
	}
	for until := a.now().Add(resumeWatch); a.now().Before(until); {
		if err := a.sleep(ctx, resumePoll); err != nil {
			return err
		}
		st, err := mc.Status(ctx)
		if err != nil {
			return err
		}
		if !st.Running {
			return catalog.ResumeDiskStillFails.Err(mc.Name(), st.Status)
		}
	}
	return nil
}
