// Package block accesses a LUN through a kernel SCSI block device, such as /dev/disk/by-id/... of a Fibre
// Channel or SAS adapter, or of the kernel's iSCSI initiator. It sends all SCSI commands, including reads and
// writes, with SG_IO.
//
// disk/open calls it. The kernel owns the sessions with the target. Here a session (disk.Sessioned) is one
// open descriptor of one path. If a path does not respond, it is abandoned, and either the same path or the
// next path of a dm-multipath device is opened. This package switches paths itself, each time through the
// gate, instead of leaving that to dm-multipath, because a key is registered for a single path.
//
// Caveats: data is sent with READ and WRITE (16) through SG_IO and not with pread and pwrite, because the
// kernel hides UNIT ATTENTION on its own reads and writes, and the gate (disk.Guard) would miss a target
// restart. The device's page cache is not coherent with these commands, so nothing else may use the device. A
// command in the kernel cannot be cancelled: an abandoned write may still be sent when the path returns. See
// queue for how this is handled.
package block

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"quorate/disk"
	"quorate/disk/scsi"
)

// Options configure the use of a device.
type Options struct {
	// Timeout is how long a command may be outstanding before the path is considered lost; 0 means 5 s.
	Timeout time.Duration
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	if o.Timeout != 0 && (o.Timeout < time.Second || o.Timeout > 10*time.Minute) {
		return fmt.Errorf("block device: the timeout %v must be from 1s to 10m", o.Timeout)
	}
	return nil
}

const (
	defaultTimeout = 5 * time.Second
	// kernelTimeout is the time after which the kernel begins to abort a command, which disturbs
	// others on the same adapter.
	kernelTimeout = 30 * time.Second
	// resetLimit is the timeout for a reset.
	resetLimit  = 60 * time.Second
	maxInFlight = 128
)

// Open opens the SCSI block device at path. The LUN implements disk.Sessioned.
func Open(ctx context.Context, path string, o Options) (disk.LUN, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	d := newDevice(path, o, linux{}, queueOf(path))
	if err := d.first(); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	u, err := scsi.NewUnit(ctx, d, path)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", path, err), d.Close())
	}
	info := u.Info()
	d.mu.Lock()
	d.unit = &info
	d.mu.Unlock()
	return u, nil
}

func newDevice(path string, o Options, k kernel, q *queue) *device {
	if o.Timeout == 0 {
		o.Timeout = defaultTimeout
	}
	return &device{path: path, o: o, kernel: k, queue: q, slots: make(chan struct{}, maxInFlight), looking: make(chan struct{}, 1)}
}

// first finds the first path.
func (d *device) first() error {
	o, limit, err := d.findPath()
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.limit = limit
	d.useLocked(o)
	o.fresh = false
	return nil
}

// device is a scsi.Transport over the paths of one device.
type device struct {
	path   string
	o      Options
	kernel kernel
	queue  *queue
	limit  int64 // bytes in one transfer
	slots  chan struct{}
	// looking is held during a search for a path; trying holds the paths whose test still hangs.
	looking chan struct{}
	trying  sync.Map

	mu sync.Mutex
	// The fields below are guarded by mu.
	now     *opened // nil while there is no path
	last    string  // the path that was used last
	session uint64
	looked  time.Time // when the last search found no path,
	none    error     // the error of that search
	unit    *disk.Info
	closed  bool
}

var (
	_ scsi.Transport = (*device)(nil)
	_ disk.Sessioned = (*device)(nil)
	_ disk.Lingerer  = (*device)(nil)
)

// MaxTransfer is the kernel's limit for one transfer, in bytes.
func (d *device) MaxTransfer() int64 { return d.limit }

// Session returns the number of the current or last opened path.
func (d *device) Session() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.session
}

// Lingers reports whether the kernel still has abandoned commands.
func (d *device) Lingers() bool { return d.queue.lingers() }

// Do executes one command. The kernel uses a separate buffer, so that the caller can return before
// the kernel has finished.
func (d *device) Do(ctx context.Context, c scsi.Command) (scsi.Result, error) {
	data := make([]byte, len(c.Data))
	if c.Direction == scsi.Out {
		copy(data, c.Data)
	}
	cdb := append([]byte(nil), c.CDB...)
	limit := max(d.o.Timeout, c.Patience)
	r, err := d.execute(ctx, kindOf(cdb), limit, func(fd int) (scsi.Result, error) {
		return d.kernel.command(fd, cdb, c.Direction, data, max(kernelTimeout, limit))
	})
	if err == nil && c.Direction == scsi.In {
		copy(c.Data, data)
	}
	return r, err
}

// ResetUnit sends SG_SCSI_RESET for the device, without escalation to the bus. It first waits for abandoned
// writes to leave the kernel.
func (d *device) ResetUnit(ctx context.Context) error {
	_, err := d.execute(ctx, reset, resetLimit, func(fd int) (scsi.Result, error) { return scsi.Result{}, d.kernel.reset(fd) })
	return err
}

