//go:build cgo

package iscsi

// #include "conn.h"
import "C"

import (
	"fmt"
	"time"

	"quorate/host/disk"
)

// Timings of the maintain goroutine.
const (
	tick       = 20 * time.Millisecond  // poll interval while connecting
	backoffMin = 50 * time.Millisecond  // before a lost session is re-established
	backoffMax = 2 * time.Second        // after several failures
	logoutWait = 300 * time.Millisecond // for the target's response to a logout
)

// grain returns the interval at which deadlines are checked.
func (s *session) grain() time.Duration {
	return min(max(s.o.Timeout/20, 5*time.Millisecond), 250*time.Millisecond)
}

// wake wakes the maintain goroutine.
func (s *session) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// maintain establishes the session, and re-establishes it whenever it is lost, until Close.
func (s *session) maintain() {
	defer close(s.ended)
	for tries := 0; s.pause(backoff(tries)); tries++ {
		l, err := s.connect()
		if tries == 0 {
			s.first <- err
		}
		if err != nil {
			continue
		}
		tries = 0 // reset the backoff after a successful login
		for s.has(l) && s.pause(s.grain()) {
		}
	}
	s.end()
}

func backoff(tries int) time.Duration {
	if tries == 0 {
		return 0
	}
	return min(backoffMax, backoffMin<<min(tries-1, 10))
}

// has reports whether l is still the session's link.
func (s *session) has(l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.link == l
}

// pause waits for d, or until woken, and enforces deadlines meanwhile. It returns false if the session is
// closed.
func (s *session) pause(d time.Duration) bool {
	for end := time.Now().Add(d); s.watch(time.Now()); {
		left := time.Until(end)
		if left <= 0 {
			return true
		}
		select {
		case <-s.woken:
			end = time.Now()
		case <-time.After(min(left, s.grain())):
		}
	}
	return false
}

// connect makes a session.
func (s *session) connect() (*link, error) {
	goOn := s.prepareLogin()
	conn, err := login(s.o, goOn)
	if err != nil {
		return nil, err
	}
	l, err := newLink(conn)
	if err != nil {
		hangUp(conn)
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.established(l)
	if r := s.o.route; r != nil && s.link == l && !r.wants(s.to.address) {
		s.lose("another path was chosen during the login")
	}
	return l, nil
}

// watch enforces the deadlines. It returns false if the session is closed.
func (s *session) watch(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.waits[:0]
	for _, r := range s.waits {
		switch {
		case r.state.Load() == abandoned: // no caller waits for this request
		case now.After(r.deadline):
			r.finish(outcome{err: fmt.Errorf("no session with the target: %w", disk.ErrPathLost)})
		default:
			kept = append(kept, r)
		}
	}
	clear(s.waits[len(kept):])
	s.waits = kept
	s.sendQueued() // in case the owner of a batch is blocked
	if s.link != nil && s.link.unreachable(s.o.Timeout/5) {
		s.lose("the portal does not acknowledge TCP segments")
	}
	if s.link != nil {
		s.failOverdue(now)
	}
	if s.link != nil {
		s.detectDropped(now)
	}
	if s.link != nil && now.After(s.pingAt) {
		s.pingAt = now.Add(s.o.Timeout / 3)
		s.handleFlags(C.q_ping(s.link.conn))
	}
	return !s.closed
}

// failOverdue fails the commands that have timed out and abandons the session, unless a reset, which may
// block all commands, is in progress. No command times out while the unit executes a slow command; the
// responses to NOP-OUT then show that the target is alive.
func (s *session) failOverdue(now time.Time) {
	late, resetting, busy := false, false, false
	for _, r := range s.pending {
		busy = busy || r.holdsUp(now, s.o.Timeout) && !now.After(r.deadline)
	}
	for _, r := range s.pending {
		gone := now.After(r.deadline) && !busy
		late = late || gone
		resetting = resetting || (r.reset && !gone)
		if gone && r.state.CompareAndSwap(waiting, abandoned) {
			r.deliver(outcome{err: fmt.Errorf("timed out waiting for a response: %w", disk.ErrPathLost)})
		}
	}
	if late && !resetting {
		s.lose("a command timed out")
	}
}

// detectDropped finds the commands that the target has dropped. It does nothing during a reset, which may
// block all commands; on tgt an ABORT TASK would also keep the reset from completing.
func (s *session) detectDropped(now time.Time) {
	for _, r := range s.pending {
		if r.reset {
			return
		}
	}
	ask, abort := s.silent.Due(now)
	own := func(r *request) {
		if s.link != nil {
			r.deadline, r.done = now.Add(s.o.Timeout), make(chan outcome, 1)
			s.transmit(r)
		}
	}
	if r := s.pending[ask]; r != nil {
		own(&request{unit: r.unit, cdbN: 6, isProbe: true}) // TEST UNIT READY
	}
	for _, id := range abort {
		own(&request{aborts: id})
	}
}

// end logs out and fails the remaining requests, when the maintain goroutine exits.
func (s *session) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.link; l != nil {
		if C.q_logout(l.conn) == 0 {
			for limit := time.Now().Add(logoutWait); C.q_state(l.conn) != C.Q_LOST && time.Now().Before(limit); {
				C.q_poll(l.conn, C.int(tick.Milliseconds()))
			}
		}
		s.hangUp(disk.ErrClosed)
	}
	for _, r := range s.waits {
		r.finish(outcome{err: disk.ErrClosed})
	}
	s.waits = nil
}
