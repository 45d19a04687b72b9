package client

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/csv"
	"quorate/csv/csvpb"
)

const (
	// dialTimeout limits one attempt to connect, including the welcome.
	dialTimeout = 3 * time.Second
	// dialPause is the time between attempts.
	dialPause = 10 * time.Millisecond
)

// link is the connection to the coordinator, with its send queue and pending requests.
type link struct {
	addr    string
	epoch   uint64
	changed chan struct{} // closed when addr or epoch change

	conn    net.Conn
	ended   chan struct{} // closed when conn has ended
	up      bool          // the coordinator has sent its welcome
	evicted bool
	// readmits is true if the coordinator can redirect this node by removing its key, and can restore direct
	// access.
	readmits bool
	closing  bool

	lost      time.Time // when the last connection ended; zero while the volume is served
	pauses    csv.Pauses
	measuring bool

	out      []*csvpb.ToCoordinator
	outgoing chan struct{}
	calls    map[uint64]*call
	nextID   uint64
	first    uint64 // the lowest request ID of this process; 0 for the first process
}

// call is one request in progress.
type call struct {
	id  uint64
	req *csvpb.Request
	// install is called with mu held, before any later frame is handled.
	install func(*csvpb.Response)
	done    chan struct{}
	resp    *csvpb.Response
	stopped bool // the caller has asked to cancel the request
}

// enqueue is called with mu held.
func (c *Client) enqueue(m *csvpb.ToCoordinator) {
	c.link.out = append(c.link.out, m)
	select {
	case c.link.outgoing <- struct{}{}:
	default:
	}
}

// do executes a request without a timeout. install may be nil. Closing stop, which may be nil, asks the
// coordinator to cancel a waiting request.
func (c *Client) do(req *csvpb.Request, install func(*csvpb.Response), stop <-chan struct{}) (*csvpb.Response, error) {
	c.mu.Lock()
	k := c.start(req, install)
	c.mu.Unlock()
	return c.finish(k, stop)
}

// start sends a request without waiting for the response. The caller holds mu.
func (c *Client) start(req *csvpb.Request, install func(*csvpb.Response)) *call {
	k := &call{id: c.link.nextID, req: req, install: install, done: make(chan struct{})}
	c.link.nextID++
	req.Id, req.Answered = k.id, c.oldest(k.id)
	c.link.calls[k.id] = k
	if c.link.up {
		c.enqueue(&csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Request{Request: req}})
	}
	return k
}

// oldest returns the lowest ID of a pending request, or id if that is lower.
func (c *Client) oldest(id uint64) uint64 {
	for k := range c.link.calls {
		id = min(id, k)
	}
	return id
}

func (c *Client) finish(k *call, stop <-chan struct{}) (*csvpb.Response, error) {
	for {
		select {
		case <-k.done:
			if e := k.resp.Errno; e != 0 {
				return nil, &refused{syscall.Errno(e), k.resp.Message}
			}
			return k.resp, nil
		case <-stop:
			stop = nil
			c.mu.Lock()
			k.stopped = true
			c.enqueue(cancelOf(k))
			c.mu.Unlock()
		case <-c.ctx.Done():
			return nil, errAborted
		}
	}
}

func cancelOf(k *call) *csvpb.ToCoordinator {
	return &csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Cancel{Cancel: &csvpb.Cancel{Id: k.id}}}
}

// connect maintains a connection to the coordinator until the client ends.
func (c *Client) connect() {
	for c.ctx.Err() == nil {
		c.mu.Lock()
		addr := c.link.addr
		changed := c.link.changed
		idle := c.link.evicted || c.link.closing
		c.mu.Unlock()
		if addr == "" || idle {
			select {
			case <-c.ctx.Done():
			case <-changed:
			}
			continue
		}
		err := c.runConnection(addr)
		if c.ctx.Err() != nil {
			return
		}
		c.log.Debug("no connection to the coordinator", zap.String("address", addr), zap.Error(err))
		select {
		case <-c.ctx.Done():
		case <-changed:
		case <-time.After(dialPause):
		}
	}
}

// runConnection connects, serves the connection, and returns when it has ended.
func (c *Client) runConnection(addr string) error {
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	conn, err := c.o.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	defer stop()
	ended := make(chan struct{})
	c.mu.Lock()
	c.link.conn = conn
	c.link.ended = ended
	c.link.out = nil
	hello := c.hello()
	if c.link.addr != addr {
		_ = conn.Close()
	}
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		c.link.up, c.link.conn = false, nil
		close(ended)
		c.mu.Unlock()
	}()
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	if err := csvpb.Write(conn, &csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Hello{Hello: hello}}); err != nil {
		return err
	}
	var f csvpb.ToClient
	if err := csvpb.Read(conn, &f); err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Time{})
	if err := c.welcome(f.GetWelcome()); err != nil {
		return err
	}
	sent := make(chan struct{})
	go func() { defer close(sent); c.write(conn, ended) }()
	err = c.read(conn)
	_ = conn.Close()
	c.mu.Lock()
	if c.link.lost.IsZero() {
		c.link.lost = time.Now()
	}
	c.link.up = false
	c.mu.Unlock()
	select { // wake the writer
	case c.link.outgoing <- struct{}{}:
	default:
	}
	<-sent
	return err
}

