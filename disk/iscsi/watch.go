//go:build cgo

package iscsi

// #include "conn.h"
import "C"

import (
	"fmt"
	"time"

	"quorate/disk"
)

// Bounds of the keeper's waiting.
const (
	tick       = 20 * time.Millisecond  // between looks at a connection that is being made
	backoffMin = 50 * time.Millisecond  // before a lost session is made again
	backoffMax = 2 * time.Second        // after several failures
	logoutWait = 300 * time.Millisecond // for the target's answer to a logout
)

// grain is how late a deadline may be noticed.
func (s *session) grain() time.Duration {
	return min(max(s.o.Timeout/20, 5*time.Millisecond), 250*time.Millisecond)
}

// wake has the keeper look at once.
func (s *session) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// keep makes the session, and makes it again when it was lost, until Close.
func (s *session) keep() {
	defer close(s.ended)
	for tries := 0; s.pause(backoff(tries)); tries++ {
		l, err := s.connect()
		if tries == 0 {
			s.first <- err
		}
		if err != nil {
			continue
		}
		tries = 0 // a session that is lost is made again soon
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

// has tells whether l is the session's still.
func (s *session) has(l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.link == l
}

// pause waits for so long, or until it is woken, and keeps deadlines meanwhile. It returns
// false when the session is closed.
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
	goOn := s.aim()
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
	if r := s.o.route; r != nil && s.link == l && !r.wants(s.o.Portal) {
		s.lose("another path was chosen during the login")
	}
	return l, nil
}

// watch keeps the deadlines. It returns false when the session is closed.
func (s *session) watch(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.waits[:0]
	for _, r := range s.waits {
		switch {
		case r.state.Load() == abandoned: // nobody waits for it
		case now.After(r.deadline):
			r.finish(outcome{err: fmt.Errorf("no session with the target: %w", disk.ErrPathLost)})
		default:
			kept = append(kept, r)
		}
	}
	clear(s.waits[len(kept):])
	s.waits = kept
	s.sendQueued() // in case whoever has a batch is held up
	if s.link != nil {
		s.overdue(now)
	}
	if s.link != nil {
		s.inquire(now)
	}
	if s.link != nil && now.After(s.pingAt) {
		s.pingAt = now.Add(s.o.Timeout / 3)
		s.after(C.q_ping(s.link.conn))
	}
	return !s.closed
}

// overdue fails commands without an answer, and gives the session up for them,
// unless a reset is under way, which may hold everything up. Nor is a command late while the
// unit does one that may take longer; that the target lives its answers to NOP-OUT say.
func (s *session) overdue(now time.Time) {
	late, resetting, busy := false, false, false
	for _, r := range s.pending {
		busy = busy || r.holdsUp(now, s.o.Timeout) && !now.After(r.deadline)
	}
	for _, r := range s.pending {
		gone := now.After(r.deadline) && !busy
		late = late || gone
		resetting = resetting || (r.reset && !gone)
		if gone && r.state.CompareAndSwap(waiting, abandoned) {
			r.deliver(outcome{err: fmt.Errorf("no answer in time: %w", disk.ErrPathLost)})
		}
	}
	if late && !resetting {
		s.lose("a command was not answered in time")
	}
}

// inquire finds out which commands the target has dropped. While a reset is under way it may
// hold everything up, and on tgt an ABORT TASK would keep it from being answered.
func (s *session) inquire(now time.Time) {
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
		own(&request{unit: r.unit, cdbN: 6, asks: true}) // TEST UNIT READY
	}
	for _, id := range abort {
		own(&request{aborts: id})
	}
}

// end is the keeper's last act: it logs out, and fails what is left.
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
