package agent

import (
	"context"
	"time"

	"quorate/internal/qga"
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

// askIfDue asks the guest, through its agent if possible, unless it was asked recently. An error means that QEMU does not respond.
func (s *shutdownAsker) askIfDue(ctx context.Context) error {
	if !s.last.IsZero() && s.untilDue() > 0 {
		return nil
	}
	defer func() { s.last = s.a.now() }()
	if !s.accepted && s.askAgent(ctx) {
		s.accepted = true
		return nil
	}
	return s.mc.PowerDown(ctx)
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
