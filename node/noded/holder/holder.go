package holder

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
)

// Options are the options of a holder.
type Options struct {
	// RunDir is noded's run directory.
	RunDir string
	// Clock is noded's clock: the time since a fixed instant, including time in suspend.
	Clock func() time.Duration
	// Lapse, if not nil, stops the services when the lease from the leader has expired.
	Lapse func()
	// Freeze holds the node's VMs, and Kill kills them. Each returns their number.
	Freeze, Kill func() int
	// Revoked, if not nil, reports whether the node was fenced. The locks of its VMs must then go.
	Revoked func(context.Context) bool
	Log     *zap.Logger
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	if o.RunDir == "" || o.Clock == nil || o.Kill == nil || o.Freeze == nil || o.Log == nil {
		return errors.New("RunDir, Clock, Freeze, Kill and Log are required")
	}
	return nil
}

// lapseLimit is how long the holder waits after a lease has expired while noded is connected. The time starts when the holder notices
// the expiry, so a holder that was hung itself first reads its pending messages.
const lapseLimit = 25 * time.Millisecond

// holdInterval is how often the holder enforces a hold again, and looks for a fence.
const holdInterval = time.Second

// idleLimit is how long an empty holder waits for a noded.
const idleLimit = 10 * time.Second

// holder is a running holder.
type holder struct {
	o   Options
	log *zap.Logger

	mu sync.Mutex
	// mu guards everything below.
	mounts map[string]Mount
	lease  Lease
	noded  int           // number of noded connections
	done   bool          // the lease was given back
	idle   time.Duration // time since which no noded is connected
	// lapse follows the lease from the leader, and hold the last of all leases.
	lapse, hold expiry
	froze       bool // the VMs were frozen since noded last reported the lease
	over        bool
	wake        chan struct{}
}

// Run stores the mounts that it is given. It returns when ctx ends, or when noded is absent and there is nothing left to keep.
func Run(ctx context.Context, o Options) error {
	if err := o.Validate(); err != nil {
		return fmt.Errorf("holder: %w", err)
	}
	h := &holder{o: o, log: o.Log, mounts: map[string]Mount{}, idle: o.Clock(), wake: make(chan struct{}, 1)}
	l, err := listen(o.RunDir)
	if err != nil {
		return fmt.Errorf("holder: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var work sync.WaitGroup
	work.Go(func() {
		for {
			c, err := l.AcceptUnix()
			if err != nil {
				return
			}
			work.Go(func() { h.serve(ctx, c) })
		}
	})
	h.watch(ctx)
	cancel()
	err = l.Close()
	work.Wait()
	h.close()
	return err
}

// listen replaces the socket of a dead holder. It fails if a holder is running.
func listen(dir string) (*net.UnixListener, error) {
	addr := &net.UnixAddr{Name: socketPath(dir), Net: "unixpacket"}
	if c, err := net.DialUnix("unixpacket", nil, addr); err == nil {
		_ = c.Close()
		return nil, fmt.Errorf("%s: another holder is running", addr.Name)
	}
	if err := os.Remove(addr.Name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	l, err := net.ListenUnix("unixpacket", addr)
	if err != nil {
		return nil, err
	}
	return l, os.Chmod(addr.Name, 0o600)
}

// watch returns when the holder should exit.
func (h *holder) watch(ctx context.Context) {
	for {
		left, holds, exit := h.enforce()
		if holds && h.isFenced(ctx) {
			h.log.Error("the node was fenced: killing the VMs", zap.Int("machines", h.o.Kill()))
			exit = h.giveUp()
		}
		if exit {
			return
		}
		var after <-chan time.Time
		if left > 0 {
			after = time.After(left)
		}
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		case <-after:
		}
	}
}

// expiry is the holder's reaction to the end of a lease.
type expiry struct {
	noticed time.Duration // when the holder first saw that the lease has expired, or 0
	acted   time.Duration // when it last acted on that, or 0
}

// left returns how long to wait before acting on a lease that ends at until.
func (e *expiry) left(now, until, delay time.Duration) time.Duration {
	if now < until {
		*e = expiry{}
		return until - now
	}
	if e.noticed == 0 {
		e.noticed = now
	}
	if e.acted != 0 {
		return e.acted + holdInterval - now
	}
	return e.noticed + delay - now
}

// enforce does what noded does when a lease has expired, in case that noded is absent or hangs. It returns how long to wait, which is 0
// until something changes. holds is true if it has just frozen VMs. It holds the lock throughout, so noded learns of each freeze.
func (h *holder) enforce() (left time.Duration, holds, exit bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.o.Clock()
	if h.lease.Until == 0 {
		if h.noded > 0 {
			return 0, false, false
		}
		if len(h.mounts) > 0 { // without the lease, the next noded cannot continue
			h.o.Kill()
		}
		left = h.idle + idleLimit - now
		h.over = left <= 0 || h.done || len(h.mounts) > 0 // a noded that has given the lease back does not return
		return left, false, h.over
	}
	var delay time.Duration
	if h.noded > 0 {
		delay = lapseLimit
	}
	untilHold := h.hold.left(now, max(h.lease.Until, h.lease.Run), delay)
	if untilHold <= 0 {
		machines := h.o.Freeze()
		if h.hold.acted == 0 && machines > 0 {
			h.log.Warn("the leases have expired: holding the VMs", zap.Int("machines", machines), zap.Bool("noded connected", h.noded > 0))
		}
		h.hold.acted, h.froze, untilHold = now, true, holdInterval
		holds, h.over = machines > 0, machines == 0 && h.noded == 0
	}
	untilLapse := h.lapse.left(now, h.lease.Until, delay)
	if untilLapse <= 0 {
		if h.lapse.acted == 0 && h.o.Lapse != nil {
			h.o.Lapse()
		}
		h.lapse.acted, untilLapse = now, holdInterval
	}
	return min(untilHold, untilLapse), holds, h.over
}

func (h *holder) isFenced(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, holdInterval/4)
	defer cancel()
	return h.o.Revoked != nil && h.o.Revoked(ctx)
}

// giveUp reports whether the holder should close the mounts after a fence, which a connected noded does itself.
func (h *holder) giveUp() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.over = h.noded == 0
	return h.over
}

