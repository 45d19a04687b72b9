package nvme

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"quorate/host/disk"
)

// Reservation types (7.5).
const (
	writeExclusive = 1
	allRegistrants = 5 // Write Exclusive - All Registrants
)

// types maps NVMe reservation types to SCSI types.
//
// When Quorate asks for Write Exclusive - Registrants Only, it gets All Registrants, which allows the same
// hosts to write. The holder of a Registrants Only reservation could not fence on Linux's target, which
// acknowledges its Preempt without removing any key (nvmet_pr_preempt in drivers/nvme/target/pr.c).
var types = [...]disk.Type{0, disk.WriteExclusive, 3, disk.WriteExclusiveRegistrantsOnly, 6, disk.WriteExclusiveRegistrantsOnly, 8}

func typeOf(t disk.Type) (uint32, error) {
	for n := len(types) - 1; n > 0; n-- {
		if types[n] == t {
			return uint32(n), nil
		}
	}
	return 0, fmt.Errorf("the reservation type %d is not used with NVMe: %w", t, disk.ErrUnsupported)
}

// Actions, in bits 2:0 of dword 10, and its other bits.
const (
	acquireOnly, preemptAndAbort      = 0, 2    // RACQA (7.5)
	registerKey, unregister, replace  = 0, 1, 2 // RREGA (7.6)
	releaseOnly, releaseAndUnregister = 0, 1    // RRELA (7.7): Release, and Clear

	ignoreKey = 1 << 3  // IEKEY
	persist   = 3 << 30 // CPTPL: keep keys and reservation through a loss of power
)

// nobody is a key that no host registers.
const nobody disk.Key = 0x51756f7261746500

func keys(list ...disk.Key) (b []byte) {
	for _, k := range list {
		b = binary.LittleEndian.AppendUint64(b, uint64(k))
	}
	return b
}

func acquire(action uint32, own, victim disk.Key, rtype uint32) command {
	return command{
		name: "Reservation Acquire", opcode: opAcquire, dwords: [3]uint32{action | rtype<<8}, data: keys(own, victim),
		effect: reserving, patient: action == preemptAndAbort,
	}
}

func release(action uint32, own disk.Key, rtype uint32) command {
	return command{
		name: "Reservation Release", opcode: opRelease, dwords: [3]uint32{action | rtype<<8}, data: keys(own), effect: reserving, patient: true,
	}
}

// reservable refuses a namespace without the two types of reservation that a cluster needs.
func (n *namespace) reservable() error {
	const needed = 1<<writeExclusive | 1<<allRegistrants
	if !n.controller.reservations || n.abilities&needed != needed {
		return fmt.Errorf("%s has no reservations of the types Write Exclusive and Write Exclusive - All Registrants: %w",
			n.path, disk.ErrUnsupported)
	}
	return nil
}

func (n *namespace) persistent() bool { return n.abilities&1 != 0 }

// Capabilities returns what the controller and the namespace reported at Open. Every command gets a response,
// even an aborted one.
func (n *namespace) Capabilities(context.Context) (disk.Capabilities, error) {
	c := disk.Capabilities{WriteCache: n.controller.cache, CacheReported: true, FUA: true, TaskAborted: true}
	if n.reservable() == nil {
		c.Reservations = true
		c.PreemptAbort = true
		c.Persist = n.persistent()
		c.Types = []disk.Type{disk.WriteExclusive, disk.WriteExclusiveRegistrantsOnly}
	}
	return c, nil
}

// Reservations is Reservation Report.
func (n *namespace) Reservations(ctx context.Context) (disk.Reservations, error) {
	if err := n.reservable(); err != nil {
		return disk.Reservations{}, err
	}
	return n.report(ctx)
}

// The extended form of the report, with host identifiers of 128 bits, has a header and entries of the
// same size in bytes (7.8).
const (
	entrySize  = 64
	maxEntries = 511
)

