//go:build cgo

package iscsi

// #include "conn.h"
import "C"

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
	"unsafe"

	"quorate/host/disk"
)

// resolve converts host:port to address:port, because libiscsi would look up a name without a time limit.
func resolve(portal string, limit time.Duration) (string, error) {
	host, port, err := net.SplitHostPort(portal)
	if err != nil {
		return "", err
	}
	if net.ParseIP(host) != nil {
		return portal, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return "", fmt.Errorf("%w: %w", err, disk.ErrPathLost)
	}
	return net.JoinHostPort(addrs[0], port), nil
}

// dial begins a connection.
func dial(o Options, addr string) (*C.struct_q_conn, error) {
	var free []unsafe.Pointer
	defer func() {
		for _, p := range free {
			C.free(p)
		}
	}()
	str := func(s string) *C.char {
		p := C.CString(s)
		free = append(free, unsafe.Pointer(p))
		return p
	}
	random, qualifier := o.isid()
	c := C.q_new(str(o.InitiatorName), str(o.Target), C.uint32_t(random), C.uint32_t(qualifier),
		str(o.CHAP.User), str(o.CHAP.Password), str(o.CHAP.PeerUser), str(o.CHAP.PeerPassword), C.int(o.Timeout.Milliseconds()))
	if c == nil {
		return nil, errors.New("cannot create a libiscsi context: out of memory")
	}
	if C.q_connect(c, str(addr)) < 0 {
		err := lost(c)
		hangUp(c)
		return nil, err
	}
	return c, nil
}

func lost(c *C.struct_q_conn) error {
	return fmt.Errorf("%s: %w", C.GoString(C.q_error(c)), disk.ErrPathLost)
}

func hangUp(c *C.struct_q_conn) {
	C.q_end(c)
	C.q_free(c)
}

// Classes and details of a Login Response's status (RFC 7143 section 11.13.5).
const (
	classSuccess     = 0x00
	classRedirection = 0x01
	classRefusal     = 0x02
	movedPermanently = 0x0102
)

// maxRedirections limits a chain of redirections, which may be a loop.
const maxRedirections = 8

// loginError is a login that failed after the target had responded.
type loginError struct {
	error
	status int
	// address is the TargetAddress of a redirection.
	address string
}

func (e *loginError) Unwrap() error { return e.error }

func (e *loginError) class() int { return e.status >> 8 }

// login creates a session, and aborts when goOn returns false. Without a target it creates a discovery
// session. It follows redirections, each with a new connection and new authentication.
func login(o Options, goOn func() bool) (*C.struct_q_conn, error) {
	limit, portal, permanent := time.Now().Add(o.Timeout), o.Portal, true
	for range 1 + maxRedirections {
		c, err := loginAt(o, portal, limit, goOn)
		var response *loginError
		if errors.As(err, &response) && response.class() == classRedirection {
			permanent = permanent && response.status == movedPermanently
			if portal, err = ReadPortal(response.address); err != nil {
				return nil, fmt.Errorf("the target redirects the login: %w: %w", err, disk.ErrPathLost)
			}
			continue
		}
		switch {
		case portal == o.Portal:
		case err != nil:
			err = fmt.Errorf("redirected to %s: %w", portal, err)
		case permanent && o.Portals != nil && o.Target != "":
			_ = o.Portals.Add(o.Target, portal) // the old portal may disappear; the next login repeats a failed write
		}
		return c, err
	}
	return nil, fmt.Errorf("the target redirected the login more than %d times, last to %s: %w", maxRedirections, portal, disk.ErrPathLost)
}

func loginAt(o Options, portal string, limit time.Time, goOn func() bool) (*C.struct_q_conn, error) {
	addr, err := resolve(portal, time.Until(limit))
	if err != nil {
		return nil, err
	}
	c, err := dial(o, addr)
	if err != nil {
		return nil, err
	}
	for C.q_state(c) == C.Q_CONNECTING && err == nil {
		switch {
		case !goOn():
			err = disk.ErrClosed
		case time.Now().After(limit):
			err = fmt.Errorf("no session within %v: %w", o.Timeout, disk.ErrPathLost)
		default:
			C.q_poll(c, C.int(tick.Milliseconds()))
		}
	}
	if C.q_state(c) == C.Q_LOST {
		err = lost(c)
		if status := int(C.q_login_status(c)); status >= 0 {
			err = &loginError{err, status, C.GoString(C.q_redirection(c))}
		}
	}
	if err != nil {
		hangUp(c)
		return nil, err
	}
	return c, nil
}

// loginForDiscovery creates a discovery session. Arrays authenticate discovery separately from their targets,
// and usually less strictly, so it retries a failed authentication with one-way CHAP, and then without CHAP.
// What discovery returns needs no trust: each login to a target still demands all of o.CHAP.
func loginForDiscovery(o Options, goOn func() bool) (*C.struct_q_conn, error) {
	var first error
	for _, o.CHAP = range slices.Compact([]CHAP{o.CHAP, {User: o.CHAP.User, Password: o.CHAP.Password}, {}}) {
		c, err := login(o, goOn)
		if err == nil {
			return c, nil
		}
		first = cmp.Or(first, err)
		// With classSuccess, libiscsi has ended the login because the target did not authenticate itself.
		var response *loginError
		if !errors.As(err, &response) || response.class() != classRefusal && response.class() != classSuccess {
			break
		}
	}
	return nil, first
}

// discover is SendTargets (RFC 7143 appendix C) on a session of its own.
func discover(ctx context.Context, o Options) ([]Target, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	c, err := loginForDiscovery(o, func() bool { return ctx.Err() == nil })
	if err != nil {
		return nil, err
	}
	defer hangUp(c)
	C.q_discover(c)
	for C.q_discovered(c) == nil {
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("no response: %w: %w", err, disk.ErrPathLost)
		}
		if C.q_state(c) == C.Q_LOST {
			return nil, lost(c)
		}
		C.q_poll(c, C.int(tick.Milliseconds()))
	}
	return parseTargets(C.GoString(C.q_discovered(c))), nil
}
