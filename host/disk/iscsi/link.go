//go:build cgo

package iscsi

// #include <poll.h>
// #include "conn.h"
import "C"

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"quorate/host/disk"
)

// batch is the number of results that are collected at once.
const batch = 64

// link is a connection that has logged in. conn is used under the session's mu, and only
// while the session has this link.
type link struct {
	conn *C.struct_q_conn
	// socket is a duplicate of the connection's descriptor, on which the link's goroutines wait.
	socket  *os.File
	raw     syscall.RawConn
	sending bool // a goroutine is waiting for the socket to become writable
}

func newLink(conn *C.struct_q_conn) (*link, error) {
	fd, err := unix.FcntlInt(uintptr(C.q_fd(conn)), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("share the descriptor of a connection: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "iscsi") // non-blocking, as libiscsi has set it
	raw, err := socket.SyscallConn()
	if err = errors.Join(err, socket.SetDeadline(time.Time{})); err != nil {
		return nil, errors.Join(fmt.Errorf("wait for a connection: %w", err), socket.Close())
	}
	return &link{conn: conn, socket: socket, raw: raw}, nil
}

// receive processes the target's responses until the link is closed.
func (s *session) receive(l *link) {
	var answered []completion
	_ = l.raw.Read(func(uintptr) bool { // an error means that the socket was closed
		over := s.serve(l, C.POLLIN, &answered)
		complete(answered)
		clear(answered)
		answered = answered[:0]
		return over
	})
}

// PollResponses lets a disk.Batch read the responses that have arrived.
func (s *session) PollResponses() bool {
	s.mu.Lock()
	l := s.link
	s.mu.Unlock()
	if l == nil || !l.readable() {
		return false
	}
	var answered []completion
	s.serve(l, C.POLLIN, &answered)
	complete(answered)
	return len(answered) > 0
}

// readable reports whether data has arrived. Unlike a read, it does not lock the socket against the network stack.
func (l *link) readable() bool {
	n := 0
	_ = l.raw.Control(func(fd uintptr) { // after an error, receive handles the socket
		n, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	})
	return n > 0
}

func complete(answered []completion) {
	for _, a := range answered {
		a.r.then(a.o)
	}
}

// send writes whenever the socket is writable, until the queue is empty.
func (s *session) send(l *link) {
	_ = l.raw.Write(func(uintptr) bool { return s.serve(l, C.POLLOUT, nil) })
}

// serve passes a poll event to libiscsi, and reports whether the caller can stop waiting for that event. If
// answered is not nil, the asynchronous requests that finish are appended to it, so that the caller can
// complete them without the lock and without another goroutine.
func (s *session) serve(l *link, event C.int, answered *[]completion) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.link != l {
		return true
	}
	left := C.q_serve(l.conn, event)
	if event == C.POLLOUT {
		l.sending = left&C.Q_ROOM != 0
	}
	s.answered = answered
	s.handleFlags(left)
	s.answered = nil
	return s.link != l || event == C.POLLOUT && !l.sending
}

// handleFlags does the follow-up work that a call into the connection has returned as flags.
func (s *session) handleFlags(left C.int) {
	if l := s.link; left&C.Q_ROOM != 0 && !l.sending {
		l.sending = true
		s.parts.Go(func() { s.send(l) })
	}
	if left&C.Q_NEWS == 0 {
		return
	}
	s.collect(s.link.conn)
	if C.q_state(s.link.conn) == C.Q_LOST {
		s.lose(C.GoString(C.q_error(s.link.conn)))
	}
}

// collect delivers the results of finished requests.
func (s *session) collect(conn *C.struct_q_conn) {
	for {
		n := int(C.q_collect(conn, &s.results[0], batch))
		var over []uint64
		for i := range s.results[:n] {
			c := &s.results[i]
			id := uint64(c.id)
			r := s.pending[id]
			delete(s.pending, id)
			s.silent.Answered(id)
			o := outcome{response: int(c.status)}
			o.result.Status, o.result.Moved = byte(c.status), int(c.moved)
			o.result.Key, o.result.ASC, o.result.ASCQ = byte(c.key), byte(c.ascq>>8), byte(c.ascq)
			switch {
			case r.dropped:
				o.err = &disk.AttentionError{ASC: 0x29, ASCQ: 0x03}
			case c.outcome != C.Q_ANSWERED:
				o.err = fmt.Errorf("%s: %w", describeFailure(c), disk.ErrPathLost)
			default:
				over = append(over, s.applyResponse(id, r, o)...)
			}
			if r.then == nil || s.answered == nil {
				r.finish(o)
			} else if r.state.CompareAndSwap(waiting, finished) {
				*s.answered = append(*s.answered, completion{r, o})
			}
		}
		for _, id := range over {
			C.q_forget(conn, C.uint64_t(id))
		}
		if n < batch && len(over) == 0 {
			return
		}
	}
}

// describeFailure explains an outcome with which a command may or may not have been executed.
func describeFailure(r *C.struct_q_result) string {
	switch r.outcome {
	case C.Q_TARGET_FAILURE:
		return fmt.Sprintf("the target reports a failure of its own (iSCSI response %#02x)", int(r.status))
	case C.Q_REJECTED:
		return fmt.Sprintf("the target rejected the command (iSCSI reason %#02x)", int(r.status))
	case C.Q_INCOMPLETE:
		return fmt.Sprintf("the target reports success, but for another amount of data than the command's (%d bytes moved)", int(r.moved))
	}
	return "no response"
}

// Responses to a task management function (RFC 7143 section 11.6.1).
const (
	functionComplete = 0
	taskDoesNotExist = 1
)

// applyResponse updates other requests based on a response, and returns the requests that will never get a
// response.
func (s *session) applyResponse(id uint64, r *request, o outcome) []uint64 {
	attention := !r.reset && r.aborts == 0 && o.result.Status == 0x02 && o.result.Key == 6
	if r.isProbe && attention {
		s.fresh = true // pass the unit attention on to the unit's user
	}
	now := time.Now()
	if r.holdsUp(now, s.o.Timeout) { // restart the timeouts of the commands that it delayed
		for _, p := range s.pending {
			p.extend(now.Add(s.o.Timeout))
		}
	}
	if r.reset && o.response == functionComplete || attention && o.result.ASC == 0x29 {
		for _, before := range s.silent.Reset(id, now) {
			if p := s.pending[before]; p != nil {
				p.extend(now.Add(s.o.Timeout)) // allow time to detect whether the command was dropped
			}
		}
	}
	if victim := s.pending[r.aborts]; victim != nil && (o.response == functionComplete || o.response == taskDoesNotExist) {
		victim.dropped = true
		return []uint64{r.aborts}
	}
	return nil
}

// established begins to use a new session.
func (s *session) established(l *link) {
	s.link = l
	s.number++
	s.pingAt = time.Now().Add(s.o.Timeout / 3)
	s.parts.Go(func() { s.receive(l) })
	waits := s.waits
	s.waits = nil
	if s.number == 1 {
		for _, r := range waits {
			s.submit(r)
		}
		return
	}
	s.o.Log.Info("restored the session with the target", zap.String("target", s.o.Target), zap.String("portal", s.o.Portal),
		zap.Uint64("session", s.number))
	s.fresh = len(waits) == 0
	for _, r := range waits {
		r.failWithAttention()
	}
}

// lose abandons the session, and fails its outstanding requests.
func (s *session) lose(why string) {
	s.o.Log.Warn("session with the target was lost", zap.String("target", s.o.Target), zap.String("portal", s.o.Portal),
		zap.String("reason", why))
	s.hangUp(fmt.Errorf("%s: %w", why, disk.ErrPathLost))
	s.wake()
}

// hangUp ends the connection.
func (s *session) hangUp(err error) {
	l := s.link
	s.link = nil
	C.q_end(l.conn)
	s.collect(l.conn)
	C.q_free(l.conn)
	s.parts.Go(func() { _ = l.socket.Close() }) // Close blocks until no goroutine waits on the socket
	for id, r := range s.pending {
		r.finish(outcome{err: err})
		delete(s.pending, id)
		s.silent.Answered(id)
	}
}
