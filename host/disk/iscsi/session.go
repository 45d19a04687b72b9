//go:build cgo

package iscsi

// #cgo LDFLAGS: -liscsi
// #include "conn.h"
import "C"

import (
	"context"
	"fmt"
	"sync"
	"time"
	"unsafe"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// session is a session with a target, which is re-established when it is lost. Callers send their commands
// directly; a per-connection goroutine reads the responses.
type session struct {
	o     Options
	woken chan struct{} // wakes the maintain goroutine
	first chan error    // gets the outcome of the first attempt
	ended chan struct{} // closed when the maintain goroutine has exited
	parts sync.WaitGroup

	mu sync.Mutex
	// The fields below are guarded by mu.
	link    *link       // nil while there is no session
	to      destination // of a session with a route
	number  uint64      // number of the current or last session; 0 before the first
	fresh   bool        // the next command gets unit attention 29/00
	closed  bool
	pending map[uint64]*request // sent
	waits   []*request          // arrived while there was no session
	lastID  uint64
	silent  disk.Unanswered
	pingAt  time.Time
	results [batch]C.struct_q_result
	// answered collects finished asynchronous requests while responses are being read.
	answered *[]completion
}

// maxQueue limits the commands that are in flight or waiting for a session.
const maxQueue = 4096

func newSession(ctx context.Context, o Options) (*session, error) {
	s := &session{
		o: o, woken: make(chan struct{}, 1), first: make(chan error, 1), ended: make(chan struct{}), pending: map[uint64]*request{},
		silent: disk.Unanswered{Patience: o.Timeout / 5},
	}
	go s.maintain()
	var err error
	select {
	case err = <-s.first:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("log in to %s at %s: %w", o.Target, o.Portal, err)
	}
	return s, nil
}

// Session returns the number of the current or last session.
func (s *session) Session() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.number
}

// Lingers implements disk.Lingerer. A write whose caller has given up stays on its connection.
func (s *session) Lingers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.pending {
		if r.dir == scsi.Out && r.state.Load() == abandoned {
			return true
		}
	}
	return false
}

// Close logs out, fails outstanding requests with disk.ErrClosed, and waits for the session's goroutines to
// exit.
func (s *session) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.wake()
	<-s.ended
	s.parts.Wait()
	return nil
}

// do sends a request and waits for its outcome.
func (s *session) do(ctx context.Context, r *request) (outcome, error) {
	if err := ctx.Err(); err != nil {
		return outcome{}, err
	}
	r.bound, r.done = disk.SessionOf(ctx), make(chan outcome, 1)
	if err := s.begin(r); err != nil {
		return outcome{}, err
	}
	select {
	case o := <-r.done:
		return o, o.err
	case <-ctx.Done():
	}
	if r.state.CompareAndSwap(waiting, abandoned) {
		return outcome{}, ctx.Err()
	}
	o := <-r.done
	return o, o.err
}

// begin submits a request.
func (s *session) begin(r *request) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return disk.ErrClosed
	case len(s.pending)+len(s.waits) >= maxQueue:
		return fmt.Errorf("%d commands are already waiting: %w", maxQueue, disk.ErrPathLost)
	}
	s.submit(r)
	return nil
}

// submit sends a request, queues it until there is a session, or fails it with a new session's unit
// attention.
func (s *session) submit(r *request) {
	switch {
	case r.state.Load() == abandoned:
		return
	case s.link == nil:
		r.batched = false // its batch will have been sent before there is a session
		s.waits = append(s.waits, r)
		return
	case s.fresh, r.bound != 0 && r.bound != s.number:
		s.fresh = false
		r.failWithAttention()
		return
	}
	s.transmit(r)
}

// transmit sends a request on the current session.
func (s *session) transmit(r *request) {
	s.lastID++
	r.id, s.pending[s.lastID] = s.lastID, r
	conn, id := s.link.conn, C.uint64_t(r.id)
	if s.o.route != nil {
		r.unit = s.to.unit // each target may have its own number for the LUN
	}
	switch {
	case r.reset:
		C.q_reset(conn, id, C.int(r.unit))
	case r.aborts != 0:
		C.q_abort(conn, id, C.uint64_t(r.aborts))
	default:
		s.silent.Sent(r.id, time.Now())
		C.q_submit(conn, id, C.int(r.unit), (*C.uchar)(unsafe.Pointer(&r.cdb[0])), C.int(r.cdbN), C.int(r.dir),
			(*C.uchar)(unsafe.SliceData(r.data)), C.int(len(r.data)))
	}
	if !r.batched {
		s.sendQueued()
	}
}

// SendQueued implements disk.Queue.
func (s *session) SendQueued() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sendQueued()
}

// sendQueued sends what the connection has queued, if there is one. The caller holds mu.
func (s *session) sendQueued() {
	if s.link != nil {
		s.handleFlags(C.q_send(s.link.conn))
	}
}

// detach makes sure that the connection no longer uses the data of a request that has failed.
func (s *session) detach(r *request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.link != nil && s.pending[r.id] == r {
		C.q_detach(s.link.conn, C.uint64_t(r.id))
	}
}
