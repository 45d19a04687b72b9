package csv

import "time"

// RedirectAfter is how long a node must have been without a path to the LUN before its I/O goes
// through the coordinator: a new session takes less time.
const RedirectAfter = 500 * time.Millisecond

// Way is the state of a node's access to a volume's LUN.
type Way struct {
	// Lost is how long the LUN has been unreachable from this node; 0 while it responds.
	Lost time.Duration
	// Redirected is true if the coordinator has aborted this node's outstanding commands and executes its
	// I/O.
	Redirected bool
	// Withdrawn is true if the node's I/O gate is closed until a coordinator restores its access.
	Withdrawn bool
	// Lingers is true if commands that the node abandoned may still reach the LUN.
	Lingers bool
	// Refused is true if a recent attempt to return to direct access failed.
	Refused bool
}

// Turn is a node's next step in executing an I/O.
type Turn uint8

// The possible steps.
const (
	// TurnDirect: the node executes the I/O itself.
	TurnDirect Turn = iota
	// TurnThrough: the coordinator executes the I/O.
	TurnThrough
	// TurnLeave: the coordinator must first abort this node's outstanding commands.
	TurnLeave
	// TurnReturn: the node requests direct access once no redirected operation is in progress.
	TurnReturn
)

// Turn decides the next step. uncertain reports whether the I/O is a write that this node has already tried,
// and that may still take effect. A node never returns to direct access by itself, even if its commands have
// not been aborted: the coordinator that it has asked may be about to abort them.
func (w Way) Turn(uncertain bool) Turn {
	switch {
	case w.Redirected && w.Lost == 0 && !w.Lingers && !w.Refused:
		return TurnReturn
	case w.Redirected && uncertain:
		return TurnLeave
	case w.Redirected:
		return TurnThrough
	case w.Withdrawn, w.Lost >= RedirectAfter:
		return TurnLeave
	}
	return TurnDirect
}