// execute runs do on the current path, and waits for at most limit.
func (d *device) execute(ctx context.Context, k kind, limit time.Duration, do func(fd int) (scsi.Result, error)) (scsi.Result, error) {
	select {
	case d.slots <- struct{}{}:
	case <-ctx.Done():
		return scsi.Result{}, ctx.Err()
	}
	type answer struct {
		r   scsi.Result
		err error
	}
	t, done, session := &ticket{kind: k}, make(chan answer, 1), disk.SessionOf(ctx)
	c := &call{began: time.Now(), limit: limit, kind: k, ended: make(chan struct{}), late: make(chan struct{})}
	go func() {
		defer func() { <-d.slots }()
		o, err := d.enter(session)
		if err != nil {
			done <- answer{err: err}
			return
		}
		defer d.leave(o)
		if !d.queue.begin(t) {
			return
		}
		defer d.queue.end(t)
		r, err := d.send(o, c, do)
		done <- answer{r, err}
	}()
	wait := time.NewTimer(limit)
	defer wait.Stop()
	for {
		select {
		case a := <-done:
			return a.r, a.err
		case <-wait.C:
			if d.queue.has(t) {
				continue // its path is monitored
			}
		case <-c.late:
		case <-ctx.Done():
			d.queue.giveUp(t)
			return scsi.Result{}, ctx.Err()
		}
		d.queue.giveUp(t)
		return scsi.Result{}, fmt.Errorf("%s: no response within %v: %w", d.path, limit, disk.ErrPathLost)
	}
}

// send passes a command to the kernel and monitors its path, even if the caller has stopped waiting.
func (d *device) send(o *opened, c *call, do func(fd int) (scsi.Result, error)) (scsi.Result, error) {
	first := c.limit
	if d.patient(c) {
		first = d.o.Timeout
		d.flushing(o, 1)
		defer d.flushing(o, -1)
	}
	watch := time.AfterFunc(first-askLimit-time.Since(c.began), func() { d.monitor(o, c) })
	defer watch.Stop()
	defer close(c.ended)
	r, err := do(o.fd)
	d.noteReset(o, r, err)
	err = d.outcome(o, c, err)
	if errors.Is(err, disk.ErrPathLost) || err == nil && unreachable(r) {
		d.lose(o)
	}
	return r, err
}

func (d *device) flushing(o *opened, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	o.flushes += n
	o.flushed = time.Now()
}

// enter registers a command on the current path, and searches for a path if there is none. session is the
// session to which the command is bound, or 0.
func (d *device) enter(session uint64) (*opened, error) {
	if o, err := d.current(session); o != nil || err != nil {
		return o, err
	}
	d.looking <- struct{}{}
	defer func() { <-d.looking }()
	if o, err := d.current(session); o != nil || err != nil {
		return o, err
	}
	o, _, err := d.findPath()
	d.mu.Lock()
	if err != nil {
		d.looked, d.none = time.Now(), fmt.Errorf("%s: no path responds: %w: %w", d.path, disk.ErrPathLost, err)
		defer d.mu.Unlock()
		return nil, d.none
	}
	d.useLocked(o)
	d.mu.Unlock()
	return d.current(session)
}

// current returns the current path and counts a command on it. It returns nil, nil if a new path must be
// found.
func (d *device) current(session uint64) (*opened, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	o := d.now
	switch {
	case d.closed:
		return nil, fmt.Errorf("%s: %w", d.path, disk.ErrClosed)
	case o == nil && time.Since(d.looked) < pathPause:
		return nil, d.none
	case o == nil:
		return nil, nil
	case session != 0 && session != o.session:
		return nil, &disk.AttentionError{ASC: 0x29}
	case o.fresh:
		o.fresh = false
		return nil, &disk.AttentionError{ASC: 0x29}
	}
	o.inside++
	return o, nil
}

// useLocked makes o the current path.
func (d *device) useLocked(o *opened) {
	d.session++
	o.session, o.fresh = d.session, true
	d.now, d.last = o, o.path
	if d.closed {
		d.dropLocked(o)
	}
}

// lose abandons a path.
func (d *device) lose(o *opened) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dropLocked(o)
}

func (d *device) dropLocked(o *opened) {
	if d.now == o {
		d.now = nil
	}
	if !o.over && o.inside == 0 {
		d.kernel.close(o.fd)
	}
	o.over = true
}

func (d *device) leave(o *opened) {
	d.mu.Lock()
	defer d.mu.Unlock()
	o.inside--
	if o.over && o.inside == 0 {
		d.kernel.close(o.fd)
	}
}

// Close closes the device. Commands in the kernel finish by themselves.
func (d *device) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if o := d.now; o != nil {
		d.dropLocked(o)
	}
	d.closed = true
	return nil
}
