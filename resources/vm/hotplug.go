package vm

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorate/host/qemu/qmp"
)

// How long a guest may take to release a device, and how often this is checked. A Linux guest takes up to 8
// s, because it waits 5 s for a second press of the slot's attention button.
const (
	releaseTimeout = 20 * time.Second
	releasePoll    = 50 * time.Millisecond
)

// Reasons why a change to a running VM takes effect only at its next start.
const (
	whyNoPorts  = "it was started without free slots for more devices"
	whySATA     = "sata disks cannot be added or removed while it runs"
	whyFixed    = "it was started with the device in a slot that does not support hot-plug"
	whySilent   = "its QEMU does not respond"
	whyUsed     = "its guest has not released the device yet"
	whyOpen     = "its QEMU has not confirmed that the disk's file is closed"
	whyLayers   = "a disk that is based on another image cannot be added while it runs"
	whyNoWindow = "the free slot has no I/O window, which Windows may need for an e1000e"
	whySATASize = "its guest does not see the new size of a sata disk yet"
)

// current returns the VM's current record.
func (m *Machine) current() record {
	if r := m.changed.Load(); r != nil {
		return *r
	}
	return m.record
}

// updateRecord changes and saves the VM's record.
func (m *Machine) updateRecord(change func(*record)) error {
	m.recording.Lock()
	defer m.recording.Unlock()
	r := m.current()
	change(&r)
	if err := r.save(m.paths); err != nil {
		return err
	}
	m.changed.Store(&r)
	return nil
}

// rerecordDevices stores the disks and NICs of s in the VM's record.
func (m *Machine) rerecordDevices(s Settings) error {
	return m.updateRecord(func(r *record) { r.Settings.Disks, r.Settings.Networks = s.Disks, s.Networks })
}

// diskID and cardID are the identifiers of devices that have a slot.
func (s Settings) diskID(i int) string { return fmt.Sprintf("disk%d-dev", s.number(i)) }
func (s Settings) cardID(i int) string { return fmt.Sprintf("net%d-dev", s.cardNumber(i)) }

// plugged returns the settings without the devices that QEMU does not have. The record may list extra devices
// after a crash during a change, or when a guest has released a device late.
func (s Settings) plugged(ctx context.Context, q *qmp.Monitor) (Settings, error) {
	if !s.slotted() {
		return s, nil
	}
	has, err := q.QueryDevices(ctx)
	if err != nil {
		return s, err
	}
	all := s
	s.Disks, s.Networks = nil, nil
	for i, d := range all.Disks {
		if d.Slot == 0 || d.bus() == Flash || has[all.diskID(i)] {
			s.Disks = append(s.Disks, d)
		}
	}
	for i, n := range all.Networks {
		if n.Slot == 0 || has[all.cardID(i)] {
			s.Networks = append(s.Networks, n)
		}
	}
	return s, nil
}

// deviceOptions are the options of -device in the form of QMP. They have no bootindex: that of a
// device that was removed may have been given to another one.
func deviceOptions(option string) map[string]any {
	driver, rest, _ := strings.Cut(option, ",")
	out := map[string]any{"driver": driver}
	for part := range strings.SplitSeq(rest, ",") {
		key, value, _ := strings.Cut(part, "=")
		n, err := strconv.ParseInt(value, 10, 64)
		switch {
		case key == "serial": // text, even if it has only digits
			out[key] = value
		case err == nil:
			out[key] = n
		case value == "on" || value == "off":
			out[key] = value == "on"
		default:
			out[key] = value
		}
	}
	delete(out, "bootindex")
	return out
}

// present returns the settings with the devices that the VM currently has.
func (m *Machine) present(ctx context.Context) (s Settings, err error) {
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error { s, err = m.Settings().plugged(ctx, q); return err })
	return s, err
}

// AddDisk hot-plugs a disk into the slot given in its settings. why is set if the VM gets the disk only at
// its next start. After an error, the VM does not have the disk.
func (m *Machine) AddDisk(ctx context.Context, d Disk) (why string, err error) {
	present, err := m.present(ctx)
	switch {
	case err != nil:
		return whySilent, nil //nolint:nilerr // it says what it means for the machine
	case !present.slotted():
		return whyNoPorts, nil
	case d.bus() == SATA:
		return whySATA, nil
	}
	files, err := m.host.checkAccess(m.Folder(), d.Path)
	if err != nil {
		return "", err
	}
	defer files.close()
	if below, err := layers(files, m.Folder(), d); err != nil {
		return "", err
	} else if len(below) > 0 {
		return whyLayers, nil
	}
	if d.Format == "raw" {
		if err := wholeBlocks(files.at(resolve(m.Folder(), d.Path))); err != nil {
			return "", err
		}
	}
	with := present
	with.Disks = append(slices.Clone(present.Disks), d)
	i := len(with.Disks) - 1
	// Update the record first: a migration target may have a device that the source lacks, but must have
	// every device that the source has.
	if err := m.rerecordDevices(with); err != nil {
		return "", err
	}
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
		if err := closeUnused(ctx, q, diskNode); err != nil { // an interrupted change may have left the file open
			return err
		}
		if err := m.openImage(ctx, q, fmt.Sprintf("disk%d", with.number(i)), resolve(m.Folder(), d.Path), d.Format, files); err != nil {
			return err
		}
		return q.DeviceAdd(ctx, deviceOptions(with.diskDevice(i)[1]))
	})
	why, err = m.hotplugResult(ctx, with.diskID(i), err, func(q *qmp.Monitor) error {
		return errors.Join(closeUnused(ctx, q, diskNode), m.rerecordDevices(present))
	})
	if why != "" || err != nil || !d.limited() {
		return why, err
	}
	if m.withMonitor(ctx, func(q *qmp.Monitor) error { return with.throttle(ctx, q, i) }) != nil {
		return whySilent, nil
	}
	return "", nil
}

