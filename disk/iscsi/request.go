//go:build cgo

package iscsi

import (
	"runtime"
	"sync/atomic"
	"time"

	"quorate/disk"
	"quorate/disk/scsi"
)

// request is a command on its way to the target and back.
type request struct {
	unit  scsi.Address
	cdb   [16]byte
	cdbN  int
	dir   scsi.Direction
	data  []byte // the caller's, and pinned
	id    uint64 // its number on the connection; 0 until it is sent
	reset bool
	slow  bool // it may take longer than others, and hold them up
	began time.Time
	// batched says that its caller will call SendQueued.
	batched bool
	// aborts is the number of the request that this one has the target abort, or 0.
	aborts uint64
	// asks says that it is a question of the session's own, whether the unit was reset.
	asks bool
	// over says that the target has no such command any more, and has answered nothing.
	over  bool
	bound uint64 // the session that it may be performed on; 0 any
	// deadline is when the path is given up for lack of an answer.
	deadline time.Time
	state    atomic.Int32
	// Its outcome goes to then if it was started, else to done, which has room for one.
	then func(outcome)
	done chan outcome
	pin  runtime.Pinner // of data
}

// outcome is what became of a request.
type outcome struct {
	err      error
	result   scsi.Result
	response int // of a task management function
}

// A request's states: whoever changes it from waiting decides its outcome.
const (
	waiting int32 = iota
	finished
	abandoned
)

// finish hands the outcome over, unless nobody waits any more.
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

// answer is a started request that has finished.
type answer struct {
	r *request
	o outcome
}

// holdsUp tells whether others without an answer may be waiting for this one. One that has only
// just begun is not the reason: there may always be such a one.
func (r *request) holdsUp(now time.Time, limit time.Duration) bool {
	return r.slow && now.Sub(r.began) > limit/2
}

// extend gives a request until then at least.
func (r *request) extend(until time.Time) {
	if r.deadline.Before(until) {
		r.deadline = until
	}
}

// attend answers a request as a new session does: it was not performed.
func (r *request) attend() {
	r.finish(outcome{err: &disk.AttentionError{ASC: 0x29}})
}
