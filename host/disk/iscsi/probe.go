//go:build cgo

package iscsi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

const (
	// accessEvery is after how many probes the access state is read again.
	accessEvery = 5
	// The pauses between logins at a portal that was lost, and at one that was never reached.
	lostPause      = time.Second
	unreachedPause = 30 * time.Second
)

// errSilent replaces all timeout errors, so that the reported reason is stable.
var errSilent = fmt.Errorf("it does not respond: %w", disk.ErrPathLost)

// watch probes one path until the LUN is closed.
func (r *router) watch(h *health) {
	o := r.o.at(h.portal)
	o.Purpose, o.Log = o.Purpose+"/probe/"+h.portal, zap.NewNop()
	for pause := lostPause; ; pause = min(2*pause, unreachedPause) {
		r.ask(h)
		s, err := newSession(r.ctx, o)
		if err == nil {
			err = r.probe(h, s)
			s.quit(r.silent(h))
		}
		if r.ctx.Err() != nil {
			return
		}
		r.mu.Lock()
		if h.silent(time.Now(), o.Timeout) {
			err = errSilent
		}
		if h.works() {
			r.o.Log.Warn("a path to the LUN was lost", zap.String("lun", r.name), zap.String("portal", h.portal), zap.Error(err))
		}
		if r.reached[h.portal] {
			pause = lostPause
		}
		h.fail(err)
		r.mu.Unlock()
		if !sleep(r.ctx, pause) {
			return
		}
	}
}

func (r *router) ask(h *health) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h.asked = time.Now()
}

// silent reports whether a path is unresponsive, so that a logout would block.
func (r *router) silent(h *health) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return h.silent(time.Now(), probeEvery)
}

// probe probes the unit over one session until a probe fails.
func (r *router) probe(h *health, s *session) error {
	ctx := disk.OnSession(r.ctx, s.Session())
	p, port, err := r.identify(ctx, s)
	if err != nil {
		return err
	}
	var access scsi.Access
	for n := 0; ; n++ {
		r.ask(h)
		id := port.ID
		err := r.pastAttentions(ctx, s, func() (err error) {
			if n%accessEvery == 0 {
				access, err = scsi.AccessAt(ctx, p, port)
			} else {
				id, err = scsi.Ping(ctx, p)
			}
			return err
		})
		if err == nil {
			err = r.answered(h, unitSeen{id, port.Serial, p.unit}, access)
		}
		if err != nil || !sleep(ctx, probeEvery) {
			return err
		}
	}
}

// identify finds the unit at a portal, without waiting for it to be ready.
func (r *router) identify(ctx context.Context, s *session) (path, scsi.Port, error) {
	p := path{s, scsi.AddressOf(s.o.LUN)}
	port, err := scsi.IdentifyPort(ctx, p)
	var sense *disk.SenseError
	if errors.Is(err, disk.ErrNoUnit) || errors.As(err, &sense) {
		if p, err = unit(ctx, s, s.o.LUN); err == nil {
			port, err = scsi.IdentifyPort(ctx, p)
		}
	}
	return p, port, err
}

// pastAttentions retries a probe after unit attentions. LIO queues them per initiator, not per session, so
// the data session is notified of a reset, which may have dropped its commands. Other unit attentions need no
// forwarding: the target enforces the change, or the gate detects it by reading the keys.
func (r *router) pastAttentions(ctx context.Context, s *session, probe func() error) (err error) {
	for range 16 {
		var ua *disk.AttentionError
		if err = probe(); !errors.As(err, &ua) {
			break
		}
		if s.Session() != disk.SessionOf(ctx) {
			return fmt.Errorf("its session was lost: %w", disk.ErrPathLost)
		}
		r.mu.Lock()
		data := r.data
		r.mu.Unlock()
		if data != nil && ua.ASC == 0x29 {
			data.wasReset()
		}
	}
	return err
}

// answered records a probe's response. It returns an error if the path leads to another LUN.
func (r *router) answered(h *health, u unitSeen, access scsi.Access) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen[h] = u
	if r.used != nil && !r.leads(h, r.unit) {
		h.asked = time.Time{}
		return r.foreign(h)
	}
	if h.fault != nil && r.reached[h.portal] {
		r.o.Log.Info("a path to the LUN is back", zap.String("lun", r.name), zap.String("portal", h.portal))
	}
	r.reached[h.portal] = true
	h.recordResponse(time.Now(), access)
	return nil
}

// options returns the session's options with its present portal.
func (s *session) options() Options {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.o
}

// prepareLogin sets the portal for the next login, and returns a function that reports whether that login
// should continue.
func (s *session) prepareLogin() (goOn func() bool) {
	r := s.o.route
	if r == nil {
		return func() bool { return s.watch(time.Now()) }
	}
	to := r.next()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.to = to
	s.o.Portal = to.portal
	s.o.Target = to.target
	s.o.LUN = to.lun
	return func() bool { return s.watch(time.Now()) && r.wants(to.address) }
}

// progress returns a counter that changes with every response, and whether the session is idle.
func (s *session) progress() (answers uint64, idle bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastID - uint64(len(s.pending)), len(s.pending) == 0
}

// leave drops the connection if the router has selected another portal.
func (s *session) leave(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.link != nil && !s.o.route.wants(s.to.address) {
		s.discard()
		s.lose(why)
	}
	s.wake()
}

// discard makes the kernel drop unsent data when the connection is closed. Otherwise the kernel would send it
// when the path returns. The caller holds mu.
func (s *session) discard() {
	_ = s.link.raw.Control(func(fd uintptr) { // safety does not depend on this option
		_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	})
}

// quit is Close, without a logout if the target is silent.
func (s *session) quit(silent bool) {
	s.mu.Lock()
	s.closed = true
	if silent && s.link != nil {
		s.discard()
		s.hangUp(disk.ErrClosed)
	}
	s.mu.Unlock()
	_ = s.Close()
}

// wasReset records a unit reset that was reported on another session.
func (s *session) wasReset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, id := range s.silent.Reset(s.lastID+1, now) {
		if r := s.pending[id]; r != nil {
			r.extend(now.Add(s.o.Timeout))
		}
	}
}
