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
	// Kill kills the node's VMs and returns their number.
	Kill func() int
	// Lapse, if not nil, is called before Kill when the lease has expired although a noded is connected. It
	// stops the workloads that do not use noded's disks and would keep running while noded hangs.
	Lapse func()
	Log   *zap.Logger
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	if o.RunDir == "" || o.Clock == nil || o.Kill == nil || o.Log == nil {
		return errors.New("RunDir, Clock, Kill and Log are required")
	}
	return nil
}

// hangLimit is how long a connected noded may be silent after the lease has expired before it is considered
// hung. The time starts when the holder notices the expiry, so a holder that was hung itself first reads its
// pending messages.
const hangLimit = 250 * time.Millisecond

// lapseLimit is the corresponding delay before Lapse is called.
const lapseLimit = 25 * time.Millisecond

// idleLimit is how long an empty holder waits for a noded.
const idleLimit = 10 * time.Second

// holder is a running holder.
type holder struct {
	o   Options
	log *zap.Logger

	mu sync.Mutex
	// mu guards everything below.
	mounts map[string]Mount
	until  time.Duration // end of the lease
	noded  int           // number of noded connections
	done   bool          // the lease was given back
	idle   time.Duration // time since which no noded is connected
	silent time.Duration // time since which the lease has been expired with a noded connected; otherwise 0
	lapsed bool          // Lapse has been called for this expiry
	over   bool
	wake   chan struct{}
}

// Run stores the mounts that it is given. It returns when ctx ends, when the lease has expired and noded is
// absent or hung, or when there is nothing left to keep.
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
		left, act := h.due()
		if act {
			h.expire()
			return
		}
		var after <-chan time.Time
		if left > 0 {
			after = time.After(left)
		} else if left < 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		case <-after:
		}
	}
}

// due returns how long to wait: 0 means until something changes, and a negative value means exit now. act
// reports whether to kill the VMs. After that, or with nothing to keep, the holder accepts no more clients.
func (h *holder) due() (left time.Duration, act bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.o.Clock()
	switch {
	case h.noded > 0:
		return h.hangsLocked(now)
	case len(h.mounts) > 0 || h.until > 0: // services need no mount
		left = h.until - now
		h.over = left <= 0
		return left, h.over
	}
	// A noded that has given the lease back does not return.
	if left = h.idle + idleLimit - now; left <= 0 || h.done {
		h.over, left = true, -1
	}
	return left, false
}

// hangsLocked implements due while a noded is connected. When the lease expires, noded itself kills the VMs
// and reports that, unless it hangs.
func (h *holder) hangsLocked(now time.Duration) (left time.Duration, act bool) {
	switch {
	case h.until == 0:
		h.silent = 0
		return 0, false
	case now < h.until:
		h.silent = 0
		return h.until - now, false
	case h.silent == 0:
		h.silent, h.lapsed = now, false
	}
	if left = h.silent + lapseLimit - now; left > 0 {
		return left, false
	}
	if !h.lapsed && h.o.Lapse != nil {
		h.lapsed = true
		h.o.Lapse()
	}
	left = h.silent + hangLimit - now
	h.over = left <= 0
	return left, h.over
}

// expire handles an expired lease as noded would have done.
func (h *holder) expire() {
	n := h.o.Kill()
	h.log.Error("the lease has expired and noded is not running or hangs: killing the VMs", zap.Int("machines", n))
	h.close()
	h.o.Kill() // catches a VM that was being started meanwhile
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
			h.log.Info("noded is not connected", zap.Int("mounts", len(h.mounts)), zap.Duration("lease", h.until-h.idle))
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
		a := message{Until: h.until}
		for name := range h.mounts {
			a.Names = append(a.Names, name)
		}
		slices.Sort(a.Names)
		return a, nil
	case m.Op == opGet && have:
		return message{Name: m.Name, Init: old.Init, Meta: old.Meta}, old.Dev
	case m.Op == opLease:
		h.until, h.done = m.Until, m.Until == 0
		if h.o.Clock() < h.until {
			h.silent = 0 // a renewal proves that noded is alive, even if it has expired by the next check
		}
		h.changedLocked()
		return message{}, nil
	}
	return message{Error: fmt.Sprintf("the message %q for %q is unknown or cannot be executed", m.Op, m.Name)}, nil
}
