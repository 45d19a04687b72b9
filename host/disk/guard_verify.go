package disk

import (
	"context"
	"errors"
	"fmt"

	"quorate/internal/mutant"
)

// Admit registers key, removes duplicates of it and of the previous key, reserves the LUN if it has
// no reservation, and opens the gate. It is the only way back after ErrFenced; call it with a new
// key for a new epoch, when the cluster has decided that this node may write again.
//
// If another node holds a reservation of type 1, it fails with ErrConflict, and the key stays
// registered, because Fence needs it.
func (g *Guard) Admit(ctx context.Context, key Key) error {
	if key == 0 {
		return fmt.Errorf("admit to %s: a key is needed", g.Info().URL)
	}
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
	old := g.key
	g.key = key
	g.open = false
	g.generation = 0
	g.fenced = fmt.Errorf("%w: this node was not admitted yet", ErrFenced)
	g.withdrawn, g.returning = false, false
	g.mu.Unlock()
	if err := g.admitWithRetry(ctx, key, old); err != nil {
		return fmt.Errorf("admit key %s to %s: %w", key, g.Info().URL, err)
	}
	return nil
}

// admitWithRetry calls admit, and retries after transient errors. The caller holds verifying.
func (g *Guard) admitWithRetry(ctx context.Context, key, old Key) (err error) {
	for range guardTries {
		if err = g.admit(ctx, key, old); err == nil || !retriable(err) || errors.Is(err, ErrConflict) {
			break
		}
	}
	return err
}

func (g *Guard) admit(ctx context.Context, key, old Key) error {
	session := sessionOf(g.lun)
	ctx = OnSession(ctx, session)
	if err := g.permit(ctx); err != nil {
		return fmt.Errorf("%w: not permitted: %w", ErrFenced, err)
	}
	if err := g.register(ctx, key); err != nil {
		return err
	}
	r, err := readReservations(ctx, g.lun)
	if err != nil {
		return err
	}
	if old != 0 && old != key && r.Has(old) {
		err = g.reserve(ctx, ReserveOut{Action: Preempt, Key: key, ServiceKey: old, Type: g.o.Type})
		if err != nil {
			return err
		}
	}
	if count(r.Keys, key) > 1 && !g.o.Paths {
		if err := g.dedup(ctx, key); err != nil {
			return err
		}
		// A strict target (LIO) has removed this nexus's own registration too.
		if err := g.register(ctx, key); err != nil {
			return err
		}
	}
	if r, err = readReservations(ctx, g.lun); err != nil {
		return err
	}
	if r.Type == 0 {
		if err = g.hold(ctx, key); err != nil {
			return err
		}
	}
	g.mu.Lock()
	g.fenced = nil
	g.mu.Unlock()
	return g.confirm(ctx, session, key)
}

// hold reserves the LUN. If all registered nodes may write, any holder will do, so losing the race to another
// node is not an error.
func (g *Guard) hold(ctx context.Context, key Key) error {
	err := g.reserve(ctx, ReserveOut{Action: ReserveAction, Key: key, Type: g.o.Type})
	if !errors.Is(err, ErrConflict) || g.o.Type == WriteExclusive {
		return err
	}
	r, rerr := readReservations(ctx, g.lun)
	if rerr != nil {
		return rerr
	}
	if r.Has(key) && r.Type == g.o.Type {
		return nil
	}
	return err
}

// verify opens the gate again, or returns why that is not possible. The caller holds verifying.
func (g *Guard) verify(ctx context.Context) (uint64, error) {
	var err error
	for range guardTries {
		session := sessionOf(g.lun)
		if err = g.verifyOnce(OnSession(ctx, session), session); err == nil {
			return session, nil
		}
		var ua *AttentionError
		if !errors.As(err, &ua) || ctx.Err() != nil {
			return 0, err
		}
	}
	return 0, err
}

// verifyOnce checks that the key is still registered and belongs to this nexus. It detects any change between
// the two checks.
func (g *Guard) verifyOnce(ctx context.Context, session uint64) error {
	key, seen := g.keyAndGeneration()
	r, err := readReservations(ctx, g.lun)
	if err != nil {
		return err
	}
	switch {
	case r.Has(key):
		if err = g.rebind(ctx, key); err == nil && g.multipath {
			err = g.leaveOtherPaths(ctx, key)
		}
	case r.Generation <= seen, mutant.On("key taken back"):
		// A preempt would have raised the generation, so the target has restarted and lost all
		// keys: the permit decides.
		if err = g.permit(ctx); err != nil {
			return fmt.Errorf("%w: the target has lost its keys, and this node may not register again: %w", ErrFenced, err)
		}
		g.resetGeneration()
		err = g.register(ctx, key)
	default:
		return g.latch(fmt.Errorf("%w: key %s was removed from %s", ErrFenced, key, g.Info().URL))
	}
	if err != nil {
		return err
	}
	if r.Type == 0 {
		if err := g.hold(ctx, key); err != nil {
			if errors.Is(err, ErrConflict) {
				return g.latch(fmt.Errorf("%w: another node has reserved %s: %w", ErrFenced, g.Info().URL, err))
			}
			return err
		}
	}
	return g.confirm(ctx, session, key)
}

