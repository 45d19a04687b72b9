package sim

import (
	"context"
	"errors"
	"time"

	"quorate/host/disk"
)

// commands tracks a nexus's outstanding commands to a target that silently drops other initiators' commands
// at a reset (TAS=0 in its control mode page). The initiator detects that with the product's disk.Unanswered,
// as host/disk/iscsi does.
type commands struct {
	x       *nexus
	last    uint64
	sent    map[uint64]*scsiCommand
	silent  disk.Unanswered
	polls   bool
	resets  int          // this nexus's resets in progress
	arrives *scsiCommand // the command that the target is currently receiving
}

// scsiCommand is an outstanding command. dropped means that a reset discarded it; over means that the target
// aborted it, so it is not executed when it arrives.
type scsiCommand struct {
	id      uint64
	told    time.Duration // when a reset was first reported after it was sent, or 0
	answer  func(error)
	arrived bool
	dropped bool
	over    bool
}

// probeAfter is how long a command may be outstanding before its LUN is probed.
const probeAfter = commandTimeout / 5

// dropsCommands reports whether the targets in this run drop commands at a reset. It uses no random numbers,
// so other runs are unaffected.
func (w *world) dropsCommands() bool { return w.opt.Seed%8 == 0 && !w.hasPaths() }

func newCommands(x *nexus) *commands {
	if !x.l.w.dropsCommands() {
		return nil
	}
	return &commands{x: x, sent: map[uint64]*scsiCommand{}, silent: disk.Unanswered{Patience: probeAfter}}
}

func (k *commands) now() time.Time { return time.Unix(0, 0).Add(k.x.l.w.e.now) }

// begin records a command that is sent. It returns nil if k is nil.
func (k *commands) begin(answer func(error)) *scsiCommand {
	if k == nil {
		return nil
	}
	k.last++
	c := &scsiCommand{id: k.last, answer: answer}
	k.sent[c.id] = c
	k.silent.Sent(c.id, k.now())
	if !k.polls {
		k.polls = true
		k.poll()
	}
	return c
}

// arrive reports whether the target executes a command that has reached it.
func (k *commands) arrive(c *scsiCommand) bool {
	if c == nil {
		return true
	}
	c.arrived = true
	k.arrives = c
	return !c.over
}

// answered records a response.
func (k *commands) answered(c *scsiCommand, err error) {
	if c == nil {
		return
	}
	delete(k.sent, c.id)
	k.silent.Answered(c.id)
	k.learn(c.id, err)
}

func (k *commands) learn(id uint64, err error) {
	if ua := (*disk.AttentionError)(nil); errors.As(err, &ua) && ua.ASC == 0x29 {
		for _, c := range k.sent {
			if c.id < id && c.told == 0 {
				c.told = k.x.l.w.e.now
			}
		}
		k.silent.Reset(id, k.now())
	}
}

// expired is called when a command times out. This is a violation if the node had been notified of the reset
// that dropped the command: it would abandon its session and reset the LUN before writing again, and so drop
// the commands of all other nodes.
func (k *commands) expired(c *scsiCommand) {
	if c == nil {
		return
	}
	e := k.x.l.w.e
	open := !k.x.closed // a closed session sends no more commands
	if since := e.now - c.told; open && c.dropped && c.told != 0 && since > 2*probeAfter && k.x.l.reached(k.x.n) && k.x.p.awake() {
		k.x.l.w.fail("reset", "%s timed out on a command to %s although it was notified %v earlier of the reset that dropped it",
			k.x.n.name, k.x.l.name, since)
	}
	delete(k.sent, c.id)
	k.silent.Answered(c.id)
}

// poll sends the probes and aborts that are due, as long as commands are outstanding.
func (k *commands) poll() {
	e := k.x.l.w.e
	e.after(probeAfter/4, k.x.p, func() {
		if len(k.sent) == 0 || k.x.closed {
			k.polls = false
			return
		}
		if k.resets == 0 {
			ask, abort := k.silent.Due(k.now())
			if ask != 0 {
				k.ask()
			}
			for _, id := range abort {
				k.abort(k.sent[id])
			}
		}
		k.poll()
	})
}

// ask simulates TEST UNIT READY. If it consumes a unit attention, that is queued again for the next command.
func (k *commands) ask() {
	k.last++
	id, x := k.last, k.x
	x.l.w.e.after(x.l.w.travel()+x.l.slow, nil, func() {
		if !x.l.reached(x.n) || x.broken {
			return
		}
		_, err := x.h.Capabilities(context.Background())
		if ua := (*disk.AttentionError)(nil); errors.As(err, &ua) {
			x.l.table.Attend(x.name, ua.ASC, ua.ASCQ)
		}
		x.l.w.e.after(x.l.w.travel(), x.p, func() { k.learn(id, err) })
	})
}

// abort simulates ABORT TASK. A write that is already in progress completes normally.
func (k *commands) abort(c *scsiCommand) {
	if c == nil {
		return
	}
	x := k.x
	x.l.w.e.after(x.l.w.travel()+x.l.slow, nil, func() {
		if x.broken || c.arrived && !c.dropped {
			return
		}
		if !x.l.reached(x.n) { // TCP repeats it until the path is back, or the command has timed out
			x.l.w.e.after(probeAfter/4, x.p, func() { k.abort(k.sent[c.id]) })
			return
		}
		c.over = true
		x.l.w.e.after(x.l.w.travel(), x.p, func() {
			ended := &disk.AttentionError{ASC: 0x29, ASCQ: 0x03}
			k.answered(c, nil)
			c.answer(ended)
		})
	})
}

// drop discards the in-flight writes of all other nexuses, as a reset does.
func (l *lun) drop(by *nexus) {
	var left []*flight
	for _, f := range l.flights {
		if f.x.name == by.name || f.c == nil {
			left = append(left, f)
			continue
		}
		f.c.dropped = true
		l.inside--
	}
	l.flights = left
	l.settle()
}

// flight is a write that has passed the reservation check but has not landed yet. Its command is nil if the
// target never drops commands.
type flight struct {
	x *nexus
	c *scsiCommand
}

func (l *lun) fly(x *nexus) *flight {
	f := &flight{x: x}
	if x.commands != nil {
		f.c = x.commands.arrives
		l.flights = append(l.flights, f)
	}
	l.inside++
	return f
}

func (f *flight) dropped() bool { return f.c != nil && f.c.dropped }
