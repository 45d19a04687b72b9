package disk

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"quorate/internal/mutant"
)

// ErrFenced means that this node may not write to the LUN: its key was removed, or its lease does
// not allow it. If the key was removed, only Admit with a new key for a new epoch helps.
var ErrFenced = errors.New("fenced")

// GuardOptions are the conditions that a Guard enforces.
type GuardOptions struct {
	// Type is the type of reservation that the LUN must have.
	Type Type
	// Permit returns nil if all other conditions, in particular the node's lease, allow this node to write.
	// It is called before each write, so it must be fast; it must not call the Guard.
	Permit func() error
	// Persist asks the target to keep keys after a restart (APTPL), if Capabilities says that it can.
	Persist bool
	// Paths means that this node's kernel may use several paths to the LUN, each with its own registration.
	// The registrations of other paths are then kept. Do not set it for a Multipath.
	Paths bool
	// StrictFlush makes Flush fail once with ErrPathLost if writes were acknowledged on a session that has
	// since been lost: a restarted target may have lost them with its cache. It is meant for logs.
	StrictFlush bool
}

// Validate returns all errors in the options.
func (o GuardOptions) Validate() error {
	var faults []error
	if o.Type != WriteExclusive && o.Type != WriteExclusiveRegistrantsOnly {
		faults = append(faults, fmt.Errorf("guard: the type %d must be 1 or 5", o.Type))
	}
	if o.Permit == nil {
		faults = append(faults, errors.New("guard: Permit is missing"))
	}
	return errors.Join(faults...)
}

// Guard is the gate in front of a node's writes to a LUN that other nodes also write to. Writes and
// flushes pass only while it is open. It closes by itself on a new session and on any unit
// attention that may concern reservations, and opens again when the node's key, the reservation and
// the permit were verified. After a RESERVATION CONFLICT it stays closed permanently. Reads always
// pass.
//
// A Guard implements Device. It never resets, and never registers a key again that another node has
// removed. A Guard is closed at first: call Admit.
type Guard struct {
	lun LUN
	o   GuardOptions
	// multipath means that the LUN is a Multipath, so only the current session may be registered.
	multipath   bool
	preemptions atomic.Uint64 // unit attentions that reported the removal of a registration

	verifying chan struct{} // holds one token: only one goroutine verifies at a time

	mu sync.Mutex
	// The fields below are guarded by mu.
	key        Key
	open       bool
	session    uint64 // the session on which the gate was opened
	generation uint32 // highest PRGENERATION seen since Admit or the target's restart
	fenced     error  // why the gate is permanently closed
	withdrawn  bool   // see Withdraw
	returning  bool   // a Return is in progress that no Withdraw has cancelled
	closed     bool
	unflushed  bool   // a write was acknowledged since the last flush
	writtenOn  uint64 // the session of the first unflushed write
}

var _ Device = (*Guard)(nil)

// guardTries limits how often one operation is retried after unit attentions.
const guardTries = 8

// NewGuard wraps lun. Close closes lun too.
func NewGuard(lun LUN, o GuardOptions) (*Guard, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	g := &Guard{
		lun: lun, o: o, multipath: HasPaths(lun), verifying: make(chan struct{}, 1),
		fenced: fmt.Errorf("%w: this node was not admitted yet", ErrFenced),
	}
	g.verifying <- struct{}{}
	return g, nil
}

// LUN is the LUN behind the gate, for operations that must bypass it: reading the reservations, and
// fencing others.
func (g *Guard) LUN() LUN { return g.lun }

// Info returns the Info of the underlying LUN.
func (g *Guard) Info() Info { return g.lun.Info() }

// Key is the key of the last Admit, or zero.
func (g *Guard) Key() Key {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.key
}

// Fenced returns why the gate is permanently closed, wrapping ErrFenced, or nil.
func (g *Guard) Fenced() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fenced
}

// ReadAt reads, whether the gate is open or not.
func (g *Guard) ReadAt(ctx context.Context, p []byte, off int64) error {
	var err error
	for range guardTries {
		if err = g.checkNotClosed(); err != nil {
			return err
		}
		if err = g.lun.ReadAt(ctx, p, off); !g.handleAttention(err) {
			return err
		}
	}
	return err
}

// WriteAt writes if the gate is open or can be opened. Otherwise it fails with ErrFenced, and the write was
// not executed. After ErrPathLost the outcome is unknown, as for every Device.
func (g *Guard) WriteAt(ctx context.Context, p []byte, off int64) error {
	return g.pass(ctx, func(ctx context.Context) error { return g.lun.WriteAt(ctx, p, off) }, true)
}

// Flush flushes through the gate; see GuardOptions.StrictFlush.
func (g *Guard) Flush(ctx context.Context) error {
	return g.pass(ctx, g.lun.Flush, false)
}