// report reads the keys, and starts a new session if this host's key is gone.
func (n *namespace) report(ctx context.Context) (r disk.Reservations, err error) {
	n.mu.Lock()
	session, key := n.session, n.key
	n.mu.Unlock()
	if n.reservable() == nil {
		b := make([]byte, min(entrySize*(1+maxEntries), n.at.transfer))
		if err = n.run(ctx, command{
			name: "Reservation Report", opcode: opReport, dwords: [3]uint32{uint32(len(b)/4 - 1), 1}, data: b,
		}); err == nil {
			r, err = parseReport(b)
		}
	} else {
		err = n.run(ctx, identify(ofNamespace)) // there are no keys to lose
	}
	if err != nil {
		return r, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.verified = n.session == session
	if key != 0 && key == n.key && !r.Has(key) {
		n.key, n.fresh = 0, true
		n.session++
	}
	return r, nil
}

// parseReport lists each host once: a target may have an entry for each of its controllers.
func parseReport(b []byte) (disk.Reservations, error) {
	if len(b) < entrySize {
		return disk.Reservations{}, fmt.Errorf("the report of reservations has %d bytes instead of at least %d", len(b), entrySize)
	}
	rtype, count := int(b[4]), int(binary.LittleEndian.Uint16(b[5:]))
	if room := len(b)/entrySize - 1; count > room || rtype >= len(types) {
		return disk.Reservations{}, fmt.Errorf("the report of reservations has %d registrants and the type %d; at most %d and %d are understood",
			count, rtype, room, len(types)-1)
	}
	r := disk.Reservations{Generation: binary.LittleEndian.Uint32(b), Type: types[rtype]}
	seen := map[[24]byte]bool{}
	for e := range slices.Chunk(b[entrySize:entrySize*(1+count)], entrySize) {
		key, keyAndHost := disk.Key(binary.LittleEndian.Uint64(e[8:])), [24]byte(e[8:32])
		if e[2]&1 != 0 && rtype != 0 && rtype < allRegistrants {
			r.Holder = key
		}
		if !seen[keyAndHost] {
			seen[keyAndHost] = true
			r.Keys = append(r.Keys, key)
		}
	}
	return r, nil
}

// Reserve executes the NVMe equivalents of SCSI's PERSISTENT RESERVE OUT. A preempt always aborts.
func (n *namespace) Reserve(ctx context.Context, r disk.ReserveOut) error {
	if err := n.reservable(); err != nil {
		return err
	}
	switch r.Action {
	case disk.Register, disk.RegisterIgnore:
		return n.register(ctx, r)
	case disk.Clear:
		return n.clear(ctx, r.Key)
	}
	rtype, err := typeOf(r.Type)
	if err != nil {
		return err
	}
	switch r.Action {
	case disk.ReserveAction:
		return n.run(ctx, acquire(acquireOnly, r.Key, 0, rtype))
	case disk.Release:
		return n.run(ctx, release(releaseOnly, r.Key, rtype))
	case disk.Preempt, disk.PreemptAbort:
		if r.ServiceKey == 0 { // the command would remove all other hosts
			return fmt.Errorf("preempt on %s: the key to remove is missing", n.path)
		}
		return n.run(ctx, acquire(preemptAndAbort, r.Key, r.ServiceKey, rtype))
	}
	return fmt.Errorf("change the reservations of %s: there is no action %#02x", n.path, byte(r.Action))
}

// register sends Reservation Register (8.1.22.3 and 8.1.22.4). It requests persistence whenever that is
// supported, because a host is not notified of a target restart.
func (n *namespace) register(ctx context.Context, r disk.ReserveOut) (err error) {
	if r.Persist && !n.persistent() {
		return fmt.Errorf("%s cannot keep reservations through a loss of power: %w", n.path, disk.ErrUnsupported)
	}
	do := func(action uint32, own disk.Key) error {
		if n.persistent() {
			action |= persist
		}
		return n.run(ctx, command{
			name: "Reservation Register", opcode: opRegister, dwords: [3]uint32{action}, data: keys(own, r.ServiceKey), effect: registration,
		})
	}
	switch ignore := r.Action == disk.RegisterIgnore; {
	case ignore && r.ServiceKey == 0:
		if err = do(unregister|ignoreKey, 0); errors.Is(err, disk.ErrConflict) {
			err = nil // the key was not registered
		}
	case ignore:
		// Register is refused to a host that has another key.
		if err = do(registerKey, 0); errors.Is(err, disk.ErrConflict) {
			err = do(replace|ignoreKey, 0)
		}
	case r.ServiceKey == 0:
		err = do(unregister, r.Key)
	case r.Key == 0:
		err = do(registerKey, 0)
	default:
		err = do(replace, r.Key)
	}
	if err == nil {
		n.registered(r.ServiceKey)
	}
	return err
}

func (n *namespace) registered(key disk.Key) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.key = key
}

// clear removes all keys and the reservation. Clear aborts nothing (8.1.22.8), so the others are preempted
// first. The holder comes first of all, which makes the reservation one of all registrants.
func (n *namespace) clear(ctx context.Context, own disk.Key) error {
	r, err := n.report(ctx)
	if err != nil {
		return err
	}
	victims := slices.DeleteFunc(r.Keys, func(k disk.Key) bool { return k == own || k == r.Holder })
	if r.Holder != 0 {
		victims = slices.Insert(victims, 0, r.Holder)
	}
	for _, k := range victims {
		// A conflict means that the victim's key is gone, or this host's key; in the latter case Clear fails
		// too.
		if err := n.run(ctx, acquire(preemptAndAbort, own, k, allRegistrants)); err != nil && !errors.Is(err, disk.ErrConflict) {
			return err
		}
	}
	c := release(releaseAndUnregister, own, 0)
	c.effect = registration
	if err := n.run(ctx, c); err != nil {
		return err
	}
	n.registered(0)
	return nil
}
