package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"quorate/host/disk"
)

// lun is a simulated SAN LUN. Reservations, sessions and unit attentions are delegated to disk.Memory by
// zero-length reads and writes. lun itself stores the data, and simulates the delay between a command's check
// and its effect.
type lun struct {
	w     *world
	name  string
	table *disk.Memory
	s     *store
	down  bool          // the target does not respond
	gone  bool          // the LUN was deleted or unmapped
	slow  time.Duration // added to each command
	// aborts makes one in this many commands report an abort, whether or not it was executed.
	aborts int
	// lingers delays half of the writes, some by seconds.
	lingers bool
	// inside counts the writes that have passed the reservation check but have not landed yet.
	inside  int
	flights []*flight // those of them that a reset can drop
	waiting []func()  // resets that wait for them
	// incarnation is raised when the target restarts.
	incarnation int
	// forgets means that a restart of the target loses the keys.
	forgets bool
	// landed is called whenever a write takes effect.
	landed []func(from *nexus, off int64, p []byte)
}

func newLUN(w *world, name string, size int64) *lun {
	l := &lun{w: w, name: name, table: disk.NewMemory(size, blockSize), s: newStore(w.e)}
	l.table.SetInfo(func(i *disk.Info) {
		i.ID = "naa." + name
		i.URL = "iscsi://san/" + name
		i.Serial = name
	})
	l.forgets = w.e.chance(2)
	if l.forgets {
		l.table.SetCapabilities(func(c *disk.Capabilities) { c.Persist = false })
	}
	return l
}

// restart restarts the target. All commands in progress are lost, and the cache too if power is true.
func (l *lun) restart(power bool) {
	if power {
		l.s.lose()
	}
	l.incarnation++
	l.inside, l.flights = 0, nil
	for _, done := range l.waiting {
		done()
	}
	l.waiting = nil
	l.table.Restart(l.forgets)
	if l.forgets {
		l.w.checks.key.forgot(l)
	}
}

// nexus is one open handle of a LUN in a process. All handles of an initiator for the same purpose share the
// session, key and unit attentions.
type nexus struct {
	l    *lun
	n    *node
	p    *process
	name string
	h    disk.LUN
	// purpose is the nexus's name without the path, and on is its current session.
	purpose string
	on      *login
	key     disk.Key // for the checkers: the key with which a volume's attachment writes
	claim   uint64   // for the checkers: the claim whose space an UNMAP names
	closed  bool
	// broken means that the session was lost; the next command creates a new one.
	broken bool
	// commands tracks outstanding commands, if the target drops commands at a reset.
	commands *commands
}

var (
	_ disk.LUN       = (*nexus)(nil)
	_ disk.Sessioned = (*nexus)(nil)
)

// open logs in from a node: a new session, with its unit attention.
func (l *lun) open(n *node, p *process, purpose string) (*nexus, error) {
	name := n.name + "/" + purpose
	l.w.e.sleep(l.w.e.between(time.Millisecond, 5*time.Millisecond))
	path := n.firstPath()
	if !l.reached(n) || n.cables[path].hangs > 0 {
		l.w.e.sleep(3 * time.Second)
		return nil, fmt.Errorf("log in to %s: %w", l.name, disk.ErrPathLost)
	}
	if l.gone {
		return nil, noSuchUnit(l)
	}
	x := &nexus{l: l, n: n, p: p, purpose: name}
	x.commands = newCommands(x)
	x.logIn(path)
	return x, nil
}

func (l *lun) reached(n *node) bool { return !l.down && !n.pathLost[l] }

// noSuchUnit returns the target's error for a LUN that does not exist.
func noSuchUnit(l *lun) error {
	return fmt.Errorf("%s: %w", l.name, disk.ErrNoUnit)
}

// lostPath reports whether a command failed to reach the LUN, because the target did not respond or has no
// such unit.
func lostPath(err error) (lost, certain bool) {
	var sense *disk.SenseError
	switch {
	case errors.Is(err, disk.ErrNotReady):
		return true, true
	case errors.As(err, &sense):
		return false, true
	}
	return err != nil && !errors.Is(err, disk.ErrFenced) && !errors.Is(err, disk.ErrClosed), false
}

// Session implements disk.Sessioned. The target numbers the sessions of each path by themselves.
func (x *nexus) Session() uint64 { return 2*x.h.(disk.Sessioned).Session() + uint64(x.on.path) }

// Info implements disk.Device.
func (x *nexus) Info() disk.Info { return x.l.table.Info() }

// abortedCommand is SCSI's sense key.
const abortedCommand = 0x0b

// commandTimeout is the time after which a command without a response fails.
const commandTimeout = 3 * time.Second

// await sends a command and waits for its response, the end of ctx, or the loss of the path. start is called
// when the command arrives at the target; it may call done later, or never.
func (x *nexus) await(ctx context.Context, start func(on *login, done func(error))) error {
	return x.exchange(ctx, x.commands, start)
}