// close closes the mounts.
func (h *holder) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name, m := range h.mounts {
		_ = m.Dev.Close()
		delete(h.mounts, name)
	}
}

func (h *holder) changedLocked() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// serve handles the requests of one noded.
func (h *holder) serve(ctx context.Context, c *net.UnixConn) {
	defer func() { _ = c.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	h.mu.Lock()
	if h.over {
		h.mu.Unlock()
		return
	}
	h.noded++
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.noded--
		h.idle = h.o.Clock()
		h.changedLocked()
		if h.noded == 0 {
			h.log.Info("noded is not connected", zap.Int("mounts", len(h.mounts)), zap.Duration("lease", h.lease.Until-h.idle))
		}
	}()
	for {
		m, f, err := receive(c)
		if err != nil {
			return
		}
		answer, out := h.handle(m, f)
		if err := send(c, answer, out); err != nil {
			return
		}
	}
}

// handle executes a request and returns the response.
func (h *holder) handle(m message, f *os.File) (message, *os.File) {
	h.mu.Lock()
	defer h.mu.Unlock()
	old, have := h.mounts[m.Name]
	switch {
	case m.Op == opPut && (f != nil || have):
		if f == nil {
			f = old.Dev
		} else if have {
			_ = old.Dev.Close()
		}
		h.mounts[m.Name] = Mount{Name: m.Name, Dev: f, Init: m.Init, Meta: m.Meta}
		return message{}, nil
	case f != nil:
		_ = f.Close()
	case m.Op == opDrop:
		if have {
			_ = old.Dev.Close()
			delete(h.mounts, m.Name)
		}
		return message{}, nil
	case m.Op == opList:
		a := message{Until: h.lease.Until, Run: h.lease.Run}
		for name := range h.mounts {
			a.Names = append(a.Names, name)
		}
		slices.Sort(a.Names)
		return a, nil
	case m.Op == opGet && have:
		return message{Name: m.Name, Init: old.Init, Meta: old.Meta}, old.Dev
	case m.Op == opLease:
		h.lease, h.done = Lease{m.Until, m.Run}, m.Until == 0
		// A renewal proves that noded is alive, even if it has expired by the next check.
		if now := h.o.Clock(); now < m.Until {
			h.lapse, h.hold = expiry{}, expiry{}
		} else if now < m.Run {
			h.hold = expiry{}
		}
		a := message{Froze: h.froze}
		h.froze = false
		h.changedLocked()
		return a, nil
	}
	return message{Error: fmt.Sprintf("the message %q for %q is unknown or cannot be executed", m.Op, m.Name)}, nil
}
