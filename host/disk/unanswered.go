package disk

import (
	"slices"
	"time"

	"quorate/internal/mutant"
)

// Unanswered tracks the outstanding commands of one session with a target. It distinguishes commands that
// will never complete from slow ones.
//
// A LOGICAL UNIT RESET aborts the commands of all nodes. If the control mode page has TAS=0 (SPC-4 7.5.8),
// the target drops the other nodes' commands without a response. It reports unit attention 29h to each node
// on its next command (SAM-5 5.14). If a node treated such a command as lost, it would have to reset the unit
// itself before writing again, which would drop the commands of all other nodes.
//
// So if a command stays outstanding for long, the unit is probed for a reset (TEST UNIT READY). Commands that
// were sent before a reported reset and are still outstanding after a delay are aborted (ABORT TASK). The
// response to the abort proves that the command has ended. The delay is for targets that report the reset
// immediately and complete the commands later, such as tgt, where an ABORT TASK would prevent the response to
// the reset itself.
//
// Unanswered is not a transport: the caller sends the commands, and reports the time and the responses.
type Unanswered struct {
	// Patience is how long a command may be outstanding before its unit is probed, and how long it may remain
	// outstanding after a reset.
	Patience time.Duration
	sent     map[uint64]unanswered
	asked    time.Time
}

type unanswered struct {
	at      time.Time
	reset   time.Time // when a reset was reported after the command was sent, or zero
	aborted bool
}

// Sent records a command. IDs must increase in the order in which commands reach the target.
func (u *Unanswered) Sent(id uint64, now time.Time) {
	if u.sent == nil {
		u.sent = map[uint64]unanswered{}
	}
	u.sent[id] = unanswered{at: now}
}

// Answered records that a command has finished, successfully or not.
func (u *Unanswered) Answered(id uint64) { delete(u.sent, id) }

// Reset records that command id returned unit attention 29h, or was itself a reset. It returns the commands
// that the reset may have aborted.
func (u *Unanswered) Reset(id uint64, now time.Time) []uint64 {
	if mutant.On("dropped commands time out") {
		return nil
	}
	var before []uint64
	for other, c := range u.sent {
		if other < id && c.reset.IsZero() {
			c.reset = now
			u.sent[other] = c
			before = append(before, other)
		}
	}
	slices.Sort(before)
	return before
}

// Due returns the actions that are due: probing the unit of command ask, unless ask is zero, and aborting the
// commands in abort. Each action is returned once.
func (u *Unanswered) Due(now time.Time) (ask uint64, abort []uint64) {
	for id, c := range u.sent {
		switch {
		case !c.reset.IsZero() && !c.aborted && now.Sub(c.reset) >= u.Patience:
			c.aborted = true
			u.sent[id] = c
			abort = append(abort, id)
		case c.reset.IsZero() && now.Sub(c.at) >= u.Patience && now.Sub(u.asked) >= u.Patience && (ask == 0 || id < ask):
			ask = id
		}
	}
	if ask != 0 {
		u.asked = now
	}
	slices.Sort(abort)
	return ask, abort
}