func (x *nexus) exchange(ctx context.Context, k *commands, start func(on *login, done func(error))) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if x.closed || x.p.dead {
		return fmt.Errorf("%s: %w", x.l.name, disk.ErrClosed)
	}
	e := x.l.w.e
	s := e.signal()
	var result error
	answer := func(err error) {
		if !s.done {
			result = err
			s.fire()
		}
	}
	if c := contextOf(ctx); c != nil {
		h := c.onEnd(func() { answer(c.err) })
		defer h.remove()
	}
	c := k.begin(answer)
	arrive := func(on *login) {
		if !x.l.reached(x.n) || !k.arrive(c) {
			return
		}
		if x.l.gone {
			e.after(x.l.w.travel(), nil, func() { answer(noSuchUnit(x.l)) })
			return
		}
		if x.broken && on == x.on {
			x.broken = false
			x.l.table.Relogin(x.name, !x.l.forgets)
		}
		aborted := x.l.aborts > 0 && e.chance(x.l.aborts)
		if aborted && e.chance(2) { // otherwise the abort is reported after the command was executed
			e.after(x.l.w.travel(), nil, func() {
				k.answered(c, nil)
				answer(&disk.SenseError{Key: abortedCommand})
			})
			return
		}
		start(on, func(err error) {
			if aborted {
				err = &disk.SenseError{Key: abortedCommand}
			}
			e.after(x.l.w.travel(), nil, func() {
				if x.l.reached(x.n) && on == x.on {
					k.answered(c, err)
					answer(err)
				}
			})
		})
	}
	on := x.on
	e.after(x.l.w.travel()+x.l.slow, nil, func() {
		x.send(on, arrive, func() { answer(fmt.Errorf("the path to %s was changed: %w", x.l.name, disk.ErrPathLost)) })
	})
	e.after(commandTimeout, nil, func() {
		if !s.done {
			k.expired(c)
			x.broken = x.broken || on == x.on
			answer(fmt.Errorf("%s does not answer: %w", x.l.name, disk.ErrPathLost))
		}
	})
	s.wait()
	return result
}

// ReadAt implements disk.Device.
func (x *nexus) ReadAt(ctx context.Context, p []byte, off int64) error {
	if err := disk.CheckRange(x.Info(), off, len(p)); err != nil {
		return err
	}
	over := false // a late response must not overwrite a buffer that the caller has reused
	err := x.await(ctx, func(on *login, done func(error)) {
		err := on.h.ReadAt(on.bound(ctx), nil, off)
		if err == nil && !over {
			x.l.s.read(p, off)
		}
		done(err)
	})
	over = true
	return err
}

// bound returns a context that keeps the command's session binding but not the sender's cancellation.
func (on *login) bound(ctx context.Context) context.Context {
	session := disk.SessionOf(ctx)
	if session != 0 && session%2 != uint64(on.path) {
		session = math.MaxUint64 // a session that the target does not know
	}
	return disk.OnSession(context.Background(), session/2)
}

// WriteAt implements disk.Device. Time passes between the reservation check and the landing, during which a
// PREEMPT may complete.
func (x *nexus) WriteAt(ctx context.Context, p []byte, off int64) error {
	if err := disk.CheckRange(x.Info(), off, len(p)); err != nil {
		return err
	}
	buf, number := slices.Clone(p), x.l.w.checks.order.next()
	return x.await(ctx, func(on *login, done func(error)) {
		if err := on.h.WriteAt(on.bound(ctx), nil, off); err != nil {
			done(err)
			return
		}
		f := x.l.fly(x)
		incarnation := x.l.incarnation
		x.l.w.e.after(x.l.w.landing(x.l), nil, func() {
			if x.l.incarnation != incarnation || f.dropped() {
				return // lost with the target, or dropped by it
			}
			x.l.s.write(buf, off)
			x.l.w.checks.order.landed(x, off, number)
			for _, f := range x.l.landed {
				f(x, off, buf)
			}
			x.l.land(f)
			done(nil)
		})
	})
}

// land is called when a write has landed.
func (l *lun) land(f *flight) {
	l.inside--
	l.flights = slices.DeleteFunc(l.flights, func(other *flight) bool { return other == f })
	l.settle()
}

// settle completes the pending resets once no write is in flight.
func (l *lun) settle() {
	if l.inside == 0 {
		for _, done := range l.waiting {
			done()
		}
		l.waiting = nil
	}
}

// Flush implements disk.Device.
func (x *nexus) Flush(ctx context.Context) error {
	return x.await(ctx, func(on *login, done func(error)) {
		err := on.h.Flush(on.bound(ctx))
		if err == nil {
			x.l.s.flush()
		}
		done(err)
	})
}

// Reservations implements disk.Reserver.
func (x *nexus) Reservations(ctx context.Context) (disk.Reservations, error) {
	var r disk.Reservations
	err := x.await(ctx, func(on *login, done func(error)) {
		got, err := on.h.Reservations(on.bound(ctx))
		r = got
		done(err)
	})
	if err != nil {
		return disk.Reservations{}, err
	}
	return r, nil
}

// Reserve implements disk.Reserver.
func (x *nexus) Reserve(ctx context.Context, r disk.ReserveOut) error {
	return x.await(ctx, func(on *login, done func(error)) {
		err := on.h.Reserve(on.bound(ctx), r)
		if err == nil {
			x.l.w.checks.key.reserved(x, r)
		}
		done(err)
	})
}

// ResetUnit implements disk.Reserver. It completes when no write is in flight.
func (x *nexus) ResetUnit(ctx context.Context) error {
	if k := x.commands; k != nil {
		k.resets++
		defer func() { k.resets-- }()
	}
	return x.exchange(ctx, nil, func(on *login, done func(error)) {
		x.l.drop(x)
		finish := func() { done(on.h.ResetUnit(context.Background())) }
		if x.l.inside == 0 {
			finish()
			return
		}
		x.l.waiting = append(x.l.waiting, finish)
	})
}

// Capabilities implements disk.Reserver.
func (x *nexus) Capabilities(ctx context.Context) (disk.Capabilities, error) {
	var c disk.Capabilities
	err := x.await(ctx, func(on *login, done func(error)) {
		got, err := on.h.Capabilities(on.bound(ctx))
		c = got
		done(err)
	})
	if err != nil {
		return disk.Capabilities{}, err
	}
	return c, nil
}

// Close implements disk.Device.
func (x *nexus) Close() error {
	x.closed = true
	return nil
}
