package kernel

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/host/mounts/mounttable"

	"golang.org/x/sys/unix"
)

// ErrInUse means that the server uses a device for something else.
var ErrInUse = errors.New("this server uses it")

// checkWholeLUN rejects a device that is part of a LUN, or consists of several LUNs.
func (d Device) checkWholeLUN() error {
	switch {
	case d.has("partition"):
		return errors.New("it is a partition: name the whole LUN")
	case d.has("dm") && !d.multipath():
		return errors.New("it is a device of the device mapper, but not of dm-multipath: name the whole LUN")
	case d.multipath() && slices.ContainsFunc(d.paths(), Device.IsNVMe):
		return errors.New("dm-multipath is not supported for NVMe: exclude the namespace in /etc/multipath.conf, and use the kernel's own " +
			"multipathing (nvme_core.multipath=Y)")
	}
	return nil
}

// identity returns the kernel's wwid for the LUN of a path, or "".
func (d Device) identity() string { return cmp.Or(d.Attribute("device/wwid"), d.Attribute("wwid")) }

// family returns all devices that lead to the same LUN: dm-multipath maps, their paths, and other paths.
func (d Device) family() []Device {
	top := d.top()
	out := []Device{top}
	paths := top.paths()
	if len(paths) == 0 {
		return out
	}
	id := paths[0].identity()
	for _, name := range names(d.tree.path("sys/class/block")) {
		other := Device{d.tree, name}
		// The paths of the kernel's own multipathing of NVMe are hidden, and have no number.
		if !slices.Contains(paths, other) && (id == "" || other.identity() != id || !other.has("dev")) {
			continue
		}
		for _, add := range []Device{other, other.top()} {
			if !slices.Contains(out, add) {
				out = append(out, add)
			}
		}
	}
	return out
}

// Unclaimed returns an error unless the device is a whole LUN that the kernel does not use over any
// path: as a file system, as swap space, or below another device.
func (d Device) Unclaimed() error {
	if err := d.top().checkWholeLUN(); err != nil {
		return err
	}
	family := d.family()
	for _, member := range family {
		for _, part := range append(member.partitions(), member) {
			if why := part.claim(); why != "" {
				return fmt.Errorf("%w: %s", ErrInUse, why)
			}
		}
	}
	for _, member := range family {
		if member.top() == member && member.busy() {
			return fmt.Errorf("%w: /dev/%s is busy, as with swap space or a file system", ErrInUse, member.Name)
		}
	}
	return nil
}

// claim describes what uses a device, according to sysfs and this process's mount table.
func (d Device) claim() string {
	for _, h := range d.related("holders") {
		if !h.multipath() {
			return fmt.Sprintf("/dev/%s is made of /dev/%s", h.Name, d.Name)
		}
	}
	mounts, _ := mounttable.ReadAt(d.tree.path("proc")) // without the table, the exclusive open still detects a mount
	for _, m := range mounts {
		if m.Device == d.Attribute("dev") {
			return fmt.Sprintf("/dev/%s is mounted at %s", d.Name, m.Point)
		}
	}
	for _, name := range names(d.tree.path("sys/class/block")) {
		if strings.HasPrefix(name, "loop") && (Device{d.tree, name}).Attribute("loop/backing_file") == "/dev/"+d.Name {
			return fmt.Sprintf("/dev/%s is made of /dev/%s", name, d.Name)
		}
	}
	return ""
}

// busy detects all other claims, including those on a partition or in other mount namespaces, because they
// make an exclusive open fail (open(2), O_EXCL). It retries, since another process may run the same test.
func (d Device) busy() bool {
	const tries, pause = 5, 20 * time.Millisecond
	for range tries {
		fd, err := unix.Open(d.tree.path("dev", d.Name), unix.O_RDONLY|unix.O_EXCL|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err == nil {
			_ = unix.Close(fd)
		}
		if !errors.Is(err, unix.EBUSY) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}
