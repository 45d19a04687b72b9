// Package kernel finds SAN LUNs among the Linux block devices, and reports whether the server uses a device
// for something else. It reads sysfs, /proc and udev's names, and sends no command to any device.
//
// host/disk/san calls it to list LUNs, and host/disk/open and host/disk/nvme call it before they use a device.
//
// Caveats: a SAS adapter shows both the server's own disks and those of a shared enclosure, so for SAS only
// the LUNs of an array are listed. The disks of a virtual server are not listed either. Both kinds can still
// be used by name. A partition or a logical volume forwards root's commands to the whole disk, so it is
// rejected.
package kernel

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Tree is the directory that contains sys, dev and proc.
type Tree string

// Server is the tree of this server.
const Server Tree = "/"

func (t Tree) path(parts ...string) string {
	return filepath.Join(append([]string{string(t)}, parts...)...)
}

// Device is a block device.
type Device struct {
	tree Tree
	// Name is the kernel's device name, such as sdb, dm-3 or nvme0n1.
	Name string
}

// DeviceAt returns the block device that a path leads to. For a /dev/sg, it is the disk of the same
// unit. It returns false if there is none.
func (t Tree) DeviceAt(path string) (Device, bool) {
	var st unix.Stat_t
	if unix.Stat(t.path(path), &st) != nil {
		return Device{}, false
	}
	if kind := st.Mode & unix.S_IFMT; kind == unix.S_IFBLK || kind == unix.S_IFCHR {
		return t.DeviceOf(&st)
	}
	// A fake tree has plain files in place of devices.
	file, err := filepath.EvalSymlinks(t.path(path))
	d := Device{t, filepath.Base(file)}
	return d, err == nil && t != Server && d.has("dev")
}

// DeviceOf is DeviceAt for the status of a device file.
func (t Tree) DeviceOf(st *unix.Stat_t) (Device, bool) {
	number := fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
	if st.Mode&unix.S_IFMT == unix.S_IFBLK {
		dir, err := filepath.EvalSymlinks(t.path("sys/dev/block", number))
		return Device{t, filepath.Base(dir)}, err == nil
	}
	if disks := names(t.path("sys/dev/char", number, "device/block")); len(disks) == 1 {
		return Device{t, disks[0]}, true
	}
	return Device{}, false
}

func (d Device) sys(parts ...string) string {
	return d.tree.path(append([]string{"sys/class/block", d.Name}, parts...)...)
}

// Attribute returns the contents of a file in the device's sysfs directory, or "".
func (d Device) Attribute(name string) string { return text(d.sys(name)) }

// Number is an attribute that is a number, or 0.
func (d Device) Number(name string) int64 {
	n, _ := strconv.ParseInt(d.Attribute(name), 10, 64)
	return max(n, 0)
}

func (d Device) has(name string) bool {
	_, err := os.Stat(d.sys(name))
	return err == nil
}

// related returns the devices listed in one of this device's sysfs directories: holders or slaves.
func (d Device) related(folder string) (out []Device) {
	for _, name := range names(d.sys(folder)) {
		out = append(out, Device{d.tree, name})
	}
	return out
}

func (d Device) partitions() (out []Device) {
	for _, p := range d.related("") {
		if strings.HasPrefix(p.Name, d.Name) && p.has("partition") {
			out = append(out, p)
		}
	}
	return out
}

// multipath reports whether the device is a dm-multipath map, by the prefix that multipathd gives its UUID.
func (d Device) multipath() bool { return strings.HasPrefix(d.Attribute("dm/uuid"), "mpath-") }

// top is the map of dm-multipath that has the device as a path, or the device itself.
func (d Device) top() Device {
	for _, h := range d.related("holders") {
		if h.multipath() {
			return h
		}
	}
	return d
}

// paths returns the paths of a dm-multipath map, or the device itself.
func (d Device) paths() []Device {
	if d.multipath() {
		return d.related("slaves")
	}
	return []Device{d}
}

// IsNVMe reports whether the device is an NVMe namespace.
func (d Device) IsNVMe() bool { return d.has("nsid") }

func text(path string) string {
	b, _ := os.ReadFile(path)
	return strings.TrimSpace(string(b))
}

func names(dir string) (out []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out
}
