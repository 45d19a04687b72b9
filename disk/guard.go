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
	// Permit tells whether this node may write according to everything else, in particular its
	// lease. It is called before each write, so it must be fast; it must not call the Guard.
	Permit func() error
	// Persist asks the target to keep keys after a restart (APTPL), if Capabilities says that it can.
	Persist bool
	// Paths tells that this node's kernel may use several paths to the LUN, each with its own
	// registration: those of other paths are left alone. It is not for a Multipath.
	Paths bool
	// StrictFlush makes Flush fail with ErrPathLost, once, if writes were answered on a session
	// that was lost since then: a target that has restarted may have lost them with its cache. For
	// logs.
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
	// multipath: the LUN is a Multipath, so that only the present session may be registered.
	multipath   bool
	preemptions atomic.Uint64 // unit attentions that reported the removal of a registration

	verifying chan struct{} // holds one token: only one goroutine verifies at a time

	mu sync.Mutex
	// All below is guarded by mu.
	key        Key
	open       bool
	session    uint64 // on which the gate was opened
	generation uint32 // highest PRGENERATION seen since Admit or the target's restart
	fenced     error  // why the gate is closed for good
	withdrawn  bool   // see Withdraw
	returning  bool   // a Return is in progress that no Withdraw has cancelled
	closed     bool
	unflushed  bool   // a write was answered since the last flush,
	writtenOn  uint64 // on this session
}

var _ Device = (*Guard)(nil)

// guardTries limits how often one operation is repeated after attentions.
const guardTries = 8

// NewGuard wraps lun. Close closes lun too.
func NewGuard(lun LUN, o GuardOptions) (*Guard, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	g := &Guard{lun: lun, o: o, multipath: HasPaths(lun), verifying: make(chan struct{}, 1), fenced: fmt.Errorf("%w: this node was not admitted yet", ErrFenced)}
	g.verifying <- struct{}{}
	return g, nil
}

// LUN is the LUN behind the gate, for operations that must bypass it: reading the reservations, and
// fencing others.
func (g *Guard) LUN() LUN { return g.lun }

// Info is the LUN's.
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
		if err = g.alive(); err != nil {
			return err
		}
		if err = g.lun.ReadAt(ctx, p, off); !g.attention(err) {
			return err
		}
	}
	return err
}

// WriteAt writes if the gate is open or can be opened. It fails with ErrFenced
// if not; the write was then not performed. ErrPathLost is uncertain, as for
// every Device.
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
		if err = g.alive(); err != nil {
			return err
		}
		var session uint64
		if session, err = g.enter(ctx); err != nil {
			return err
		}
		if !write {
			if err = g.strict(session); err != nil {
				return err
			}
		}
		var again bool
		if again, err = g.passed(session, write, do(OnSession(ctx, session))); !again {
			return err
		}
	}
	return fmt.Errorf("%s: the LUN reports one unit attention after another: %w", g.Info().URL, err)
}

// passed takes in the result of a write or flush, and tells whether to repeat it.
func (g *Guard) passed(session uint64, write bool, err error) (again bool, _ error) {
	switch {
	case err == nil:
		g.done(session, write)
		return false, nil
	case errors.Is(err, ErrConflict):
		return false, g.latch(fmt.Errorf("%w: the target refused a write: %w", ErrFenced, err))
	case errors.Is(err, ErrPathLost):
		g.shut(session)
		return false, err
	}
	return g.attention(err), err
}

func (g *Guard) alive() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return fmt.Errorf("%s: %w", g.lun.Info().URL, ErrClosed)
	}
	return nil
}

// permit tells whether this node may write according to everything but the reservation.
func (g *Guard) permit() error {
	// A lost key is registered again only while the lease is valid, and if nobody has removed the
	// key. The mutant omits both conditions, to show what else protects the LUN.
	if mutant.On("gate without lease") || mutant.On("key taken back") {
		return nil
	}
	return g.o.Permit()
}

// enter returns the session on which the gate is open, and opens it if that is allowed.
func (g *Guard) enter(ctx context.Context) (uint64, error) {
	if err := g.permit(); err != nil {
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

// attention closes the gate if err is a unit attention about reservations, and tells whether to
// repeat the operation.
func (g *Guard) attention(err error) bool {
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

func (g *Guard) done(session uint64, write bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if write && !g.unflushed {
		g.writtenOn = session
	}
	g.unflushed = write
}

func (g *Guard) strict(session uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.o.StrictFlush || !g.unflushed || g.writtenOn == session {
		return nil
	}
	g.unflushed = false
	return fmt.Errorf("flush %s: the session was lost after writes that were not flushed, so their data may be lost: %w", g.lun.Info().URL, ErrPathLost)
}
