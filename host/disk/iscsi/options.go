// Package iscsi accesses LUNs over the network as a userspace initiator (RFC 7143), with libiscsi. It
// discovers targets, lists their units and opens them as disk.LUN.
//
// host/disk/open, the validation and `san discover` call it. It makes no decisions about reservations: the first
// command on a restored session returns unit attention 29/00, and the gate decides.
//
// Each open LUN has its own session, plus one probe-only session per portal if there are several (paths.go).
// libiscsi is called under the session's lock. The caller of a command sends it directly, and a goroutine
// that waits on the socket receives the responses, so that a command wakes as few threads as possible.
// Outstanding commands are tracked in this package's own table. When a command is abandoned, its data is
// detached from the connection, so that a caller whose context is done can return immediately, whatever
// libiscsi still does.
//
// libiscsi's socket I/O goes through this package (wire.h), which checks each response that libiscsi would
// take on trust. The package also follows the redirections of a login itself.
//
// Caveats: libiscsi's own reconnect is disabled, because it would resend writes with another ISID. Two
// sessions with the same initiator name, target, LUN and purpose terminate each other (session
// reinstatement), so each user of a LUN on a node needs its own Purpose, and each is a nexus with its own
// registration. Without cgo every function returns an error that says so.
package iscsi

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorate/host/disk/scsi"

	"go.uber.org/zap"
)

// DefaultPort is the iSCSI port (RFC 7143 section 13).
const DefaultPort = "3260"

// Defaults of Options.
const (
	DefaultTimeout      = 5 * time.Second
	DefaultResetTimeout = 60 * time.Second
)

// CHAP is authentication (RFC 7143 section 12.1.3). The zero value is none.
type CHAP struct {
	// User and Password authenticate this initiator to the target.
	User, Password string
	// PeerUser and PeerPassword, if set, authenticate the target to this initiator.
	PeerUser, PeerPassword string
}

// Options describe how to reach a LUN.
type Options struct {
	// URL is iscsi://host[:port]/target/lun, an alternative to Portal, Target and LUN. It carries no
	// password.
	URL string
	// Portal is host[:port]. The port is 3260 unless given.
	Portal string
	// Target is the target's name (iqn., eui. or naa.).
	Target string
	// LUN is from 0 to 16383.
	LUN int
	// InitiatorName is this node's, the same on every session.
	InitiatorName string
	// Purpose distinguishes the sessions of one initiator to one LUN. It is hashed into the ISID, so the same
	// purpose gives the same nexus, even after a restart of the process.
	Purpose string
	CHAP    CHAP
	// Timeout is how long a command may be outstanding before the session is abandoned and re-established. It
	// also limits the time to connect.
	Timeout time.Duration
	// ResetTimeout replaces Timeout for LOGICAL UNIT RESET, which a target may complete only after it has
	// timed out a hung initiator.
	ResetTimeout time.Duration
	// Log receives session events. Nil disables logging.
	Log *zap.Logger
	// Portals makes Open use all of the target's portals that are in the Book or that discovery returns, and
	// those of the targets that Book.Join has joined to it. With more than one, the LUN is a disk.Multipath.
	// Nil uses only Portal.
	Portals *Book

	route route // set for the data session of a disk.Multipath
}

// route selects the path on which a session logs in.
type route interface {
	// next returns the path for the next login.
	next() destination
	// wants reports whether the path with an address is still the selected one.
	wants(address string) bool
	// working returns all paths that respond.
	working() []destination
}

// destination is where a path leads.
type destination struct {
	address        string
	portal, target string
	lun            int
	unit           scsi.Address // of lun
}

// EnsureDefaults resolves the URL and sets defaults for unset options.
func (o *Options) EnsureDefaults() error {
	if o.URL != "" {
		portal, target, lun, err := ParseURL(o.URL)
		if err != nil {
			return err
		}
		o.Portal = portal
		o.Target = target
		o.LUN = lun
	}
	if o.Portal != "" {
		portal, err := ReadPortal(o.Portal)
		if err != nil {
			return err
		}
		o.Portal = portal
	}
	for _, name := range []*string{&o.InitiatorName, &o.Target} {
		if read, err := ReadName(*name); err == nil {
			*name = read // Validate reports invalid names
		}
	}
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.ResetTimeout == 0 {
		o.ResetTimeout = DefaultResetTimeout
	}
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	return nil
}

