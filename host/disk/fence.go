package disk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate/internal/mutant"
)

// ErrNotFenced means that a fence is not proven: the victim may still be able to write, and none of its
// resources may be taken over.
var ErrNotFenced = errors.New("not fenced")

// FenceRequest specifies the key to fence on one LUN.
type FenceRequest struct {
	// Own is the fencer's key, registered on the LUN through the nexus that
	// Fence is given.
	Own Key
	// Victim is the key to remove.
	Victim Key
	// Type is the reservation type that the LUN has, or is given if it has no reservation.
	Type Type
	// VictimInitiator is the victim's iSCSI name, for a target that does not tell who has a key. It may be empty.
	VictimInitiator string
}

// Proof certifies that a victim cannot write to a LUN, and that none of its commands is still in progress
// there.
type Proof struct {
	// LUN is the unit's identity (Info.ID), Victim the key that is gone.
	LUN    string
	Victim Key
	// Generation is PRGENERATION when the keys were read back.
	Generation uint32
}

// Bounds of a fence.
const (
	fenceRounds     = 5  // attempts at the whole sequence
	fenceResets     = 3  // LOGICAL UNIT RESETs sent in one round
	fenceAttentions = 16 // unit attentions cleared per command
	// endSessionsTimeout is the time in which the victim's sessions are terminated, by the fence or by the target.
	// LIO closes a session whose write data is 3 s overdue (NA_DATAOUT_TIMEOUT in Linux's
	// include/target/iscsi/iscsi_target_core.h).
	endSessionsTimeout = 5 * time.Second
)

// vendorLIO is the default vendor identification of Linux's target (drivers/target/target_core_device.c).
const vendorLIO = "LIO-ORG"

// Fence stops the victim's writes. It terminates the victim's sessions if possible, sends PREEMPT, sends
// LOGICAL UNIT RESET until the target acknowledges it, and then reads the keys and the reservation back.
// PREEMPT alone is not sufficient, because writes in progress may take effect after its response. A Proof
// requires an acknowledged reset on the same session on which the keys are then read.
//
// Fence may be retried after any failure, even if the key has disappeared meanwhile. Only one node may fence
// on a LUN at a time: if tgt gets two resets at once, it never responds to the first. The caller's own I/O on
// this nexus may be aborted. Every nexus gets a unit attention; Fence handles the one for the caller's nexus.
// Errors wrap ErrNotFenced.
//
// A Proof holds only until the target restarts. After a restart, a victim whose key was removed can return.
// If the target has lost its keys, the victim can register again while its lease allows it (see Guard). If
// the target keeps keys but lists them only once their initiator has logged in (LIO with ACLs created on
// demand), the victim can return by logging in. A Proof is therefore valid only together with the expiry of
// the victim's lease.
func Fence(ctx context.Context, lun LUN, req FenceRequest) (Proof, error) {
	f := fencer{lun: lun, req: req}
	if err := req.check(); err != nil {
		return Proof{}, f.failed(err)
	}
	if mutant.On("fence skipped") {
		return Proof{LUN: lun.Info().ID, Victim: req.Victim}, nil
	}
	var last error
	for range fenceRounds {
		proof, again, err := f.round(ctx)
		if err == nil {
			return proof, nil
		}
		last = err
		if !again || ctx.Err() != nil {
			break
		}
	}
	return Proof{}, f.failed(last)
}

func (r FenceRequest) check() error {
	switch {
	case r.Own == 0 || r.Victim == 0:
		return errors.New("both keys are needed")
	case r.Own == r.Victim:
		return errors.New("a node cannot fence itself")
	case r.Type == 0:
		return errors.New("the type of the reservation is needed")
	}
	return nil
}

type fencer struct {
	lun LUN
	req FenceRequest
}

func (f *fencer) failed(err error) error {
	return fmt.Errorf("fence key %s on %s: %w: %w", f.req.Victim, f.lun.Info().URL, ErrNotFenced, err)
}

// round runs the sequence once; again reports whether a retry may help.
func (f *fencer) round(ctx context.Context) (_ Proof, again bool, _ error) {
	session := sessionOf(f.lun)
	ctx = OnSession(ctx, session)
	before, err := f.preempt(ctx)
	if err != nil {
		return Proof{}, retriable(err), err
	}
	if err := f.reset(ctx); err != nil {
		return Proof{}, false, err
	}
	after, err := readReservations(ctx, f.lun)
	if err != nil {
		return Proof{}, retriable(err), err
	}
	switch {
	case sessionOf(f.lun) != session || after.Generation < before.Generation:
		err = fmt.Errorf("the target restarted during the fence (generation %d, then %d)", before.Generation, after.Generation)
	case after.Has(f.req.Victim):
		err = errors.New("the victim registered its key again")
	case !after.Has(f.req.Own):
		return Proof{}, false, fmt.Errorf("another node has removed this node's key %s: %w", f.req.Own, ErrConflict)
	default:
		err = f.checkReservation(after)
	}
	if err != nil {
		return Proof{}, true, err
	}
	return Proof{LUN: f.lun.Info().ID, Victim: f.req.Victim, Generation: after.Generation}, false, nil
}

