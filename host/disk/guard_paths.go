package disk

import (
	"context"
	"errors"
	"fmt"

	"quorate/internal/mutant"
)

// Settle terminates all abandoned writes of this node: after it returns nil, none can take effect. reset must
// reset the unit, and return nil only if the reset was acknowledged. The caller sends no write meanwhile.
//
// A reset aborts only the commands that the target has received. On a Multipath, a write may still be in a
// switch or a hung controller, on a session that the target has not terminated. So Settle first verifies the
// gate on the current session, which removes the registrations of all other sessions.
func (g *Guard) Settle(ctx context.Context, reset func() error) error {
	if !g.multipath {
		return reset()
	}
	for range guardTries {
		session, err := g.enter(ctx)
		if err != nil {
			return err
		}
		if session == sessionOf(g.lun) {
			if err := reset(); !g.handleAttention(err) && (err != nil || session == sessionOf(g.lun)) {
				return err
			}
		}
		g.shut(session)
	}
	return fmt.Errorf("reset %s: the session keeps changing: %w", g.Info().URL, ErrPathLost)
}

// leaveOtherPaths makes this nexus, which is registered, the only one with the key.
func (g *Guard) leaveOtherPaths(ctx context.Context, key Key) error {
	r, err := readReservations(ctx, g.lun)
	if err != nil || count(r.Keys, key) < 2 || mutant.On("old path stays registered") {
		return err
	}
	// Cancellation between the two commands would leave the key removed, as if by a fence.
	ctx = context.WithoutCancel(ctx)
	removed := func() error {
		return g.latch(fmt.Errorf("%w: key %s was removed from %s while the path was changed", ErrFenced, key, g.Info().URL))
	}
	before := g.preemptions.Load()
	if err := g.dedup(ctx, key); errors.Is(err, ErrConflict) {
		return removed()
	} else if err != nil {
		return err
	}
	for range fenceAttentions {
		if r, err = g.lun.Reservations(ctx); !g.handleAttention(err) {
			break
		}
	}
	if err != nil || r.Has(key) {
		return err
	}
	// A strict target (LIO) has removed this nexus's registration too. If another node had removed it, the
	// target would have reported that (SPC-4 5.13.11.2). A concurrent fence finds no key; as after a target
	// restart, the permit then decides.
	if g.preemptions.Load() != before {
		return removed()
	}
	if err := g.permit(ctx); err != nil {
		return fmt.Errorf("%w: not permitted: %w", ErrFenced, err)
	}
	return g.register(ctx, key)
}

// preempted reports whether the unit attention means that another nexus has removed this nexus's
// registration: 2a/05, or 2a/03 on tgt.
func (e *AttentionError) preempted() bool {
	return e.ASC == 0x2a && (e.ASCQ == 0x03 || e.ASCQ == 0x05)
}
