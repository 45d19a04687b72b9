package scsi

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"quorate/host/disk"
)

const maxKeys = 1024 // registrations read from one unit

// Reservations is PERSISTENT RESERVE IN, READ KEYS and READ RESERVATION. Both
// are repeated until they were seen at one generation, a few times at most.
func Reservations(ctx context.Context, t Transport) (disk.Reservations, error) {
	for range 8 {
		keys, err := persistIn(ctx, t, 0, "READ KEYS", 8+8*maxKeys)
		if err != nil {
			return disk.Reservations{}, err
		}
		held, err := persistIn(ctx, t, 1, "READ RESERVATION", 24)
		if err != nil {
			return disk.Reservations{}, err
		}
		r := disk.Reservations{Generation: binary.BigEndian.Uint32(keys)}
		if binary.BigEndian.Uint32(held) != r.Generation {
			continue
		}
		for b := keys[8:]; len(b) >= 8; b = b[8:] {
			r.Keys = append(r.Keys, disk.Key(binary.BigEndian.Uint64(b)))
		}
		if b := held[8:]; len(b) >= 16 {
			r.Type = disk.Type(b[13] & 0xf)
			if r.Type != 7 && r.Type != 8 {
				r.Holder = disk.Key(binary.BigEndian.Uint64(b))
			}
		}
		return r, nil
	}
	return disk.Reservations{}, fmt.Errorf("PERSISTENT RESERVE IN: keys and reservation changed during each attempt to read them; " +
		"try again when no other node is registering")
}

// Names is PERSISTENT RESERVE IN, READ FULL STATUS (SPC-4 6.15.5): the iSCSI names of the
// initiators that are registered with a key.
func Names(ctx context.Context, t Transport, key disk.Key) ([]string, error) {
	const head = 24 // of a descriptor, in bytes
	b, err := persistIn(ctx, t, 3, "READ FULL STATUS", 32<<10)
	if err != nil {
		return nil, err
	}
	var names []string
	for b = b[8:]; len(b) >= head; {
		n := binary.BigEndian.Uint32(b[20:])
		if int64(n) > int64(len(b)-head) {
			break
		}
		have, id := disk.Key(binary.BigEndian.Uint64(b)), b[head:head+n]
		b = b[head+n:]
		// A TransportID of iSCSI (SPC-4 7.6.4.6): the name, and perhaps ",i,0x" and
		// the session's identifier.
		if have != key || len(id) < 4 || id[0]&0xf != 5 {
			continue
		}
		name, _, _ := bytes.Cut(id[4:], []byte{0})
		name, _, _ = bytes.Cut(name, []byte(",i,0x"))
		if s := text(name); s != "" && !slices.Contains(names, s) {
			names = append(names, s)
		}
	}
	return names, nil
}

// persistIn returns the response's header and the available part of its body.
func persistIn(ctx context.Context, t Transport, action byte, name string, size uint16) ([]byte, error) {
	name = "PERSISTENT RESERVE IN, " + name
	cdb := make([]byte, 10)
	cdb[0], cdb[1] = 0x5e, action
	binary.BigEndian.PutUint16(cdb[7:], size)
	buf := make([]byte, size)
	n, err := Run(ctx, t, name, Command{CDB: cdb, Direction: In, Data: buf})
	if err != nil {
		return nil, err
	}
	if n < 8 {
		return nil, fmt.Errorf("%s: the response has %d bytes instead of at least 8", name, n)
	}
	if action == 2 {
		return buf[:n], nil
	}
	length := binary.BigEndian.Uint32(buf[4:])
	if int64(length) > int64(n-8) {
		return nil, fmt.Errorf("%s: the target announced %d bytes but sent %d", name, length, n-8)
	}
	return buf[:8+length], nil
}

// actionNames are for errors.
var actionNames = map[disk.Action]string{
	disk.Register: "REGISTER", disk.ReserveAction: "RESERVE", disk.Release: "RELEASE", disk.Clear: "CLEAR",
	disk.Preempt: "PREEMPT", disk.PreemptAbort: "PREEMPT AND ABORT", disk.RegisterIgnore: "REGISTER AND IGNORE EXISTING KEY",
}