// preempt removes the victim's key, if it is registered, and makes sure that the reservation is in
// force. It returns the result.
func (f *fencer) preempt(ctx context.Context) (Reservations, error) {
	r, err := readReservations(ctx, f.lun)
	if err != nil {
		return r, err
	}
	switch {
	case !r.Has(f.req.Own):
		return r, fmt.Errorf("this node's key %s is not registered there; the node must be admitted first", f.req.Own)
	case r.Type != 0 && r.Type != f.req.Type:
		return r, fmt.Errorf("the LUN has a reservation of type %d, not %d", r.Type, f.req.Type)
	}
	if r.Has(f.req.Victim) {
		ending, cancel := context.WithTimeout(ctx, endSessionsTimeout)
		defer cancel()
		mayStall := f.endSessions(ending)
		err := reserve(ctx, f.lun, ReserveOut{Action: Preempt, Key: f.req.Own, ServiceKey: f.req.Victim, Type: f.req.Type})
		if err != nil {
			return r, fmt.Errorf("PREEMPT: %w", err)
		}
		if mayStall {
			<-ending.Done()
		}
		if r, err = readReservations(ctx, f.lun); err != nil {
			return r, err
		}
	}
	if r.Type == 0 {
		if err := reserve(ctx, f.lun, ReserveOut{Action: ReserveAction, Key: f.req.Own, Type: f.req.Type}); err != nil {
			return r, fmt.Errorf("RESERVE: %w", err)
		}
	}
	return r, nil
}

// namedSessionEnder is a SessionEnder that can also end the sessions of an initiator by its name.
type namedSessionEnder interface {
	EndSessionsOf(ctx context.Context, initiator string) error
}

// endSessions keeps the target from waiting for an unresponsive victim. It runs before the PREEMPT, because only
// registered initiators are known by name. The proof does not depend on it.
//
// It reports whether a session may be left that stalls a reset: LIO never responds to a reset that arrives while a
// write's data is missing, so the reset must wait until LIO has closed that session. Appliances with LIO have their
// own vendor names, so any target that refuses the login is treated as LIO. A witness, the only user of
// WriteExclusive, sends the data of a write together with its command.
func (f *fencer) endSessions(ctx context.Context) (mayStall bool) {
	e, ok := f.lun.(SessionEnder)
	if !ok {
		return false
	}
	var err error
	for range fenceAttentions {
		if err = e.EndSessions(ctx, f.req.Victim); !attentionOnSession(ctx, f.lun, err) {
			break
		}
	}
	// tgt has no READ FULL STATUS, and never acknowledges a reset that arrives while it cannot send the data of a victim's reads.
	if named, can := f.lun.(namedSessionEnder); can && err != nil && !errors.Is(err, ErrPathLost) && f.req.VictimInitiator != "" {
		_ = named.EndSessionsOf(ctx, f.req.VictimInitiator) // a session that stays stalls only the fence of a victim with large reads
	}
	left := errors.Is(err, ErrPathLost) || errors.Is(err, ErrUnsupported) && f.lun.Info().Vendor == vendorLIO
	return left && f.req.Type != WriteExclusive
}

// reset is the only step that proves that no late write can take effect.
func (f *fencer) reset(ctx context.Context) error {
	if mutant.On("fence without reset") {
		return nil
	}
	var err error
	for range fenceResets {
		if err = f.lun.ResetUnit(ctx); err == nil || ctx.Err() != nil || errors.Is(err, ErrUnsupported) || errors.Is(err, ErrClosed) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("LOGICAL UNIT RESET was not acknowledged, so late writes may still take effect: %w", err)
	}
	return nil
}

// checkReservation returns an error unless the reservation prevents the victim from writing.
func (f *fencer) checkReservation(r Reservations) error {
	switch {
	case r.Type != f.req.Type:
		return fmt.Errorf("the LUN has a reservation of type %d, not %d", r.Type, f.req.Type)
	case r.Type == WriteExclusive && r.Holder != f.req.Own:
		return fmt.Errorf("the reservation is held by %s: %w", r.Holder, ErrConflict)
	}
	return nil
}

// retriable reports whether the sequence may be retried after err: after a unit attention, a lost session, or
// the concurrent removal of a key.
func retriable(err error) bool {
	var ua *AttentionError
	return errors.As(err, &ua) || errors.Is(err, ErrPathLost) || errors.Is(err, ErrConflict)
}

func sessionOf(lun LUN) uint64 {
	if s, ok := lun.(Sessioned); ok {
		return s.Session()
	}
	return 0
}

// readReservations reads the reservations, and retries after unit attentions unless the session has changed.
func readReservations(ctx context.Context, lun LUN) (Reservations, error) {
	for n := 0; ; n++ {
		r, err := lun.Reservations(ctx)
		if n < fenceAttentions && attentionOnSession(ctx, lun, err) {
			continue
		}
		return r, err
	}
}

// reserve sends one PERSISTENT RESERVE OUT, and retries after unit attentions.
func reserve(ctx context.Context, lun LUN, out ReserveOut) error {
	for n := 0; ; n++ {
		err := lun.Reserve(ctx, out)
		if n < fenceAttentions && attentionOnSession(ctx, lun, err) {
			continue
		}
		return err
	}
}

func attentionOnSession(ctx context.Context, lun LUN, err error) bool {
	var ua *AttentionError
	if !errors.As(err, &ua) || ctx.Err() != nil {
		return false
	}
	bound := SessionOf(ctx)
	return bound == 0 || bound == sessionOf(lun)
}
