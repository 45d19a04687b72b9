package disk

import (
	"context"
	"fmt"
)

// Withdraw closes the gate until Return, or Admit, before another node removes this node's key and
// writes on its behalf. Unlike an unexpectedly missing key, this is not a fence: Fenced does not
// report it, and writes meanwhile fail with ErrWithdrawn. From then on the key is not registered
// again, even if the target loses its keys.
func (g *Guard) Withdraw() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.withdrawn = true
	g.returning = false
	g.open = false
}

// Withdrawn reports whether the gate was closed by Withdraw.
func (g *Guard) Withdrawn() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.withdrawn
}

// Return registers the key again and opens the gate. Call it only when no write on this node's behalf and no
// removal of the key is in progress: the node that issued them has confirmed that, or can no longer write
// itself. The key is unchanged, so this node can still be fenced by it. After an error the gate stays closed,
// and the key may be registered.
func (g *Guard) Return(ctx context.Context) error {
	if err := g.checkNotClosed(); err != nil {
		return err
	}
	select {
	case <-g.verifying:
		defer func() { g.verifying <- struct{}{} }()
	case <-ctx.Done():
		return ctx.Err()
	}
	g.mu.Lock()
	key := g.key
	withdrawn := g.withdrawn
	fenced := g.fenced
	g.returning = withdrawn && fenced == nil
	g.mu.Unlock()
	if fenced != nil || !withdrawn {
		return fenced
	}
	if err := g.admitWithRetry(ctx, key, key); err != nil {
		return fmt.Errorf("return to %s with key %s: %w", g.Info().URL, key, err)
	}
	return nil
}

// register registers the key regardless of any existing registration, unless this node has withdrawn.
func (g *Guard) register(ctx context.Context, key Key) error {
	g.mu.Lock()
	var err error
	if g.withdrawn && !g.returning {
		err = g.withdrewLocked()
	}
	g.mu.Unlock()
	if err != nil {
		return err
	}
	return g.reserve(ctx, ReserveOut{Action: RegisterIgnore, ServiceKey: key})
}

func (g *Guard) withdrewLocked() error {
	return fmt.Errorf("write to %s: %w", g.lun.Info().URL, ErrWithdrawn)
}
