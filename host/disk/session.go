package disk

import "context"

// Sessioned is a LUN that is reached through sessions that can be lost and re-established.
type Sessioned interface {
	// Session returns the ID of the current or most recent session. IDs are never zero and never reused for a
	// LUN.
	Session() uint64
}

type sessionKey struct{}

// OnSession binds the commands issued with the returned context to one session. On any other session they are
// not executed, and return the AttentionError 29/00. The gate uses this so that a command that passed it
// before a session was lost is not executed on the next session. Session zero does not bind.
func OnSession(ctx context.Context, session uint64) context.Context {
	if session == 0 {
		return ctx
	}
	return context.WithValue(ctx, sessionKey{}, session)
}

// SessionOf returns the session that a command is bound to, or zero.
func SessionOf(ctx context.Context) uint64 {
	s, _ := ctx.Value(sessionKey{}).(uint64)
	return s
}

// Lingerer is a LUN behind a layer that may hold a command back, and send it long after the caller has
// abandoned it.
type Lingerer interface {
	// Lingers reports whether any abandoned modifying command is still outstanding.
	Lingers() bool
}