// Close closes the gate and the LUN.
func (g *Guard) Close() error {
	g.mu.Lock()
	g.closed, g.open = true, false
	g.mu.Unlock()
	return g.lun.Close()
}

// pass sends one write or flush through the gate.
func (g *Guard) pass(ctx context.Context, do func(context.Context) error, write bool) error {
	var err error
	for range guardTries {
		if err = g.checkNotClosed(); err != nil {
			return err
		}
		var session uint64
		if session, err = g.enter(ctx); err != nil {
			return err
		}
		if !write {
			if err = g.checkStrictFlush(session); err != nil {
				return err
			}
		}
		var again bool
		if again, err = g.handleResult(session, write, do(OnSession(ctx, session))); !again {
			return err
		}
	}
	return fmt.Errorf("%s: the LUN reports one unit attention after another: %w", g.Info().URL, err)
}

// handleResult updates the gate with the result of a write or flush, and reports whether to retry the
// operation.
func (g *Guard) handleResult(session uint64, write bool, err error) (again bool, _ error) {
	switch {
	case err == nil:
		g.trackUnflushed(session, write)
		return false, nil
	case errors.Is(err, ErrConflict):
		return false, g.latch(fmt.Errorf("%w: the target refused a write: %w", ErrFenced, err))
	case errors.Is(err, ErrPathLost):
		g.shut(session)
		return false, err
	}
	return g.handleAttention(err), err
}

func (g *Guard) checkNotClosed() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return fmt.Errorf("%s: %w", g.lun.Info().URL, ErrClosed)
	}
	return nil
}

type waiverKey struct{}

// WaivePermit returns a context in which a Guard ignores GuardOptions.Permit. It still verifies the key. It is for the writes with which a
// node obtains a permit, and which harm nobody if they come from a fenced node.
func WaivePermit(ctx context.Context) context.Context {
	return context.WithValue(ctx, waiverKey{}, true)
}

// PermitWaived reports whether a context comes from WaivePermit.
func PermitWaived(ctx context.Context) bool { return ctx.Value(waiverKey{}) != nil }

// permit returns nil if all conditions other than the reservation allow this node to write.
func (g *Guard) permit(ctx context.Context) error {
	// A lost key is registered again only while the lease is valid, and if nobody has removed the
	// key. The mutant omits both conditions, to show what else protects the LUN.
	if mutant.On("gate without lease") || mutant.On("key taken back") {
		return nil
	}
	if err := g.o.Permit(); err != nil && !PermitWaived(ctx) {
		return err
	}
	return nil
}

// enter returns the session on which the gate is open, and opens it if that is allowed.
func (g *Guard) enter(ctx context.Context) (uint64, error) {
	if err := g.permit(ctx); err != nil {
		return 0, fmt.Errorf("write to %s: %w: not permitted: %w", g.Info().URL, ErrFenced, err)
	}
	if session, open, err := g.state(); open || err != nil {
		return session, err
	}
	select {
	case <-g.verifying:
		defer func() { g.verifying <- struct{}{} }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if session, open, err := g.state(); open || err != nil {
		return session, err
	}
	return g.verify(ctx)
}

func (g *Guard) state() (session uint64, open bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.fenced == nil && g.withdrawn {
		return 0, false, g.withdrewLocked()
	}
	return g.session, g.open && g.fenced == nil, g.fenced
}

// handleAttention closes the gate if err is a unit attention about reservations, and reports whether to retry
// the operation.
func (g *Guard) handleAttention(err error) bool {
	ua, is := errors.AsType[*AttentionError](err)
	if !is {
		return false
	}
	if ua.preempted() {
		g.preemptions.Add(1)
	}
	if ua.Reservation() {
		g.mu.Lock()
		g.open = false
		g.mu.Unlock()
	}
	return true
}

// shut closes the gate if it is open on that session.
func (g *Guard) shut(session uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.session == session {
		g.open = false
	}
}

// latch closes the gate permanently.
func (g *Guard) latch(err error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open = false
	if g.fenced == nil && g.withdrawn {
		return g.withdrewLocked() // the removal of the key was expected
	}
	if g.fenced == nil {
		g.fenced = err
	}
	return g.fenced
}

func (g *Guard) trackUnflushed(session uint64, write bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if write && !g.unflushed {
		g.writtenOn = session
	}
	g.unflushed = write
}

func (g *Guard) checkStrictFlush(session uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.o.StrictFlush || !g.unflushed || g.writtenOn == session {
		return nil
	}
	g.unflushed = false
	return fmt.Errorf("flush %s: the session was lost after writes that were not flushed, so their data may be lost: %w",
		g.lun.Info().URL, ErrPathLost)
}
