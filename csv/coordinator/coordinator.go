package coordinator

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quorate/csv"
	"quorate/csv/volume"
	"quorate/disk"
)

// ErrStopped means that this coordinator no longer serves the volume.
var ErrStopped = errors.New("the coordinator has stopped")

// Options are the options of a coordinator.
type Options struct {
	// Device is the volume's LUN, behind the node's gate: after a write without an answer, it
	// writes nothing until that write has ended.
	Device disk.Device
	// Epoch is the epoch of the ownership by which the node coordinates.
	Epoch uint64
	// Evicted are fenced nodes, for which the coordinator does not wait.
	Evicted []csv.NodeID
	// Settle returns nil when no write to Device that was given up, or has no answer, can still take effect.
	Settle func(context.Context) error
	// Supplant ends another node's path to the LUN, with everything that it sent: after nil,
	// nothing that the node has sent can take effect. session is the Options.Session of the node's
	// client. An error means that this is not possible.
	Supplant func(ctx context.Context, session []byte) error
	// Now is the clock for files' times.
	Now func() time.Time
	Log *zap.Logger
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	var errs []error
	if o.Device == nil {
		errs = append(errs, errors.New("Device: is required"))
	}
	if o.Epoch == 0 {
		errs = append(errs, errors.New("Epoch: must not be zero"))
	}
	if o.Settle == nil || o.Supplant == nil {
		errs = append(errs, errors.New("both Settle and Supplant are required"))
	}
	if o.Now == nil {
		errs = append(errs, errors.New("Now: is required"))
	}
	if o.Log == nil {
		errs = append(errs, errors.New("Log: is required"))
	}
	return errors.Join(errs...)
}

// Coordinator serves one volume.
type Coordinator struct {
	o      Options
	log    *zap.Logger
	ctx    context.Context    // of all I/O
	cancel context.CancelFunc // ends I/O
	work   sync.WaitGroup
	kick   chan struct{} // tells the committer that changes wait
	quit   chan struct{} // closed when stopping becomes true
	last   atomic.Pointer[Status]

	mu   sync.Mutex
	cond *sync.Cond // signalled whenever something below changed
	// All below is guarded by mu.
	v           *volume.Volume
	leases      *csv.Leases
	locks       *csv.Locks
	opens       map[uint64]map[csv.NodeID]bool
	orphans     map[uint64]bool
	provisional map[uint64]volume.Provisional // by inode
	sessions    map[csv.NodeID]*session
	awaited     map[csv.NodeID]uint64 // nodes of the grace period, with their incarnation
	// seq counts executed changes; durable is the last one in the journal.
	seq, durable uint64
	looked       uint64 // durable at the last call of Owing
	writing      bool   // a record of the journal is being written
	stopping     bool
	fault        error
}

// New opens the volume, replays its journal and starts to serve. It may be called only when no
// earlier coordinator can write any more.
func New(ctx context.Context, o Options) (*Coordinator, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("coordinator: %w", err)
	}
	v, err := volume.Open(ctx, o.Device, o.Epoch)
	if err != nil {
		return nil, err
	}
	c := &Coordinator{
		o: o, log: o.Log.With(zap.String("volume", v.Label().Name), zap.Uint64("epoch", o.Epoch)), v: v,
		leases: csv.NewLeases(), locks: csv.NewLocks(), kick: make(chan struct{}, 1), quit: make(chan struct{}),
		opens: map[uint64]map[csv.NodeID]bool{}, orphans: map[uint64]bool{}, provisional: v.Provisionals(),
		sessions: map[csv.NodeID]*session{}, awaited: map[csv.NodeID]uint64{},
	}
	c.cond = sync.NewCond(&c.mu)
	for _, s := range v.Sessions() {
		if slices.Contains(o.Evicted, csv.NodeID(s.Node)) {
			v.DropSession(s)
			continue
		}
		c.awaited[csv.NodeID(s.Node)] = s.Incarnation
	}
	for _, ino := range v.Orphans(maxOrphans) {
		c.orphans[ino] = true
	}
	run, cancel := context.WithCancel(context.Background())
	c.ctx, c.cancel = run, cancel
	c.work.Go(func() { c.commit(run) })
	c.work.Go(c.reap)
	c.Status() // first, for calls while the volume is busy
	c.log.Info("coordinating", zap.Int("awaited", len(c.awaited)))
	return c, nil
}

// maxOrphans limits for how many removed files a coordinator searches when it starts; the next one
// finds the others.
const maxOrphans = 100000

// Status is the state of a coordinator.
type Status struct {
	Epoch uint64
	// Usage is in bytes.
	Usage volume.Usage
	// Awaited are the nodes for which everything waits after a takeover.
	Awaited []csv.NodeID
	// Sessions are the nodes that use the volume.
	Sessions []csv.NodeID
	// Holders are both: all nodes that may hold something here, each with the node's epoch when it
	// connected, or 0 if unknown.
	Holders map[csv.NodeID]uint64
	// Fault is why the coordinator has stopped by itself, or nil.
	Fault error
}