// Reserve sends PERSISTENT RESERVE OUT. The error wraps disk.ErrUnsupported if the target rejects the command
// as unknown (20/00), or rejects a field (24/00, 26/00) of PREEMPT AND ABORT or of a command with APTPL.
func Reserve(ctx context.Context, t Transport, r disk.ReserveOut) error {
	name, ok := actionNames[r.Action]
	if !ok {
		return fmt.Errorf("PERSISTENT RESERVE OUT: there is no service action %#02x", byte(r.Action))
	}
	cdb := make([]byte, 10)
	cdb[0] = 0x5f
	cdb[1] = byte(r.Action)
	cdb[2] = byte(r.Type) & 0xf
	cdb[8] = 24
	p := make([]byte, 24)
	binary.BigEndian.PutUint64(p, uint64(r.Key))
	binary.BigEndian.PutUint64(p[8:], uint64(r.ServiceKey))
	if r.Persist {
		p[20] = 1
	}
	name = fmt.Sprintf("PERSISTENT RESERVE OUT, %s with key %s", name, r.Key)
	_, err := Run(ctx, t, name, Command{CDB: cdb, Direction: Out, Data: p})
	var sense *disk.SenseError
	if (r.Persist || r.Action == disk.PreemptAbort) && errors.As(err, &sense) && sense.Key == 5 && (sense.ASC == 0x24 || sense.ASC == 0x26) {
		return fmt.Errorf("%w: %w", disk.ErrUnsupported, err)
	}
	return err
}

// probeKey is never registered, so a command with it as the sender's key changes nothing. A target that
// supports the command returns CONFLICT.
const probeKey disk.Key = 0x51756f7261746500

// Capabilities queries a unit's capabilities, and probes for those that it does not report. It changes
// nothing.
func Capabilities(ctx context.Context, t Transport) (disk.Capabilities, error) {
	c := disk.Capabilities{WriteCache: true}
	var err error
	if c.CacheReported, c.WriteCache, c.FUA, err = caching(ctx, t); err != nil {
		return c, err
	}
	if c.TaskAborted, err = taskAborted(ctx, t); err != nil {
		return c, err
	}
	if _, err := persistIn(ctx, t, 0, "READ KEYS", 8+8*maxKeys); err != nil {
		var sense *disk.SenseError
		if errors.As(err, &sense) && sense.Key == 5 { // ILLEGAL REQUEST: the target does not support the command
			return c, nil
		}
		return c, err // other errors say nothing about the target's capabilities
	}
	c.Reservations = true
	c.Types = allTypes()
	b, err := persistIn(ctx, t, 2, "REPORT CAPABILITIES", 8)
	switch {
	case err == nil:
		c.Persist = b[2]&1 != 0
		if b[3]&0x80 != 0 {
			c.Types = types(binary.BigEndian.Uint16(b[4:]))
		}
	case fatal(err):
		return c, err
	}
	err = Reserve(ctx, t, disk.ReserveOut{
		Action: disk.PreemptAbort, Key: probeKey, ServiceKey: probeKey + 1, Type: disk.WriteExclusiveRegistrantsOnly,
	})
	switch {
	case errors.Is(err, disk.ErrConflict):
		c.PreemptAbort = true
	case err != nil && fatal(err):
		return c, err
	}
	return c, nil
}

func allTypes() []disk.Type { return []disk.Type{1, 3, 5, 6, 7, 8} }

// types reads the type mask of REPORT CAPABILITIES (SPC-4 table 63).
func types(mask uint16) []disk.Type {
	var out []disk.Type
	for _, t := range allTypes() {
		bit := uint16(1) << (8 + t)
		if t == 8 {
			bit = 1
		}
		if mask&bit != 0 {
			out = append(out, t)
		}
	}
	return out
}

// caching reads WCE from the caching mode page (SBC-3 6.4.5), and DPOFUA from the device-specific parameter
// in the response header (SBC-3 6.4.1). A unit that reports neither is assumed to have a cache and no FUA. A
// unit that another node has reserved rejects the query (SPC-4 5.13).
func caching(ctx context.Context, t Transport) (reported, cache, fua bool, err error) {
	head, b, err := modePage(ctx, t, 0x08, "caching")
	if err != nil || len(head) < 4 {
		return false, true, false, err
	}
	reported = len(b) >= 3
	return reported, !reported || b[2]&0x04 != 0, head[2]&0x10 != 0, nil
}

// taskAborted reads TAS from the control mode page (SPC-4 7.5.8). If the unit does not report TAS, it is
// assumed to be off.
func taskAborted(ctx context.Context, t Transport) (bool, error) {
	_, b, err := modePage(ctx, t, 0x0a, "control")
	return len(b) > 5 && b[5]&0x40 != 0, err
}

// modePage is MODE SENSE (6) of the current values (SPC-4 6.13). It returns the header and the
// page, each empty where the unit does not have it.
func modePage(ctx context.Context, t Transport, code byte, name string) (head, page []byte, err error) {
	buf := make([]byte, 192)
	cdb := []byte{0x1a, 0x08, code, 0, byte(len(buf)), 0}
	n, err := Run(ctx, t, "MODE SENSE (6), "+name, Command{CDB: cdb, Direction: In, Data: buf})
	if err != nil {
		if fatal(err) && !errors.Is(err, disk.ErrConflict) {
			return nil, nil, err
		}
		return nil, nil, nil
	}
	if n < 4 {
		return nil, nil, nil
	}
	page = buf[min(n, 4+int(buf[3])):n]
	if len(page) == 0 || page[0]&0x3f != code {
		page = nil
	}
	return buf[:4], page, nil
}
