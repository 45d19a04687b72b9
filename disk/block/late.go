package block

import (
	"errors"
	"time"

	"quorate/disk"
	"quorate/disk/scsi"
)

// askLimit is how long a path may take to answer a test before a command on it counts as lost.
const askLimit = time.Second

// call is a command in the kernel.
type call struct {
	began time.Time
	limit time.Duration // after which it is late
	kind  kind
	ended chan struct{} // closed when the kernel has finished it
	late  chan struct{} // closed when its path was given up because of it
}

// patient tells whether it may take longer than others, like a flush.
func (d *device) patient(c *call) bool { return c.kind == other && c.limit > d.o.Timeout }

// mind monitors the path of a command that has had no answer for most of its time. It gives up the
// path if the command is late for no reason that spare knows.
func (d *device) mind(o *opened, c *call) {
	for {
		answer := d.ask(o)
		select {
		case <-c.ended:
			return
		case <-time.After(askLimit):
		}
		if !d.spare(o, c, answer) {
			d.lose(o)
			close(c.late)
			return
		}
		select {
		case <-c.ended:
			return
		case <-time.After(d.o.Timeout - askLimit):
		}
	}
}

// spare tells whether to wait longer for a command. If the path answers, there are two reasons for
// a delay: the unit flushes its cache, or another node has reset it. In the second case a target
// may have dropped the command without an answer (disk.Unanswered), and the kernel notices that
// when it aborts the command.
func (d *device) spare(o *opened, c *call, answer <-chan struct{}) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.patient(c) && o.over:
		return false // shorter commands have shown that the path is lost
	case time.Since(c.began) < c.limit:
		return true
	case d.patient(c) || c.kind == reset || !closed(answer):
		return false
	}
	// A command that waited behind a flush needs its own time after it.
	return o.flushes > 0 || time.Since(o.flushed) < d.o.Timeout || o.reset.After(c.began)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// ask sends a TEST UNIT READY on a path; the returned channel is closed when it is answered. There
// is only one at a time.
func (d *device) ask(o *opened) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if o.asked != nil {
		return o.asked
	}
	answer := make(chan struct{})
	if o.over && o.inside == 0 {
		return answer // it is closed
	}
	o.asked = answer
	o.inside++
	go func() {
		defer d.leave(o)
		r, err := d.kernel.command(o.fd, make([]byte, 6), scsi.None, nil, kernelTimeout)
		d.learn(o, r, err)
		d.mu.Lock()
		defer d.mu.Unlock()
		o.asked = nil
		o.fresh = o.fresh || r.Status == 0x02 && r.Key == 6 // this attention is for the user of the unit
		if err == nil {
			close(answer)
		}
	}()
	return answer
}

// learn evaluates what an answer says about the unit.
func (d *device) learn(o *opened, r scsi.Result, err error) {
	if err == nil && r.Status == 0x02 && r.Key == 6 && r.ASC == 0x29 {
		d.mu.Lock()
		defer d.mu.Unlock()
		o.reset = time.Now()
	}
}

// outcome is the result for a command's sender. If the kernel has aborted an unanswered command
// after another node's reset, and the path works, the command ended with the reset.
func (d *device) outcome(o *opened, c *call, err error) error {
	if !errors.Is(err, errTimedOut) {
		return err
	}
	d.mu.Lock()
	since := o.reset.After(c.began)
	d.mu.Unlock()
	if !since {
		return err
	}
	select {
	case <-d.ask(o):
		return &disk.AttentionError{ASC: 0x29, ASCQ: 0x03}
	case <-time.After(askLimit):
		return err
	}
}
