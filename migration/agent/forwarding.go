package agent

import (
	"context"
	"time"

	"go.uber.org/zap"

	"quorate/internal/catalog"
)

// bridged is an optional part of a QEMU whose NICs are ports of bridges.
type bridged interface {
	// BlockedNetwork describes a bridge that drops the frames of a NIC now, or returns "".
	BlockedNetwork() (string, error)
	// ForwardingDelay returns for how long the bridges drop the frames of a new port.
	ForwardingDelay() (time.Duration, error)
}

// forwardingPoll is the interval at which a target checks its bridges.
const forwardingPoll = 250 * time.Millisecond

// awaitForwarding waits until the bridges forward the frames of a process. If it must wait, it calls blocked once.
func awaitForwarding(ctx context.Context, q QEMU, blocked func(reason string)) error {
	b, ok := q.(bridged)
	if !ok {
		return nil
	}
	for first := true; ; first = false {
		reason, err := b.BlockedNetwork()
		if reason == "" || err != nil {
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
	b, ok := s.c.Machine.(bridged)
	if !ok {
		return
	}
	delay, err := b.ForwardingDelay()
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
