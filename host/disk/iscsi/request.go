//go:build cgo

package iscsi

import (
	"runtime"
	"sync/atomic"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// request is a command in flight.
type request struct {
	unit  scsi.Address
	cdb   [16]byte
	cdbN  int
	dir   scsi.Direction
	data  []byte // the caller's buffer, pinned
	id    uint64 // its number on the connection; 0 until it is sent
	reset bool
	slow  bool // the command may take longer than others, and delay them
	began time.Time
	// batched means that the caller will call SendQueued.
	batched bool
	// aborts is the ID of the request that this ABORT TASK request aborts, or 0.
	aborts uint64
	// isProbe marks the session's own TEST UNIT READY, which checks whether the unit was reset.
	isProbe bool
	// dropped means that the target no longer has the command, and never responded to it.
	dropped bool
	bound   uint64 // the only session on which the command may be executed; 0 means any
	// deadline is when the path is abandoned if there is no response.
	deadline time.Time
	state    atomic.Int32
	// The outcome goes to then for an asynchronous request, and otherwise to done, which has a buffer of one.
	then func(outcome)
	done chan outcome
	pin  runtime.Pinner // of data
}

// outcome is the result of a request.
type outcome struct {
	err      error
	result   scsi.Result
	response int // of a task management function
}

// The states of a request. The goroutine that changes the state from waiting decides the outcome.
const (
	waiting int32 = iota
	finished
	abandoned
)

// finish delivers the outcome, unless the request was abandoned.
func (r *request) finish(o outcome) {
	if r.state.CompareAndSwap(waiting, finished) {
		r.deliver(o)
	}
}

// deliver hands the outcome over. The session's mu may be held.
func (r *request) deliver(o outcome) {
	if r.then != nil {
		go r.then(o)
	} else {
		r.done <- o
	}
}

// completion is an asynchronous request that has finished.
type completion struct {
	r *request
	o outcome
}

// holdsUp reports whether other outstanding requests may be blocked behind this one. A recently started
// request does not count, because there may always be one.
func (r *request) holdsUp(now time.Time, limit time.Duration) bool {
	return r.slow && now.Sub(r.began) > limit/2
}

// extend moves a request's deadline to until, unless it is later already.
func (r *request) extend(until time.Time) {
	if r.deadline.Before(until) {
		r.deadline = until
	}
}

// failWithAttention fails a request with unit attention 29/00, as a new session does. The request was not
// executed.
func (r *request) failWithAttention() {
	r.finish(outcome{err: &disk.AttentionError{ASC: 0x29}})
}
