package agent

import (
	"context"
	"time"

	"quorate/cluster"
	"quorate/host/qemu/qga"
	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
)

// askInterval is the time between two requests to a guest to shut down. One press of the power button is not enough: a guest that
// boots misses it, and Windows may need two, which is why `vm stop` of vm-bhyve presses twice. Its second press follows after one
// second, and illumos takes that for a cancellation ("Double ACPI poweroff incompatible with illumos guests" in its tracker).
const askInterval = 10 * time.Second

// shutdownAsker asks the guest of one process to shut down.
type shutdownAsker struct {
	a  *Agent
	mc Machine
	// last is the time of the latest request; zero before the first.
	last time.Time
	// accepted is true once the guest agent has taken a request. That is no proof of a shutdown, so the button follows.
	accepted bool
}

// askIfDue asks the guest, through its agent if possible, unless it was asked recently. An error means that QEMU does not respond,
// or is errGuestDead.
func (s *shutdownAsker) askIfDue(ctx context.Context) error {
	if !s.last.IsZero() && s.untilDue() > 0 {
		return nil
	}
	defer func() { s.last = s.a.now() }()
	if err := s.checkRunState(ctx); err != nil {
		return err
	}
	if !s.accepted && s.askAgent(ctx) {
		s.accepted = true
		return nil
	}
	return s.mc.PowerDown(ctx)
}

// errGuestDead means that QEMU has stopped the guest for good.
var errGuestDead = catalog.GuestCannotContinue.Err()

// checkRunState applies the rules for run states, which otherwise wait while the VM is being stopped.
func (s *shutdownAsker) checkRunState(ctx context.Context) error {
	status, err := s.a.queryStatus(ctx, s.mc)
	if err != nil {
		return nil //nolint:nilerr // the power button decides whether QEMU responds
	}
	if cluster.GuestIsDead(string(status.Status)) {
		return errGuestDead
	}
	if status.Status == qmp.RunStateSuspended {
		return s.mc.Wake(ctx)
	}
	return nil
}

func (s *shutdownAsker) untilDue() time.Duration { return askInterval - s.a.since(s.last) }

// askAgent reports whether the guest has an agent that takes the request.
func (s *shutdownAsker) askAgent(ctx context.Context) bool {
	if s.mc.AgentPath() == "" {
		return false
	}
	ctx, cancel := s.a.withTimeout(ctx, guestTimeout)
	defer cancel()
	if there, err := s.mc.AgentThere(ctx); err != nil || !there {
		return false
	}
	agent, err := qga.Dial(ctx, s.mc.AgentPath())
	if err != nil {
		return false
	}
	defer agent.Close()
	return agent.Shutdown(ctx) == nil
}
