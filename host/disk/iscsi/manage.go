//go:build cgo

package iscsi

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
)

// ResetUnit is LOGICAL UNIT RESET (RFC 7143 section 11.5).
func (p path) ResetUnit(ctx context.Context) error {
	r := p.request(p.o.ResetTimeout)
	r.reset = true
	o, err := p.do(ctx, r)
	switch {
	case err != nil:
		return fmt.Errorf("LOGICAL UNIT RESET: %w", err)
	case o.response == 5:
		return fmt.Errorf("LOGICAL UNIT RESET: %w", disk.ErrUnsupported)
	case o.response != 0:
		return fmt.Errorf("LOGICAL UNIT RESET: the target refused it with response %d", o.response)
	}
	return nil
}

// EndSession terminates another initiator's session with the same purpose. Logging in under that initiator's
// name and ISID reinstates the session (RFC 7143 section 6.3.5), whether or not the initiator is alive. A
// session belongs to the portal group in which it was created, so this is done in every group.
func (p path) EndSession(ctx context.Context, name string) error {
	return p.endSession(ctx, name, reinstate)
}

// EndSessionWithSecurityStage is EndSession for tgt, which reinstates a session only at the end of a login's security stage
// (login_security_done in its usr/iscsi/iscsid.c). libiscsi skips that stage unless it has an account. It then offers "CHAP,None", and
// a target without accounts chooses None.
func (p path) EndSessionWithSecurityStage(ctx context.Context, name string) error {
	return p.endSession(ctx, name, func(ctx context.Context, o Options) error {
		if o.CHAP.User == "" {
			o.CHAP = CHAP{User: "none", Password: "never-asked-for"}
		}
		return reinstate(ctx, o)
	})
}

// loginAs logs in with another initiator's options, and out again.
type loginAs func(context.Context, Options) error

func (p path) endSession(ctx context.Context, name string, login loginAs) error {
	if name == p.o.InitiatorName {
		return errors.New("the session is this node's own")
	}
	if r := p.o.route; r != nil {
		return p.endAt(ctx, name, r.working(), login)
	}
	var others sync.WaitGroup
	defer others.Wait()
	ask, cancel := context.WithTimeout(ctx, groupLimit)
	defer cancel()
	for _, portal := range p.otherGroups(ask) {
		o := p.o
		o.InitiatorName, o.Portal = name, portal
		others.Go(func() { _ = login(ask, o) }) // the initiator may have no session there
	}
	o := p.o
	o.InitiatorName = name
	return login(ctx, o)
}

// endAt terminates another initiator's session on each of the paths. It works sequentially, because two
// portals may be in the same group.
func (p path) endAt(ctx context.Context, name string, paths []destination, login loginAs) (err error) {
	for _, to := range paths {
		o := p.options()
		o.InitiatorName = name
		o.Portal = to.portal
		o.Target = to.target
		o.LUN = to.lun
		o.route = nil
		err = errors.Join(err, login(ctx, o))
	}
	return err
}

// groupLimit is the timeout for portal groups that this node does not use, and may be unable to reach.
const groupLimit = time.Second

func reinstate(ctx context.Context, o Options) error {
	s, err := newSession(ctx, o)
	if err != nil {
		return fmt.Errorf("close the session of %s: %w", o.InitiatorName, err)
	}
	o.Log.Info("terminated another node's session", zap.String("initiator", o.InitiatorName), zap.String("target", o.Target),
		zap.String("portal", o.Portal))
	return s.Close()
}

// otherGroups returns one portal from each of the target's portal groups, except this session's group.
func (p path) otherGroups(ctx context.Context) []string {
	o := p.o
	o.Target = ""
	targets, err := discover(ctx, o)
	if err != nil {
		return nil
	}
	return otherGroups(targets, p.o.Target, p.o.Portal)
}
