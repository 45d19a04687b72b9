package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"quorate/csv"
)

// Path records whether a node reaches a volume's LUN, and for how long it has not. The code that sees the
// results of commands reports them here. Commands in progress are cancelled csv.RedirectAfter after the path
// is lost. Use NewPath to create a Path.
type Path struct {
	lost atomic.Bool

	mu sync.Mutex
	// All below is guarded by mu.
	since    time.Time       // when the path was last lost
	ioCtx    context.Context // context of I/O over the path
	cancelIO context.CancelFunc
	timer    *time.Timer // cancels ioCtx; nil while there is a path
}

// NewPath returns a Path that is available.
func NewPath() *Path {
	p := &Path{}
	p.ioCtx, p.cancelIO = context.WithCancel(context.Background())
	return p
}

// Found records that a command got a response.
func (p *Path) Found() {
	if !p.lost.Load() {
		return // the usual case
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.lost.Load() {
		return
	}
	p.lost.Store(false)
	if !p.timer.Stop() {
		p.ioCtx, p.cancelIO = context.WithCancel(context.Background())
	}
	p.timer = nil
}

// Lose records that a command failed because there was no path.
func (p *Path) Lose() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lost.Load() {
		return
	}
	p.since = time.Now()
	p.lost.Store(true)
	p.timer = time.AfterFunc(csv.RedirectAfter, p.cancelIO)
}

// Lost reports whether the latest command found no path.
func (p *Path) Lost() bool { return p.lost.Load() }

// LostFor returns for how long the path has been lost; 0 while it is available.
func (p *Path) LostFor() time.Duration {
	if !p.lost.Load() {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(time.Since(p.since), 1)
}

// ioContext returns the context for I/O over the path. It is replaced after a loss has cancelled it.
func (p *Path) ioContext() context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ioCtx
}
