package block

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// Timings of the return to an optimized path (ALUA). steadyFor and avoidFor are as in host/disk/iscsi.
const (
	// accessEvery is how often the access state of the current path is read. The other paths are tested only
	// while it is not optimized.
	accessEvery = 2 * time.Second
	// steadyFor is how long a path must have been optimized before it replaces a path that works.
	steadyFor = 10 * time.Second
	// avoidFor is how long a path that was lost does not replace a path that works. A controller may respond to
	// tests and to nothing else.
	avoidFor = time.Minute
)

// optimal reports whether no path can be better than one in this access state.
func optimal(a scsi.Access) bool { return a == scsi.Optimized || a == scsi.Symmetric }

// pathHistory is what a device remembers of one of its paths.
type pathHistory struct {
	lost    time.Time // when the path was last abandoned
	testing bool      // a test is in progress
	// since and until delimit the latest series of tests that found the path optimized.
	since, until time.Time
}

// recordTest records the result of a test, and reports whether the path may replace one that is not optimized.
func (h *pathHistory) recordTest(now time.Time, optimized bool) bool {
	if !optimized {
		h.until = time.Time{}
		return false
	}
	if now.Sub(h.until) > accessEvery+askLimit { // a test has failed, was slow, or was left out
		h.since = now
	}
	h.until = now
	return now.Sub(h.since) >= steadyFor && now.Sub(h.lost) >= avoidFor
}

func (d *device) historyLocked(path string) *pathHistory {
	if d.history[path] == nil {
		d.history[path] = &pathHistory{}
	}
	return d.history[path]
}

// avoided reports whether a path was lost recently.
func (d *device) avoided(path string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.historyLocked(path).lost) < avoidFor
}

// identifyPort reads the port and the access state of a path that is not in use yet. It fails only if the path
// does: a target that does not report them is treated as one without ALUA.
func (d *device) identifyPort(o *opened) error {
	port, err := scsi.IdentifyPort(context.Background(), onPath{d.kernel, o.fd})
	if err == nil && port.Group >= 0 {
		o.port = port
		_, err = pastAttentions(func() (err error) {
			o.access, err = scsi.AccessAt(context.Background(), onPath{d.kernel, o.fd}, port)
			return err
		})
	}
	if errors.Is(err, disk.ErrPathLost) {
		return fmt.Errorf("%s: %w", o.path, err)
	}
	return nil
}

// followAccessStates moves to an optimized path when there is a steady one, until the device is closed. Each
// command runs in a goroutine, because a path may hang for as long as the kernel holds commands back.
func (d *device) followAccessStates() {
	tick := time.NewTicker(accessEvery)
	defer tick.Stop()
	for {
		select {
		case <-d.stop:
			return
		case <-tick.C:
		}
		if from := d.pollAccess(); from != nil {
			paths, _ := d.kernel.paths(d.path) // the search for a path reports an error
			for _, path := range paths {
				if path != from.path {
					go d.considerPath(from, path)
				}
			}
		}
	}
}

// pollAccess begins to read the access state of the current path. It returns that path if it was not optimized
// at the last poll.
func (d *device) pollAccess() *opened {
	d.mu.Lock()
	defer d.mu.Unlock()
	o := d.now
	if o == nil || o.port.Group < 0 {
		return nil
	}
	if !o.polling {
		o.polling = true
		o.inside++
		go d.readAccess(o)
	}
	if optimal(o.access) {
		return nil
	}
	return o
}

func (d *device) readAccess(o *opened) {
	defer d.leave(o)
	var access scsi.Access
	attention, err := pastAttentions(func() (err error) {
		access, err = scsi.AccessAt(context.Background(), inUse{onPath{d.kernel, o.fd}, d, o}, o.port)
		return err
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	o.polling = false
	o.fresh = o.fresh || attention // this attention is for the user of the unit
	if err == nil {
		o.access = access
	}
}

// considerPath tests a path, and switches to it from the current one if it has been optimized for long enough.
// Commands in progress complete on the previous path, which keeps its registration.
func (d *device) considerPath(from *opened, path string) {
	d.mu.Lock()
	h := d.historyLocked(path)
	busy := h.testing
	h.testing = true
	d.mu.Unlock()
	if busy {
		return
	}
	o, err := d.try(path)
	quiet := d.queue.allowsSwitch()
	d.mu.Lock()
	defer d.mu.Unlock()
	h.testing = false
	steady := h.recordTest(time.Now(), err == nil && optimal(o.access) && o.limit >= d.limit)
	switch {
	case steady && quiet && d.now == from && !optimal(from.access):
		d.dropLocked(from)
		d.useLocked(o, "its access state is "+string(from.access))
	case err == nil:
		d.closePath(o)
	}
}

// maxAttentions limits how many consecutive unit attentions this package's own commands tolerate.
const maxAttentions = 16

// pastAttentions repeats a command after unit attentions, and reports whether one may concern reservations.
func pastAttentions(command func() error) (reservations bool, err error) {
	for range maxAttentions {
		err = command()
		ua, is := errors.AsType[*disk.AttentionError](err)
		if !is {
			break
		}
		reservations = reservations || ua.Reservation()
	}
	return reservations, err
}

// inUse is onPath for a path that also carries the user's commands, which a reset may have dropped.
type inUse struct {
	onPath
	d *device
	o *opened
}

func (p inUse) Do(ctx context.Context, c scsi.Command) (scsi.Result, error) {
	r, err := p.onPath.Do(ctx, c)
	p.d.noteReset(p.o, r, err)
	return r, err
}
