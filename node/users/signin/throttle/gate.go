package throttle

import "context"

// Gate limits how many callers work at once, and how many wait.
type Gate struct{ admitted, working chan struct{} }

// NewGate returns a gate with the given limits.
func NewGate(working, waiting int) *Gate {
	return &Gate{admitted: make(chan struct{}, working+waiting), working: make(chan struct{}, working)}
}

// Do calls work when it is the caller's turn. It returns false without calling it if too many callers wait,
// or if the context ends first.
func (g *Gate) Do(ctx context.Context, work func()) (done bool) {
	select {
	case g.admitted <- struct{}{}:
		defer func() { <-g.admitted }()
	default:
		return false
	}
	select {
	case g.working <- struct{}{}:
		defer func() { <-g.working }()
	case <-ctx.Done():
		return false
	}
	work()
	return true
}
