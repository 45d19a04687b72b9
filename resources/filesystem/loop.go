package filesystem

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
)

// loopTries is how often another loop device is requested if some other process takes it first.
const loopTries = 16

// mount mounts the image with a loop device, which is removed with the mount. mount(8) would first access the
// files of all existing loop devices, and block on any file that does not respond.
func (f Filesystem) mount(image, point *os.File, kind, options string) error {
	device, err := loop(image)
	if err != nil {
		return fmt.Errorf("make a loop device of %s: %w", f.Image, err)
	}
	defer device.Close()
	if err := unix.Mount(device.Name(), beneath.Path(point), kind, withoutPrivileges, options); err != nil {
		return fmt.Errorf("mount %s at %s: %w", f.Image, f.Mount, err)
	}
	_, err = f.mounts() // which remembers the device
	return err
}

// withoutPrivileges are the flags of every mount: a user may have chosen the owners and modes of the files.
const withoutPrivileges = unix.MS_NOSUID | unix.MS_NODEV

// loop returns a device for an image, which exists as long as it is open or mounted. With direct
// I/O, the device forwards many requests at once; without it, one after the other.
func loop(image *os.File) (*os.File, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	for range loopTries {
		var n int
		if n, err = unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE); err != nil {
			return nil, err
		}
		var device *os.File
		if device, err = os.OpenFile(fmt.Sprintf("/dev/loop%d", n), os.O_RDWR, 0); err != nil {
			return nil, err
		}
		c := unix.LoopConfig{
			Fd: uint32(image.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO},
		} //nolint:gosec // descriptors are small
		copy(c.Info.File_name[:unix.LO_NAME_SIZE-1], image.Name())
		if err = unix.IoctlLoopConfigure(int(device.Fd()), &c); err == nil {
			return device, nil
		}
		_ = device.Close()
		if !errors.Is(err, unix.EBUSY) {
			return nil, err
		}
	}
	return nil, err
}

// loopDevice is a loop device for as long as it has one image. Its number may then be used for another.
type loopDevice struct {
	major, minor int
	// sequence differs for each use of a device (diskseq in Linux's Documentation/ABI/stable/sysfs-block, since 5.15).
	sequence string
}

// attribute reads a file of the device in /sys. LOOP_GET_STATUS64 would query the image's file system, which may hang.
func (d loopDevice) attribute(name string) (string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/%s", d.major, d.minor, name))
	return strings.TrimSpace(string(text)), err
}

// attached reports whether the device still has the same image.
func (d loopDevice) attached() bool {
	image, _ := d.attribute("loop/backing_file")
	sequence, _ := d.attribute("diskseq")
	return image != "" && sequence == d.sequence
}

// cutSize is the size of a device that is cut off, in bytes. It is less than a block of a file system, and not 0, which
// means no limit.
const cutSize = 512

func (d loopDevice) isCut() bool {
	limit, _ := d.attribute("loop/sizelimit")
	return limit == strconv.Itoa(cutSize)
}

// writes reports whether a file system can still write through the device.
func (d loopDevice) writes() bool { return d.attached() && !d.isCut() }

// open opens the device, which keeps its image while it is open. The file is nil if the image is gone already.
func (d loopDevice) open() (*os.File, error) {
	if !d.attached() {
		return nil, nil
	}
	name, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", d.major, d.minor))
	var device *os.File
	if err == nil {
		device, err = os.OpenFile(filepath.Join("/dev", filepath.Base(name)), os.O_RDWR, 0)
	}
	switch {
	case errors.Is(err, unix.ENXIO):
		return nil, nil
	case err != nil:
		return nil, err
	case !d.attached():
		return nil, device.Close()
	}
	return device, nil
}

// cutOff makes every further request to the device fail, and waits for those in progress. It needs no mount point, and so
// also stops a file system that is hidden, was unmounted lazily, or is mounted in another namespace.
func (d loopDevice) cutOff() error {
	device, err := d.open()
	if device == nil {
		return err
	}
	defer device.Close()
	// The device's cache is written first, so that the kernel does not do it later. An error
	// because the volume is gone is harmless.
	_ = device.Sync()
	// The device has a separate queue for each cgroup, and a flush overtakes the writes of the other queues. Setting its
	// status waits for all requests first (loop_set_status in Linux's drivers/block/loop.c, since 4.11). The second call
	// waits for those that had passed the check of the size when the first began.
	info := unix.LoopInfo64{Sizelimit: cutSize, Flags: unix.LO_FLAGS_AUTOCLEAR}
	offset, _ := d.attribute("loop/offset") // root may have mounted a partition of an image
	info.Offset, _ = strconv.ParseUint(offset, 10, 64)
	image, _ := d.attribute("loop/backing_file")
	copy(info.File_name[:unix.LO_NAME_SIZE-1], imageName(image))
	for range 2 {
		err := unix.IoctlLoopSetStatus64(int(device.Fd()), &info)
		if err != nil && !errors.Is(err, unix.ENXIO) { // its image was removed: no requests are left
			return fmt.Errorf("stop the requests of %s: %w", device.Name(), err)
		}
	}
	return nil
}

// imageName returns the image of a loop device from /sys.
func imageName(backingFile string) string { return strings.TrimSuffix(backingFile, " (deleted)") }
