package client

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/csv"
	"quorate/csv/csvpb"
)

const (
	// returnPause is the delay after a node has failed to return to direct access. returnLimit is the timeout
	// for its gate to open.
	returnPause = time.Second
	returnLimit = 3 * time.Second
)

// Gate controls access to the LUN if another node cannot take over this node's session. The coordinator then
// removes this node's key instead.
type Gate interface {
	// Withdraw shuts the gate before the key is removed, until Return. It fails if this node coordinates the
	// volume itself.
	Withdraw() error
	Withdrawn() bool
	// Lingers reports whether commands that this node has abandoned may still reach the LUN. The node cannot
	// return to direct access before they have ended.
	Lingers() bool
	// Return registers the key again, after a coordinator has restored this node's access.
	Return(context.Context) error
}

// noGate is the default if Options has no Gate.
type noGate struct{}

func (noGate) Withdraw() error              { return nil }
func (noGate) Withdrawn() bool              { return false }
func (noGate) Lingers() bool                { return false }
func (noGate) Return(context.Context) error { return nil }

// access is how this node accesses the LUN.
type access struct {
	// redirectMu is held shared for I/O through the coordinator, and exclusively for the return to direct
	// access. It is taken before the client's mu.
	redirectMu sync.RWMutex
	// All below is guarded by the client's mu.

	// redirected is true if the coordinator has ended this node's commands in progress, and executes its I/O.
	redirected bool
	since      time.Time     // when the current redirection began
	before     time.Duration // total duration of earlier redirections
	refused    time.Time     // when a return to direct access last failed
	// direct is the context for I/O over the node's own path. It ends with pathCtx, the path's context,
	// whether the I/O is waiting for a response, a session or other I/O.
	pathCtx, direct context.Context
}

// accessState describes this node's access to the LUN.
func (c *Client) accessState() csv.Way {
	w := csv.Way{Lost: c.o.Path.LostFor(), Withdrawn: c.o.Gate.Withdrawn()}
	w.Lingers = w.Withdrawn && c.o.Gate.Lingers()
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Redirected = c.access.redirected
	w.Refused = w.Redirected && time.Since(c.access.refused) < returnPause
	return w
}

// directContext returns the context for I/O over the node's own path.
func (c *Client) directContext() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if over := c.o.Path.ioContext(); over != c.access.pathCtx {
		direct, end := context.WithCancel(c.ctx)
		context.AfterFunc(over, end)
		c.access.pathCtx, c.access.direct = over, direct
	}
	return c.access.direct
}

// doRedirected executes an I/O through the coordinator. It returns false if this node has returned to direct
// access meanwhile.
func (c *Client) doRedirected(op operation, uncertain *bool) (bool, error) {
	c.access.redirectMu.RLock()
	defer c.access.redirectMu.RUnlock()
	turn := c.accessState().Turn(*uncertain)
	if turn == csv.TurnDirect {
		return false, nil
	}
	if turn == csv.TurnLeave || *uncertain {
		if err := c.beginRedirection(); err != nil {
			return true, err
		}
		*uncertain = false
	}
	return true, op.redirect()
}

// beginRedirection makes the coordinator end this node's commands in progress, and execute its I/O from then
// on.
func (c *Client) beginRedirection() error {
	c.mu.Lock()
	readmits := c.link.readmits
	c.mu.Unlock()
	if _, none := c.o.Gate.(noGate); !none && !readmits && !c.o.Gate.Withdrawn() {
		return errors.New("the coordinator's node must be upgraded before it can execute this node's I/O")
	}
	if err := c.o.Gate.Withdraw(); err != nil {
		return err
	}
	if _, err := c.do(&csvpb.Request{Op: &csvpb.Request_Redirect{Redirect: &csvpb.Redirect{Session: c.o.Session}}}, nil, nil); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.access.redirected {
		c.access.redirected, c.access.since = true, time.Now()
	}
	return nil
}

// Redirected returns the total time for which this node's I/O has gone through a coordinator.
func (c *Client) Redirected() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.access.redirected {
		return c.access.before
	}
	return c.access.before + time.Since(c.access.since)
}

// returnToDirect returns this node to direct I/O, if the coordinator agrees. If the gate then fails to open,
// the key may already be registered again, so the coordinator must end all commands once more before the next
// redirected I/O.
func (c *Client) returnToDirect() {
	c.access.redirectMu.Lock()
	defer c.access.redirectMu.Unlock()
	if c.accessState().Turn(false) != csv.TurnReturn {
		return // another I/O has already returned to direct access
	}
	_, err := c.do(&csvpb.Request{Op: &csvpb.Request_Readmit{Readmit: &csvpb.Readmit{}}}, nil, nil)
	if errors.Is(err, syscall.ENOSYS) && !c.o.Gate.Withdrawn() {
		err = nil // an older coordinator does not know the request, and needs none
	}
	admitted := err == nil
	if admitted {
		ctx, cancel := context.WithTimeout(c.directContext(), returnLimit)
		defer cancel()
		err = c.o.Gate.Return(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if admitted {
		c.access.redirected = false
		c.access.before += time.Since(c.access.since)
	}
	if err != nil {
		c.access.refused = time.Now()
		c.log.Info("I/O stays redirected", zap.Error(err))
		return
	}
	c.log.Info("I/O is direct again")
}
