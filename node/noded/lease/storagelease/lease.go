package storagelease

import (
	"context"
	"errors"
	"time"

	"quorate/host/disk"
	"quorate/internal/mutant"
	"quorate/node/noded/lease"
)

// Node is the node that holds a lease. Times are on its monotonic clock.
type Node interface {
	Now() time.Duration
	// LeaderLease returns when the lease from the leader ends, and how long a lease lasts.
	LeaderLease() (until, span time.Duration)
	Facts() Facts
}

// ErrRevoked means that the node is being fenced: its VMs must never continue.
var ErrRevoked = errors.New("another node has revoked this node's lease")

// Lease is one node's lease from one volume, for one epoch. It is not safe for concurrent use.
type Lease struct {
	dev    Device
	slot   int
	holder Holder
	node   Node

	lease lease.Lease
	// known is true once the slot has been read, and ticketed while the ticket is valid.
	known, ticketed bool
	// idle is true if the heartbeat block certainly says that the node has no lease.
	idle bool
	// announced is the span of the heartbeat that is known to be durable, or 0.
	announced     time.Duration
	shutdownAsked bool
}

// New returns a lease that is not valid yet. inherited is when the lease of the node's previous process ends, or 0.
func New(dev Device, slot int, h Holder, n Node, inherited time.Duration) *Lease {
	l := &Lease{dev: dev, slot: slot, holder: h, node: n}
	l.lease.Inherit(inherited, 0)
	return l
}

// Until returns when the lease ends.
func (l *Lease) Until() time.Duration { return l.lease.Until() }

// ShutdownAsked reports whether the leader has asked the node to shut its guests down.
func (l *Lease) ShutdownAsked() bool { return l.shutdownAsked }

// isLate reports whether a quarter of the leader's lease has passed without a renewal. The first heartbeat is then on the volume well
// before the leader considers the node dead.
func isLate(now, until, span time.Duration) bool { return until-now < span-span/4 }

// Due reports whether Tend has anything to do.
func (l *Lease) Due() bool {
	until, span := l.node.LeaderLease()
	return !l.ticketed || !l.idle || isLate(l.node.Now(), until, span)
}

// Tend does the next step: it writes the ticket, renews the lease, or records that the node no longer needs one. Call it at each
// interval of the leader's lease. After an error other than ErrRevoked, the next call continues.
func (l *Lease) Tend(ctx context.Context) error {
	until, span := l.node.LeaderLease()
	now := l.node.Now()
	late := isLate(now, until, span)
	// Without a lease, the slot may already belong to another node.
	if !l.known || !l.ticketed || late && !l.lease.Valid(now) {
		if _, err := l.read(ctx); err != nil {
			return err
		}
	}
	switch {
	case !l.ticketed && now < until:
		return l.takeTicket(ctx)
	case !l.ticketed:
		return nil
	case late:
		return l.renew(disk.WaivePermit(ctx), span)
	case !l.idle && until >= l.Until():
		return l.writeIdle(ctx)
	}
	return nil
}

func (l *Lease) read(ctx context.Context) (Standing, error) {
	s, err := Read(ctx, l.dev, l.slot, l.holder)
	if err != nil {
		return s, err
	}
	if mutant.On("revocation ignored") {
		s.Ticket, s.Revoked = s.Ticket || s.Revoked, false
	}
	l.ticketed = s.Ticket && (l.ticketed || !l.known && s.Ticketed)
	l.known, l.shutdownAsked = true, l.shutdownAsked || s.ShutdownAsked
	if s.Revoked {
		return s, ErrRevoked
	}
	return s, nil
}

// takeTicket writes the ticket. It is valid only if the leader's lease has outlasted that.
func (l *Lease) takeTicket(ctx context.Context) error {
	_, span := l.node.LeaderLease()
	l.idle, l.announced = false, 0
	// The next process must not trust a ticket whose write has not ended.
	if err := l.write(ctx, record{Kind: kindHeartbeat, Span: span}); err != nil {
		return err
	}
	if err := l.dev.WriteAt(ctx, record{Kind: kindTicket, Holder: l.holder}.encode(), offsetOf(l.slot, ticketBlock)); err != nil {
		return err
	}
	if err := l.dev.Flush(ctx); err != nil {
		return err
	}
	s, err := l.read(ctx) // a target that restarted before the flush has lost the write
	until, _ := l.node.LeaderLease()
	l.ticketed = err == nil && s.Ticket && l.node.Now() < until
	if l.ticketed && until >= l.Until() {
		return l.writeIdle(ctx)
	}
	return err
}

// renew writes a heartbeat, and extends the lease if the ticket is still there afterwards.
func (l *Lease) renew(ctx context.Context, span time.Duration) error {
	sent := l.node.Now()
	beat := record{Kind: kindHeartbeat, Facts: l.node.Facts(), Counter: uint64(sent), Span: span}
	l.idle = false
	if err := l.write(ctx, beat); err != nil {
		return err
	}
	// A target that loses its cache must not show an idle node again. Later heartbeats may be lost, since any one makes a fence wait.
	if l.announced != span {
		if err := l.dev.Flush(ctx); err != nil {
			return err
		}
	}
	s, err := l.read(ctx)
	if err != nil || !l.ticketed || s.Counter != beat.Counter {
		return err
	}
	l.announced = span
	_, err = l.lease.Granted(sent, 0, span)
	return err
}

// writeIdle records that the node has no lease beyond the leader's, so that a fence need not wait.
func (l *Lease) writeIdle(ctx context.Context) error {
	l.announced = 0
	err := l.write(ctx, record{Kind: kindIdle})
	l.idle = err == nil
	return err
}

func (l *Lease) write(ctx context.Context, r record) error {
	r.Holder, r.Ticketed = l.holder, l.ticketed
	return l.dev.WriteAt(ctx, r.encode(), offsetOf(l.slot, heartbeatBlock))
}