// rebind ensures that the current nexus is registered. If a target ties keys to the session (tgt), the
// existing registration belongs to the previous session, so rebind registers the key again and removes the
// old registration. If the key was removed in between, it is listed only once.
func (g *Guard) rebind(ctx context.Context, key Key) error {
	err := g.reserve(ctx, ReserveOut{Action: Register, Key: key, ServiceKey: key})
	if err == nil || !errors.Is(err, ErrConflict) {
		return err
	}
	if err := g.permit(ctx); err != nil {
		return fmt.Errorf("%w: not permitted: %w", ErrFenced, err)
	}
	if err := g.register(ctx, key); err != nil {
		return err
	}
	r, err := readReservations(ctx, g.lun)
	if err != nil {
		return err
	}
	if count(r.Keys, key) < 2 {
		err := g.reserve(ctx, ReserveOut{Action: Register, Key: key})
		return errors.Join(g.latch(fmt.Errorf("%w: key %s was removed from %s while the session was being restored",
			ErrFenced, key, g.Info().URL)), err)
	}
	if g.o.Paths || g.multipath {
		return nil
	}
	if err := g.dedup(ctx, key); err != nil {
		if errors.Is(err, ErrConflict) {
			return g.latch(fmt.Errorf("%w: key %s was removed from %s: %w", ErrFenced, key, g.Info().URL, err))
		}
		return err
	}
	return nil
}

// dedup removes the other registrations of this node's key.
func (g *Guard) dedup(ctx context.Context, key Key) error {
	return g.reserve(ctx, ReserveOut{Action: Preempt, Key: key, ServiceKey: key, Type: g.o.Type})
}

// confirm rereads and checks the reservations, and opens the gate.
func (g *Guard) confirm(ctx context.Context, session uint64, key Key) error {
	r, err := readReservations(ctx, g.lun)
	if err != nil {
		return err
	}
	switch {
	case !r.Has(key):
		return g.latch(fmt.Errorf("%w: key %s was removed from %s", ErrFenced, key, g.Info().URL))
	case r.Type != g.o.Type:
		return g.latch(fmt.Errorf("%w: %s has a reservation of type %d, not %d", ErrFenced, g.Info().URL, r.Type, g.o.Type))
	case r.Type == WriteExclusive && r.Holder != key:
		return g.latch(fmt.Errorf("%w: %s is reserved by %s: %w", ErrFenced, g.Info().URL, r.Holder, ErrConflict))
	}
	if err := g.permit(ctx); err != nil {
		return fmt.Errorf("%w: not permitted: %w", ErrFenced, err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.fenced != nil {
		return g.fenced
	}
	if g.withdrawn && !g.returning {
		return g.withdrewLocked()
	}
	g.open = true
	g.session = session
	g.generation = r.Generation
	g.withdrawn, g.returning = false, false
	return nil
}

// Check reads the reservations; an idle node calls it periodically. It latches ErrFenced if the key is gone,
// and remembers the generation, which distinguishes a target restart from a fence. After Withdraw it only
// checks that the LUN responds.
func (g *Guard) Check(ctx context.Context) error {
	session, open, err := g.state()
	if errors.Is(err, ErrWithdrawn) {
		_, err = readReservations(ctx, g.lun)
		return err
	}
	if err != nil {
		return err
	}
	if open {
		r, err := g.lun.Reservations(OnSession(ctx, session))
		if err == nil && r.Has(g.Key()) && r.Type == g.o.Type {
			g.mu.Lock()
			defer g.mu.Unlock()
			if g.open && g.session == session {
				g.generation = max(g.generation, r.Generation)
			}
			return nil
		}
		if err != nil && !g.handleAttention(err) {
			return err
		}
		g.shut(session)
	}
	_, err = g.enter(ctx)
	return err
}

func (g *Guard) keyAndGeneration() (Key, uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.key, g.generation
}

func (g *Guard) resetGeneration() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.generation = 0
}

// reserve sends a PERSISTENT RESERVE OUT, and sets APTPL on registrations if Persist is set.
func (g *Guard) reserve(ctx context.Context, out ReserveOut) error {
	if out.Action == Register || out.Action == RegisterIgnore {
		out.Persist = g.o.Persist
	}
	return reserve(ctx, g.lun, out)
}

func count(keys []Key, k Key) int {
	n := 0
	for _, have := range keys {
		if have == k {
			n++
		}
	}
	return n
}
