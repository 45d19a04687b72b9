package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/host/disk"
)

// Options are the options of a client.
type Options struct {
	// Volume is the volume's name.
	Volume string
	Node   csv.NodeID
	// NodeEpoch is the node's epoch in the cluster, or 0 if unknown.
	NodeEpoch uint64
	// Incarnation is a non-zero random number that identifies the client.
	Incarnation uint64
	// Device is the volume's LUN, behind the node's gate.
	Device disk.Device
	// Path tracks whether the node reaches the LUN. The code that sees the results of Device's commands
	// updates it.
	Path *Path
	// Gate is nil if the coordinator can end the node's session, so that no key has to be removed.
	Gate Gate
	// Session is what a coordinator needs to take over this node's session to the LUN if its path
	// is lost: see coordinator.Options.Supplant.
	Session []byte
	// Dial connects to a coordinator, authenticated as this node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Now is the clock for file timestamps.
	Now func() time.Time
	Log *zap.Logger

	// Resumed is the state of a previous process of the same incarnation, whose I/O has ended. It is nil if
	// there was none.
	Resumed *Resumed
	// Keep, if not nil, persists the state that must survive the process, before an operation is
	// acknowledged.
	Keep Keep
}

// Resumed is the state from which a client takes over from a killed one.
type Resumed struct {
	// Turn counts the processes of the incarnation; the first is 0.
	Turn uint32
	// Opens holds the open count of each inode.
	Opens map[uint64]int
	Locks []csv.Lock
	// Written holds the writes that the coordinator may not have recorded, oldest first.
	Written []csv.Written
}

// Keep persists a client's locks, and its writes that the coordinator has not recorded yet.
type Keep interface {
	Locked(l csv.Lock)
	Unlocked(ino, owner uint64)
	// Written stores a part of a batch; batches of one inode have ascending numbers.
	Written(batch uint64, w csv.Written)
	// Recorded reports that the coordinator has recorded an inode's batches up to this one.
	Recorded(ino, batch uint64)
}

// noKeep is the default if there is no Keep.
type noKeep struct{}

func (noKeep) Locked(csv.Lock)         {}
func (noKeep) Unlocked(uint64, uint64) {}

func (noKeep) Written(uint64, csv.Written) {}
func (noKeep) Recorded(uint64, uint64)     {}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	var errs []error
	check := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New(what))
		}
	}
	check(o.Volume != "", "Volume: is required")
	check(o.Node != 0, "Node: must not be zero")
	check(o.Incarnation != 0, "Incarnation: must not be zero")
	check(o.Device != nil, "Device: is required")
	check(o.Path != nil, "Path: is required")
	check(o.Dial != nil, "Dial: is required")
	check(o.Now != nil, "Now: is required")
	check(o.Log != nil, "Log: is required")
	return errors.Join(errs...)
}

// maxInodes limits how many inodes a client caches.
const maxInodes = 8192

// Client is one node's access to one volume. A client returned by From acts for one kernel request.
type Client struct {
	*state
	origin uint64
}

// From returns a client whose changes carry the ID of a FUSE request. If the kernel resends the request, also
// to a restarted noded, the change is not executed twice.
func (c *Client) From(origin uint64) *Client { return &Client{c.state, origin} }

// state is shared by all copies of the client.
type state struct {
	o         Options
	log       *zap.Logger
	ctx       context.Context // ends with Abort or Close
	cancel    context.CancelFunc
	work      sync.WaitGroup
	blockSize int64 // of the device
	parts     parts

	mu sync.Mutex
	// All below is guarded by mu.
	inodes map[uint64]*inode
	opens  map[uint64]int
	locks  *csv.Locks // the file locks of this node
	link   link
	paused csv.Reason // why I/O is paused, if it is
	access access
	tick   uint64 // counts uses of inodes
	// batches numbers the batches of writes that are reported together.
	batches uint64
}