// Status returns the present state of the coordinator, or the state before the I/O that is in
// progress: it never waits for the LUN.
func (c *Coordinator) Status() Status {
	if !c.mu.TryLock() {
		if s := c.last.Load(); s != nil {
			return *s
		}
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	s := Status{Epoch: c.o.Epoch, Usage: c.v.Usage(), Fault: c.fault, Holders: map[csv.NodeID]uint64{}}
	for n := range c.awaited {
		s.Awaited = append(s.Awaited, n)
		s.Holders[n] = 0
	}
	for n, one := range c.sessions {
		if !one.gone {
			s.Sessions = append(s.Sessions, n)
			s.Holders[n] = one.epoch
		}
	}
	slices.Sort(s.Awaited)
	slices.Sort(s.Sessions)
	c.last.Store(&s)
	return s
}

// Fault returns why the coordinator has stopped by itself, or nil.
func (c *Coordinator) Fault() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.fault
}

// Stopped is closed when the coordinator stops serving, either by itself (Status then has the
// fault) or on request.
func (c *Coordinator) Stopped() <-chan struct{} { return c.quit }

// Label returns the volume's label.
func (c *Coordinator) Label() volume.Label {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.v.Label()
}

// Evict removes a fenced node. When it returns, nothing of that node can reach the LUN any more,
// and operations on its behalf have ended. It may be called repeatedly.
func (c *Coordinator) Evict(n csv.NodeID) { c.EvictUntil(n, math.MaxUint64) }

// EvictUntil is Evict, unless the node has connected with a later epoch than the one at which it was fenced.
func (c *Coordinator) EvictUntil(n csv.NodeID, epoch uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.sessions[n]; c.stopping || s != nil && s.epoch > epoch {
		return
	}
	if _, awaited := c.awaited[n]; awaited || c.sessions[n] != nil {
		c.log.Info("node evicted", zap.Uint64("node", uint64(n)))
	}
	if s := c.sessions[n]; s != nil {
		c.endLocked(s)
	}
	c.forgetLocked(n)
}

// endLocked ends a session when there are no more operations on its behalf.
func (c *Coordinator) endLocked(s *session) {
	s.gone = true
	s.hangUp()
	for s.onDevice > 0 {
		c.cond.Wait()
	}
	if c.sessions[s.node] == s {
		delete(c.sessions, s.node)
	}
}

// forgetLocked removes everything that a node holds, and its entry in the list of sessions.
func (c *Coordinator) forgetLocked(n csv.NodeID) {
	delete(c.awaited, n)
	c.leases.Drop(n)
	c.locks.Drop(n)
	for ino, who := range c.opens {
		delete(who, n)
		if len(who) == 0 {
			delete(c.opens, ino)
		}
	}
	for _, s := range c.v.Sessions() {
		if csv.NodeID(s.Node) == n {
			c.v.DropSession(s)
		}
	}
	c.changedLocked()
}

// Check checks the volume's metadata, and with repair corrects what it can. All operations that
// need the coordinator wait meanwhile, for about a second for each gigabyte of metadata; reading
// and overwriting continue.
func (c *Coordinator) Check(ctx context.Context, repair bool) (volume.Checked, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.writing && !c.stopping {
		c.cond.Wait()
	}
	if c.stopping {
		return volume.Checked{}, ErrStopped
	}
	found, err := c.v.Check(ctx, repair)
	if repair && err == nil {
		err = c.v.Sync(ctx)
	}
	switch {
	case err == nil && repair:
		c.settleLocked(c.seq)
	case repair: // a checkpoint that was begun cannot be continued
		c.failLocked(err)
	}
	c.log.Info("checked", zap.Bool("repair", repair), zap.Int("findings", len(found.Findings)), zap.Error(err))
	return found, err
}

// Relinquish makes everything durable, closes all connections, and returns when this coordinator
// can no longer write. Clients wait for the next one.
func (c *Coordinator) Relinquish(ctx context.Context) error {
	c.mu.Lock()
	first := !c.stopping
	c.stopLocked()
	c.mu.Unlock()
	defer c.cancel()
	stop := context.AfterFunc(ctx, c.cancel)
	defer stop()
	c.work.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !first || c.fault != nil {
		return c.fault
	}
	if err := c.v.Close(ctx); err != nil {
		c.fault = err
		return fmt.Errorf("relinquish volume %q: %w", c.v.Label().Name, err)
	}
	c.log.Info("relinquished")
	return nil
}

// Abandon stops without another write, because the node was fenced.
func (c *Coordinator) Abandon() {
	c.cancel() // also ends I/O that holds the lock
	c.mu.Lock()
	if c.fault == nil {
		c.fault = ErrStopped
	}
	c.stopLocked()
	c.mu.Unlock()
	c.work.Wait()
}

func (c *Coordinator) stopLocked() {
	if !c.stopping {
		c.stopping = true
		close(c.quit)
	}
	for _, s := range c.sessions {
		s.hangUp()
	}
	c.cond.Broadcast()
}

func (c *Coordinator) now() int64 { return c.o.Now().UnixNano() }
