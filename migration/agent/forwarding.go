package agent

import (
	"context"
	"time"

	"go.uber.org/zap"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// forwardingPoll is the interval at which a target checks its bridges.
const forwardingPoll = 250 * time.Millisecond

// awaitForwarding waits until the bridges forward the frames of a process. If it must wait, it calls blocked once.
func awaitForwarding(ctx context.Context, q QEMU, blocked func(reason message.Text)) error {
	for first := true; ; first = false {
		reason, err := q.BlockedNetwork()
		if reason.IsZero() || err != nil {
			return err
		}
		if first {
			blocked(reason)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(forwardingPoll):
		}
	}
}

// awaitOlderTarget waits for the bridges of a target whose version does not, and which was ready at the given
// time. It assumes that they are configured like those of this node.
func (s *Source) awaitOlderTarget(ctx context.Context, ready time.Time) {
	delay, err := s.c.Machine.ForwardingDelay()
	if err != nil {
		s.log.Warn("cannot check whether the bridges use STP", zap.Error(err))
	}
	left := delay - time.Since(ready)
	if left <= 0 {
		return
	}
	s.note(catalog.WaitingForStp.With(delay))
	select {
	case <-ctx.Done():
	case <-time.After(left):
	}
}