// hotplugResult determines whether a device was added, given the attempt's error. undo cleans up after a
// failed attempt.
func (m *Machine) hotplugResult(ctx context.Context, id string, err error, undo func(*qmp.Monitor) error) (why string, _ error) {
	if err == nil {
		return "", nil
	}
	there := false
	silent := m.withMonitor(ctx, func(q *qmp.Monitor) error { // QEMU responds in order, so this shows the attempt's outcome
		has, err := q.QueryDevices(ctx)
		there = has[id]
		return err
	})
	switch {
	case silent != nil:
		return whySilent, nil
	case there:
		return "", nil
	}
	return "", errors.Join(err, m.withMonitor(ctx, undo))
}

// release asks the guest to release a device, and waits. why is set if the guest has not released it; it
// still may, and otherwise the device is gone at the next start.
func (m *Machine) release(ctx context.Context, id string) (why string) {
	why = whySilent
	_ = m.withMonitor(ctx, func(q *qmp.Monitor) error { // why explains an error
		has, err := q.QueryDevices(ctx)
		if err != nil {
			return err
		}
		if !has[id] {
			why = ""
			return nil
		}
		refused := q.DeviceDel(ctx, id) // the guest may have been asked before, and not have released the device yet
		why = whyUsed
		tick := time.NewTicker(releasePoll)
		defer tick.Stop()
		for until := time.Now().Add(releaseTimeout); ; {
			has, err := q.QueryDevices(ctx)
			if err != nil {
				return err
			}
			if !has[id] {
				why = ""
				return nil
			}
			if refused != nil || time.Now().After(until) {
				return nil
			}
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
			}
		}
	})
	return why
}

// RemoveDisk hot-unplugs a disk. why is set if the disk may remain until the next start.
func (m *Machine) RemoveDisk(ctx context.Context, path string) (why string, err error) {
	present, err := m.present(ctx)
	if err != nil {
		return whySilent, nil //nolint:nilerr // it says what it means for the machine
	}
	i := slices.IndexFunc(present.Disks, func(d Disk) bool { return d.Path == path })
	switch {
	case i < 0: // the device was pending until the next start
	case present.Disks[i].Slot == 0:
		return whyFixed, nil
	case present.Disks[i].bus() == SATA:
		return whySATA, nil
	default:
		if why := m.release(ctx, present.diskID(i)); why != "" {
			return why, nil
		}
		if m.withMonitor(ctx, func(q *qmp.Monitor) error { return awaitUnused(ctx, q, present.number(i)) }) != nil {
			return whyOpen, nil //nolint:nilerr // the device is gone, and its file is closed at the next start
		}
	}
	if err := m.withMonitor(ctx, func(q *qmp.Monitor) error { return closeUnused(ctx, q, diskNode) }); err != nil {
		return whySilent, nil //nolint:nilerr // the device is gone, and its file is closed at the next start
	}
	present.Disks = slices.DeleteFunc(slices.Clone(present.Disks), func(d Disk) bool { return d.Path == path })
	return "", m.rerecordDevices(present)
}

// awaitUnused waits until a removed device has given up the disk with that number. QEMU frees a device only after a grace period of
// RCU (bus_remove_child in hw/core/qdev.c), and until then the disk's file cannot be closed.
func awaitUnused(ctx context.Context, q *qmp.Monitor, disk int) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for {
		chains, err := q.QueryChains(ctx)
		if err != nil || !slices.ContainsFunc(slices.Concat(chains...), func(node string) bool { return isNodeOf(node, disk) }) {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(releasePoll):
		}
	}
}

// GrowDisk enlarges a disk of the running VM to its size in the new settings. why is set if the guest sees
// the new size only at the next start.
func (m *Machine) GrowDisk(ctx context.Context, d Disk) (why string, err error) {
	present, err := m.present(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(present.Disks, func(other Disk) bool { return other.Path == d.Path })
	if i < 0 { // the disk is pending until the next start
		return "", m.host.Grow(ctx, m.Folder(), d)
	}
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
		using, err := q.QueryBlock(ctx)
		if err != nil {
			return err
		}
		at := diskAt(using, present.number(i))
		if at < 0 {
			return fmt.Errorf("its QEMU does not have %s", d.Path)
		}
		return q.BlockResize(ctx, using[at].Name, d.Size)
	})
	if err != nil {
		return "", err
	}
	if d.bus() == SATA {
		return whySATASize, nil
	}
	present.Disks = slices.Clone(present.Disks)
	present.Disks[i].Size = d.Size
	return "", m.rerecordDevices(present)
}

// openImage has QEMU open a disk's file as a block node. A file that was already checked is opened through
// files.
func (m *Machine) openImage(ctx context.Context, q *qmp.Monitor, node, path, format string, files allowedFiles) error {
	return m.openLayer(ctx, q, node, path, files, map[string]any{"driver": format})
}

// openLayer is openImage with options for the node of the format.
func (m *Machine) openLayer(ctx context.Context, q *qmp.Monitor, node, path string, files allowedFiles, options map[string]any) error {
	direct := map[string]any{"direct": true}
	format, _ := options["driver"].(string)
	file, err := m.passFile(ctx, q, node, path, files, diskFlags)
	if err == nil {
		err = q.BlockdevAdd(ctx, map[string]any{
			"driver": "file", "node-name": node + "-file", "aio": AIOFor(format), "locking": "on", "cache": direct, "discard": "unmap",
			"filename": file,
		})
	}
	if err == nil {
		maps.Copy(options, map[string]any{"node-name": node, "file": node + "-file", "cache": direct, "discard": "unmap"})
		err = q.BlockdevAdd(ctx, options)
	}
	return err
}
