package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"

	"quorate/host/qemu/qmp"
)

// An attached disk exists only in the VM's process, and not in its settings. It is on USB or SCSI, from which QEMU removes a device
// without the guest's consent. Its errors go to the guest, and never pause it.

// USB is the bus of an attached disk for a guest without virtio drivers.
const USB = "usb"

// usbDisk is QEMU's driver of such a disk.
const usbDisk = "usb-storage"

// attachedName matches the block nodes and devices of attached disks. The first number is the ID of their attachment.
var attachedName = regexp.MustCompile(`^attached(\d+)-\d+(-source|-dev)?$`)

// The SCSI IDs of attached disks are above those of the VM's own. virtio-scsi has 256 (VIRTIO_SCSI_MAX_TARGET in QEMU).
const (
	firstAttachedID = 224
	lastAttachedID  = 255
)

// AttachedDisk is a disk that a running VM reads from an NBD server, and whose changes are discarded.
type AttachedDisk struct {
	// Server is a socket that is connected to the server, and Export the name of the disk there.
	Server *os.File
	Export string
	// Overlay is an empty qcow2 image of the disk's size.
	Overlay *os.File
	// LogicalSectorSize is as in Disk.
	LogicalSectorSize int
}

// AttachBus returns the bus on which the running VM can get an attached disk. wanted may be empty.
func (s Settings) AttachBus(wanted string) (string, error) {
	has := map[string]bool{USB: s.Tablet, SCSI: s.slotted() || s.SCSIDrive != 0}
	usesSCSI := slices.ContainsFunc(s.Disks, func(d Disk) bool { return d.Bus == SCSI })
	if wanted == "" { // Windows has a driver for USB storage; the kernels of many cloud images have only that for virtio SCSI
		wanted = SCSI
		if s.OS == "windows" && !usesSCSI || !has[SCSI] {
			wanted = USB
		}
	}
	switch {
	case wanted != USB && wanted != SCSI:
		return "", fmt.Errorf("the bus %q is neither usb nor scsi", wanted)
	case has[wanted]:
		return wanted, nil
	case wanted == SCSI:
		return "", errors.New("it was started without a SCSI controller: use --controller usb")
	}
	return "", errors.New("it was started without a USB controller: use --controller scsi if the guest has a driver for virtio SCSI, " +
		"or run `clusterctl vm set NAME --upgrade-devices`, and stop and start it")
}

