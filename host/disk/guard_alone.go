package disk

import (
	"context"
	"fmt"
	"slices"
)

// AdmitAlone is like Admit, for a LUN that one node uses at a time. It fences all other registered nodes.
// When it returns nil, no earlier command of those nodes or of this node is still in progress. The caller
// guarantees that this node now owns the LUN: the permit must be valid only as long as no other node can have
// been given the LUN.
func (g *Guard) AdmitAlone(ctx context.Context, key Key) error {
	if err := g.Admit(ctx, key); err != nil {
		return err
	}
	if err := g.removeOthers(ctx, key); err != nil {
		return fmt.Errorf("take exclusive ownership of %s: %w", g.Info().URL, err)
	}
	return g.Check(ctx) // after the reset
}

func (g *Guard) removeOthers(ctx context.Context, key Key) error {
	r, err := readReservations(ctx, g.lun)
	if err != nil {
		return err
	}
	// Check the permit after reading the keys: all nodes that were registered while the permit was valid are
	// previous owners. A node that got the LUN after the permit expired must not be fenced. If such a node
	// takes over now, it first removes this node's key, and the PREEMPT is rejected.
	if err := g.permit(ctx); err != nil {
		return fmt.Errorf("%w: not permitted: %w", ErrFenced, err)
	}
	others := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(r.Keys))), func(k Key) bool { return k == key })
	for _, victim := range others {
		if _, err := Fence(ctx, g.lun, FenceRequest{Own: key, Victim: victim, Type: g.o.Type}); err != nil {
			return err
		}
	}
	if len(others) > 0 {
		return nil // each fence included a reset
	}
	return (&fencer{lun: g.lun}).reset(ctx)
}
