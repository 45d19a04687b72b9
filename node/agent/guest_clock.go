package agent

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"quorate/host/qemu/qga"
)

// A guest's clock stops while its VM is paused, so it is behind after a resume from a saved state or after a
// disk error. Guests that use a time server may refuse a step of hours, so the guest agent is asked to set
// the clock. Without a guest agent nothing is done.
const (
	// clockSetTimeout is how long the guest agent may take to respond after the VM resumes.
	clockSetTimeout = 2 * time.Minute
	// clockSlack is the largest clock offset that is left uncorrected.
	clockSlack = time.Second
)

// lateClock is a guest whose clock is behind because its VM was paused.
type lateClock struct {
	mc    Machine
	until time.Time
}

// markClockLate schedules setting the guest's clock at the next polls.
func (g *guests) markClockLate(mc Machine) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.late[mc.Name()] = lateClock{mc, g.a.now().Add(clockSetTimeout)}
}

// isLate reports whether a guest's clock still has to be set. The caller holds mu.
func (g *guests) isLate(mc Machine) bool {
	late, is := g.late[mc.Name()]
	if is && (late.mc != mc || g.a.now().After(late.until)) {
		delete(g.late, mc.Name())
		return false
	}
	return is
}

// clockIsSet records that a guest's clock no longer has to be set.
func (g *guests) clockIsSet(mc Machine) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.late, mc.Name())
}

// setClock sets a guest's clock if it is off. It reports whether no retry is needed, which includes a refusal
// by the guest agent.
func setClock(ctx context.Context, agent *qga.Client, log *zap.Logger) (done bool) {
	is, err := agent.Time(ctx)
	if late := time.Since(is); err == nil && late.Abs() > clockSlack {
		if err = agent.SetTime(ctx, time.Now()); err == nil {
			log.Info("set the guest's clock, which had stopped while the VM was paused", zap.Duration("late", late))
		}
	}
	if _, ok := errors.AsType[*qga.Error](err); ok {
		log.Info("the guest's clock stopped while the VM was paused, and the guest agent refuses to set it", zap.Error(err))
		return true
	}
	return err == nil
}