// Attach hot-plugs disks under an ID. reset has an event when the guest reboots, and is closed with QEMU's monitor or by done.
// Detach must follow, also after an error.
func (m *Machine) Attach(ctx context.Context, id uint64, bus string, disks []AttachedDisk) (
	reset <-chan qmp.Event, done func(), err error,
) {
	done = func() {}
	err = m.withMonitor(ctx, func(q *qmp.Monitor) (err error) {
		var ports []string
		if bus == USB {
			if ports, err = m.Settings().usbPortsFor(ctx, q, len(disks)); err != nil {
				return err
			}
		}
		resets := q.Subscribe("RESET")
		reset, done = resets.C(), resets.Cancel
		for i, d := range disks {
			node := fmt.Sprintf("attached%d-%d", id, i)
			if err := openAttached(ctx, q, node, d); err != nil {
				return err
			}
			if bus == USB {
				err = d.plugUSB(ctx, q, node, ports[i])
			} else {
				err = d.plugSCSI(ctx, q, node)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return reset, done, err
}

func openAttached(ctx context.Context, q *qmp.Monitor, node string, d AttachedDisk) error {
	if err := q.NameDescriptor(ctx, node, d.Server); err != nil {
		return err
	}
	err := q.BlockdevAdd(ctx, map[string]any{
		"driver": "nbd", "node-name": node + "-source", "read-only": true, "export": d.Export,
		"server": map[string]any{"type": "fd", "str": node},
	})
	if err != nil {
		_ = q.CloseDescriptor(ctx, node) // QEMU may have taken it
		return err
	}
	set, err := q.AddDescriptor(ctx, d.Overlay, node)
	if err != nil {
		return err
	}
	return q.BlockdevAdd(ctx, map[string]any{
		"driver": "qcow2", "node-name": node, "backing": node + "-source", "cache": map[string]bool{"no-flush": true},
		"file": map[string]any{"driver": "file", "filename": fdSet(set), "aio": "threads", "locking": "off"},
	})
}

// usbPortsFor returns free USB ports for a number of disks.
func (s Settings) usbPortsFor(ctx context.Context, q *qmp.Monitor, disks int) ([]string, error) {
	ports, err := s.freeUSBPorts(ctx, q)
	if err != nil || len(ports) >= disks {
		return ports, err
	}
	remedy := "attach fewer disks with --disk, or use --controller scsi"
	if !s.tuned() {
		remedy += fmt.Sprintf(". After its next start it has %d", manyUSBPorts-tabletPort)
	}
	return nil, fmt.Errorf("it has %d free USB ports for %d disks: %s", len(ports), disks, remedy)
}

func (d AttachedDisk) device(node, driver, bus string) map[string]any {
	device := map[string]any{"driver": driver, "bus": bus, "id": node + "-dev", "drive": node, "werror": "report", "rerror": "report"}
	if d.LogicalSectorSize != 0 {
		device["logical_block_size"] = d.LogicalSectorSize
		device["physical_block_size"] = d.LogicalSectorSize
	}
	return device
}

func (d AttachedDisk) plugUSB(ctx context.Context, q *qmp.Monitor, node, port string) error {
	device := d.device(node, usbDisk, "usb.0")
	device["port"] = port
	return q.DeviceAdd(ctx, device)
}

func (d AttachedDisk) plugSCSI(ctx context.Context, q *qmp.Monitor, node string) (err error) {
	device := d.device(node, "scsi-hd", "scsi0.0")
	device["lun"] = 0
	for id := firstAttachedID; id <= lastAttachedID; id++ { // QEMU refuses an ID that is taken
		device["scsi-id"] = id
		err = q.DeviceAdd(ctx, device)
		if _, refused := errors.AsType[*qmp.Error](err); !refused {
			break
		}
	}
	return err
}

// Detach removes the disks of each attachment for whose ID which is true. It can be repeated.
func (m *Machine) Detach(ctx context.Context, which func(id uint64) bool) error {
	chosen := func(name string) bool {
		match := attachedName.FindStringSubmatch(name)
		if match == nil {
			return false
		}
		id, err := strconv.ParseUint(match[1], 10, 64)
		return err == nil && which(id)
	}
	return m.withMonitor(ctx, func(q *qmp.Monitor) error {
		devices, err := q.QueryDevices(ctx)
		for name := range devices {
			if chosen(name) {
				err = cmp.Or(err, q.DeviceDel(ctx, name))
			}
		}
		if err != nil {
			return err
		}
		// QEMU frees a device's node a little after it has removed the device.
		for until := time.Now().Add(releaseTimeout); ; time.Sleep(releasePoll) {
			err := closeAttached(ctx, q, chosen)
			if _, refused := errors.AsType[*qmp.Error](err); !refused || time.Now().After(until) {
				return err
			}
		}
	})
}

func closeAttached(ctx context.Context, q *qmp.Monitor, chosen func(name string) bool) error {
	nodes, err := q.QueryBlockNodes(ctx)
	slices.SortFunc(nodes, func(a, b qmp.BlockNode) int { return cmp.Compare(a.Name, b.Name) }) // an overlay before its source
	for _, n := range nodes {
		if err == nil && chosen(n.Name) {
			err = q.BlockdevDel(ctx, n.Name)
		}
	}
	if err != nil {
		return err
	}
	sets, err := q.QueryDescriptorSets(ctx)
	for _, set := range sets {
		if err == nil && len(set.Descriptors) > 0 && chosen(set.Descriptors[0].Note) {
			err = q.RemoveDescriptorSet(ctx, set.ID)
		}
	}
	return err
}