// New starts a client. Operations wait until SetCoordinator.
func New(o Options) (*Client, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("client of a volume: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &Client{state: &state{
		o: o, log: o.Log.With(zap.String("volume", o.Volume)), ctx: ctx, cancel: cancel,
		blockSize: int64(o.Device.Info().BlockSize), parts: make(parts, window),
		inodes: map[uint64]*inode{}, opens: map[uint64]int{}, locks: csv.NewLocks(),
		link: link{calls: map[uint64]*call{}, nextID: 1, changed: make(chan struct{}), outgoing: make(chan struct{}, 1)},
	}}
	c.resume()
	c.work.Go(c.connect)
	return c, nil
}

// requestsOfATurn is the range of request and batch IDs of one process. The next process uses higher IDs.
const requestsOfATurn = 1 << 40

// resume restores the state of a previous process.
func (c *Client) resume() {
	if c.o.Gate == nil {
		c.o.Gate = noGate{}
	}
	if c.o.Keep == nil {
		c.o.Keep = noKeep{}
	}
	r := c.o.Resumed
	if r == nil {
		return
	}
	c.link.nextID = uint64(r.Turn)*requestsOfATurn + 1
	c.link.first = c.link.nextID
	c.batches = uint64(r.Turn) * requestsOfATurn
	maps.Copy(c.opens, r.Opens)
	for _, l := range r.Locks {
		l.Owner.Node = c.o.Node
		c.locks.Set(l)
	}
	c.resumeWrites(r.Written)
}

// SetCoordinator sets the address and the epoch of the volume's coordinator. It ignores an older epoch.
func (c *Client) SetCoordinator(addr string, epoch uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if epoch < c.link.epoch || (epoch == c.link.epoch && addr == c.link.addr) {
		return
	}
	c.link.addr, c.link.epoch = addr, epoch
	if c.link.conn != nil {
		_ = c.link.conn.Close()
	}
	close(c.link.changed)
	c.link.changed = make(chan struct{})
}

// Status returns how the node accesses the volume.
func (c *Client) Status() csv.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := csv.Status{Access: csv.Direct, Epoch: c.link.epoch}
	switch {
	case c.ctx.Err() != nil || c.link.evicted:
		s.Access, s.Reason = csv.Fenced, csv.ReasonLeaseLost
	case c.paused != csv.ReasonNone:
		s.Access, s.Reason = csv.Paused, c.paused
	case !c.link.up:
		s.Access, s.Reason = csv.Paused, csv.ReasonNoCoordinator
	case c.access.redirected:
		s.Access, s.Reason = csv.Redirected, csv.ReasonPathLost
	}
	return s
}

// Abort makes all pending and future operations fail with EIO. It is called when the node has lost its lease,
// after the VMs were killed.
func (c *Client) Abort() {
	c.cancel()
	c.mu.Lock()
	for _, in := range c.inodes {
		in.cond.Broadcast()
	}
	if c.link.conn != nil {
		_ = c.link.conn.Close()
	}
	c.mu.Unlock()
	c.work.Wait()
}

// Close waits until the coordinator has recorded all writes, disconnects cleanly, and aborts. No operation
// may be in progress.
func (c *Client) Close(ctx context.Context) error {
	if err := c.flushAllWithin(ctx); err != nil {
		c.Abort()
		return err
	}
	c.mu.Lock()
	conn, ended := c.link.conn, c.link.ended
	up := c.link.up
	if up {
		c.enqueue(&csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Goodbye{Goodbye: &csvpb.Goodbye{}}})
		c.link.closing = true
	}
	c.mu.Unlock()
	defer c.Abort()
	if !up {
		return nil
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		_ = conn.Close()
		return fmt.Errorf("disconnect from the coordinator of volume %q: %w", c.o.Volume, ctx.Err())
	}
}

var errAborted = fmt.Errorf("this node has lost its lease: %w", syscall.EIO)

// refused is an error that the coordinator returned for a request.
type refused struct {
	errno syscall.Errno
	text  string
}

func (r *refused) Error() string { return r.text }
func (r *refused) Unwrap() error { return r.errno }
