package scsi

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"quorate/host/disk"
)

// Access is the asymmetric access state of a target port (ALUA, SPC-4 5.15.2.4).
type Access string

// The access states.
const (
	Symmetric     Access = "" // the target has no ALUA: all its ports are equivalent
	Optimized     Access = "optimized"
	NonOptimized  Access = "non-optimized"
	Standby       Access = "standby"
	Unavailable   Access = "unavailable"
	Transitioning Access = "transitioning"
)

// Port describes a unit and the target port through which it was queried.
type Port struct {
	// ID and Serial are as in disk.Info.
	ID, Serial string
	// Group is the target port group, or -1 if the target has no ALUA.
	Group int
}

// Ping queries the unit's identity, as in disk.Info. It sends an INQUIRY, which succeeds in every access
// state and under every reservation, and does not clear unit attentions (SAM-5 5.14).
func Ping(ctx context.Context, t Transport) (id string, err error) {
	b, err := designators(ctx, t)
	return identity(b), err
}

func designators(ctx context.Context, t Transport) ([]byte, error) {
	p, err := inquiry(ctx, t, 0x83)
	switch {
	case err != nil && fatal(err):
		return nil, err
	case len(p) > 0 && p[0] != 0: // peripheral qualifier and device type of a connected disk
		return nil, fmt.Errorf("INQUIRY: %w", disk.ErrNoUnit)
	}
	return page(p, 0x83), nil
}

// IdentifyPort is Identify for a port at which the unit may not be ready.
func IdentifyPort(ctx context.Context, t Transport) (Port, error) {
	b, err := designators(ctx, t)
	if err != nil {
		return Port{}, err
	}
	port := Port{ID: identity(b), Group: -1}
	if p, err := inquiry(ctx, t, 0x80); err == nil {
		port.Serial = text(page(p, 0x80))
	} else if fatal(err) {
		return port, err
	}
	std, err := inquiry(ctx, t, -1)
	if err == nil && len(std) > 5 && std[5]&0x30 != 0 { // TPGS, SPC-4 6.6.2
		port.Group = portGroup(b)
	}
	return port, err
}

// portGroup finds the designator of the target port group in VPD page 0x83 (SPC-4 7.8.6.8), or
// returns -1.
func portGroup(b []byte) int {
	for len(b) >= 4 && len(b) >= 4+int(b[3]) {
		if b[1]&0x3f == 0x15 && b[3] == 4 {
			return int(binary.BigEndian.Uint16(b[6:]))
		}
		b = b[4+int(b[3]):]
	}
	return -1
}

// AccessAt returns the access state of a port, by REPORT TARGET PORT GROUPS (SPC-4 6.37), or by
// TEST UNIT READY if the target has no ALUA or does not report the group. It does not wait for a
// unit that is becoming ready.
func AccessAt(ctx context.Context, t Transport, port Port) (Access, error) {
	if port.Group >= 0 {
		buf := make([]byte, 4096)
		cdb := make([]byte, 12)
		cdb[0], cdb[1] = 0xa3, 0x0a
		binary.BigEndian.PutUint32(cdb[6:], uint32(len(buf)))
		r, err := t.Do(ctx, Command{CDB: cdb, Direction: In, Data: buf})
		if err != nil {
			return "", err
		}
		if r.Status == statusCheck && r.Key == 6 {
			return "", r.err()
		}
		if a, found := groupAccess(buf[:max(0, min(r.Moved, len(buf)))], port.Group); found && r.Status == statusGood {
			return a, nil
		}
	}
	r, err := t.Do(ctx, Command{CDB: make([]byte, 6)})
	switch {
	case err != nil:
		return "", err
	case r.Status != statusCheck:
		return Symmetric, nil
	case r.transientNotReady():
		return Transitioning, nil
	case r.notReady(0x0b):
		return Standby, nil
	case r.Key == 2:
		return Unavailable, nil
	case r.Key == 6 || errors.Is(r.err(), disk.ErrNoUnit):
		return "", r.err()
	}
	return Symmetric, nil
}

// groupAccess finds a group's state in the response to REPORT TARGET PORT GROUPS.
func groupAccess(b []byte, group int) (a Access, found bool) {
	const head = 8 // of a descriptor, in bytes; each of its ports has 4 more
	for b = b[min(4, len(b)):]; len(b) >= head; b = b[min(len(b), head+4*int(b[7])):] {
		if int(binary.BigEndian.Uint16(b[2:])) != group {
			continue
		}
		switch b[0] & 0xf {
		case 0x0:
			return Optimized, true
		case 0x1, 0x4: // the latter depends on the logical block
			return NonOptimized, true
		case 0x2:
			return Standby, true
		case 0xf:
			return Transitioning, true
		}
		return Unavailable, true
	}
	return "", false
}