// hello lists this node's leases, open files and locks. It is called with mu held, while there is no
// connection.
func (c *Client) hello() *csvpb.Hello {
	h := &csvpb.Hello{
		Volume: c.o.Volume, Node: uint64(c.o.Node), NodeEpoch: c.o.NodeEpoch, Incarnation: c.o.Incarnation, First: c.link.first,
		ReadsLarge: true,
	}
	for ino, in := range c.inodes {
		in.seen = 0
		if in.mode != csv.None {
			h.Claims = append(h.Claims, &csvpb.Claim{Ino: ino, Mode: uint32(in.mode)})
		}
	}
	for ino, n := range c.opens {
		if n > 0 {
			h.Open = append(h.Open, ino)
		}
	}
	for _, l := range c.locks.All() {
		h.Locks = append(h.Locks, lockTo(l))
	}
	return h
}

// measurePause measures a pause, which ends when a coordinator responds to a request that needs the volume.
func (c *Client) measurePause() {
	_, _, err := c.StatFS()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && !c.link.lost.IsZero() {
		c.link.pauses.Add(time.Since(c.link.lost))
		c.link.lost = time.Time{}
	}
	c.link.measuring = false
}

// Pauses returns how long operations waited for a coordinator.
func (c *Client) Pauses() csv.Pauses {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.link.pauses
}

// welcome handles the coordinator's response to the hello, and resends pending requests.
func (c *Client) welcome(w *csvpb.Welcome) error {
	if w == nil {
		return fmt.Errorf("the coordinator's first frame is not a welcome")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.Errno != 0 {
		if syscall.Errno(w.Errno) == syscall.ESTALE {
			c.link.evicted = true
			c.log.Error("evicted from the volume", zap.String("reason", w.Message))
		}
		return &refused{syscall.Errno(w.Errno), w.Message}
	}
	c.link.up, c.link.readmits = true, w.Readmits
	if !c.link.lost.IsZero() && !c.link.measuring {
		c.link.measuring = true
		c.work.Go(c.measurePause)
	}
	c.link.epoch = max(c.link.epoch, w.Epoch)
	calls := make([]*call, 0, len(c.link.calls))
	for _, k := range c.link.calls {
		calls = append(calls, k)
	}
	slices.SortFunc(calls, func(a, b *call) int { return cmp.Compare(a.id, b.id) })
	again := make([]*csvpb.ToCoordinator, 0, len(calls))
	for _, k := range calls {
		again = append(again, &csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Request{Request: k.req}})
		if k.stopped {
			again = append(again, cancelOf(k))
		}
	}
	// Lease releases queued since the hello are sent before the requests.
	c.link.out = append(c.link.out, again...)
	c.enqueue(&csvpb.ToCoordinator{})
	c.log.Info("connected to the coordinator", zap.String("address", c.link.addr), zap.Uint64("epoch", w.Epoch),
		zap.Int("repeated", len(calls)))
	return nil
}

// write sends queued frames until the connection ends.
func (c *Client) write(conn net.Conn, ended <-chan struct{}) {
	for {
		c.mu.Lock()
		if !c.link.up || c.link.conn != conn {
			c.mu.Unlock()
			return
		}
		batch := c.link.out
		c.link.out = nil
		c.mu.Unlock()
		for _, m := range batch {
			if m.Body == nil {
				continue
			}
			if err := csvpb.Write(conn, m); err != nil {
				_ = conn.Close()
				return
			}
		}
		if len(batch) > 0 {
			continue
		}
		select {
		case <-c.link.outgoing:
		case <-ended:
			return
		}
	}
}

// read receives frames until the connection ends.
func (c *Client) read(conn net.Conn) error {
	for {
		f := &csvpb.ToClient{}
		if err := csvpb.Read(conn, f); err != nil {
			return err
		}
		c.mu.Lock()
		switch b := f.Body.(type) {
		case *csvpb.ToClient_Response:
			if k := c.link.calls[b.Response.Id]; k != nil {
				delete(c.link.calls, k.id)
				k.resp = b.Response
				c.cacheResponse(k.resp)
				if k.install != nil {
					k.install(k.resp)
				}
				close(k.done)
			}
		case *csvpb.ToClient_Recall:
			c.handleRecall(b.Recall.Ino, csv.Mode(b.Recall.Keep))
		}
		c.mu.Unlock()
	}
}