// Validate returns all errors in the options. Call EnsureDefaults first.
func (o *Options) Validate() error {
	var faults []error
	fault := func(format string, a ...any) { faults = append(faults, fmt.Errorf(format, a...)) }
	if host, port, err := net.SplitHostPort(o.Portal); err != nil || host == "" || port == "" {
		fault("portal %q must be host:port", o.Portal)
	}
	if !validName(o.InitiatorName) {
		fault("initiator name %q must begin with iqn., eui. or naa. and have at most 223 bytes", o.InitiatorName)
	}
	if o.Target != "" && !validName(o.Target) {
		fault("target %q must begin with iqn., eui. or naa. and have at most 223 bytes", o.Target)
	}
	if o.LUN < 0 || o.LUN > 16383 {
		fault("LUN %d must be from 0 to 16383", o.LUN)
	}
	if o.Timeout < 100*time.Millisecond || o.Timeout > 5*time.Minute {
		fault("timeout %v must be from 100ms to 5m", o.Timeout)
	}
	if o.ResetTimeout < o.Timeout {
		fault("reset timeout %v must not be shorter than the timeout %v", o.ResetTimeout, o.Timeout)
	}
	for name, v := range map[string]string{
		"user": o.CHAP.User, "password": o.CHAP.Password, "peer user": o.CHAP.PeerUser, "peer password": o.CHAP.PeerPassword,
	} {
		if len(v) > 255 || strings.ContainsRune(v, 0) {
			fault("CHAP %s is longer than 255 bytes or contains a zero byte", name)
		}
	}
	if o.CHAP.PeerUser != "" && o.CHAP.User == "" {
		fault("mutual CHAP also requires CHAP credentials for the initiator")
	}
	return errors.Join(faults...)
}

func validName(s string) bool {
	if len(s) > 223 || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r == 0x7f || r == '/' }) {
		return false
	}
	return hasTypePrefix(s)
}

func withPort(portal string) string {
	if _, _, err := net.SplitHostPort(portal); err == nil {
		return portal
	}
	return net.JoinHostPort(strings.Trim(portal, "[]"), DefaultPort)
}

// ParseURL parses iscsi://host[:port]/target/lun.
func ParseURL(s string) (portal, target string, lun int, err error) {
	bad := func(why string) (string, string, int, error) {
		return "", "", 0, fmt.Errorf("%q is not the URL of a LUN, iscsi://host:port/target/lun: %s", s, why)
	}
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "iscsi" {
		return bad("it does not begin with iscsi://")
	}
	if u.User != nil {
		return bad("it must not contain user and password")
	}
	parts := strings.Split(strings.TrimPrefix(u.Path, "/"), "/")
	if u.Host == "" || len(parts) != 2 {
		return bad("host, target and LUN are required")
	}
	if target, err = ReadName(parts[0]); err != nil {
		return bad("the target's name must begin with iqn., eui. or naa.")
	}
	lun, err = strconv.Atoi(parts[1])
	if err != nil || lun < 0 || lun > 16383 {
		return bad("the LUN must be a number from 0 to 16383")
	}
	if portal, err = ReadPortal(u.Host); err != nil {
		return bad(err.Error())
	}
	return portal, target, lun, nil
}

// URL names a LUN.
func URL(portal, target string, lun int) string {
	return fmt.Sprintf("iscsi://%s/%s/%d", withPort(portal), target, lun)
}

// isid derives the 24 and 16 bits of an ISID of the "random" format (RFC 7143
// section 11.12.5), the same for the same initiator, target, LUN and purpose.
func (o *Options) isid() (random, qualifier uint32) {
	h := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%d\x00%s", o.InitiatorName, o.Target, o.LUN, o.Purpose))
	return binary.BigEndian.Uint32(h[:]) & 0xffffff, uint32(binary.BigEndian.Uint16(h[4:]))
}

// Target is a target that discovery found.
type Target struct {
	IQN string
	// Portals are host:port, as the target names them.
	Portals []string
	groups  []string // of each portal, its Target Portal Group Tag
}

// otherGroups returns one portal from each portal group of a target that does not contain the given portal.
func otherGroups(targets []Target, iqn, portal string) []string {
	found := map[string]string{}
	var out []string
	for _, t := range targets {
		if t.IQN != iqn {
			continue
		}
		i := slices.Index(t.Portals, portal)
		for j, group := range t.groups {
			if i >= 0 && group != t.groups[i] && found[group] == "" {
				found[group] = t.Portals[j]
				out = append(out, t.Portals[j])
			}
		}
	}
	return out
}

// parseTargets reads lines of name, tab, portal, ...; a portal may end in its
// group (",1").
func parseTargets(s string) []Target {
	var out []Target
	for line := range strings.SplitSeq(s, "\n") {
		f := strings.Split(line, "\t")
		if !validName(f[0]) {
			continue
		}
		t := Target{IQN: f[0]}
		for _, p := range f[1:] {
			p, group, _ := strings.Cut(p, ",")
			if p != "" {
				t.Portals, t.groups = append(t.Portals, withPort(p)), append(t.groups, group)
			}
		}
		out = append(out, t)
	}
	return out
}
