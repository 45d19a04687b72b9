package filesystem

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// loopTries is how often another loop device is requested if some other process takes it first.
const loopTries = 16

// mount mounts the image with a loop device, which is removed with the mount. mount(8) would first access the
// files of all existing loop devices, and block on any file that does not respond.
func (f Filesystem) mount(kind, options string) error {
	image, err := os.OpenFile(f.Image, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer image.Close()
	device, err := loop(image)
	if err != nil {
		return fmt.Errorf("make a loop device of %s: %w", f.Image, err)
	}
	defer device.Close()
	if err := unix.Mount(device.Name(), f.Mount, kind, 0, options); err != nil {
		return fmt.Errorf("mount %s at %s: %w", f.Image, f.Mount, err)
	}
	return nil
}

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

// drain waits until a loop device has finished all its requests. The device has a separate queue for each
// cgroup, and a flush overtakes the writes of the other queues. Setting its status, here to the same value,
// waits for all requests first (loop_set_status in Linux's drivers/block/loop.c, since 4.11). The status is
// read from /sys, because LOOP_GET_STATUS64 queries the image's file system, which may hang.
func drain(device *os.File) error {
	dir := filepath.Join("/sys/block", filepath.Base(device.Name()), "loop")
	var info unix.LoopInfo64
	name, err := os.ReadFile(filepath.Join(dir, "backing_file"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the device is not a loop device, or no longer has an image
	}
	copy(info.File_name[:unix.LO_NAME_SIZE-1], imageName(name))
	number := func(file string) (n uint64) {
		b, rerr := os.ReadFile(filepath.Join(dir, file))
		if rerr == nil {
			n, rerr = strconv.ParseUint(string(bytes.TrimSpace(b)), 10, 64)
		}
		err = errors.Join(err, rerr)
		return n
	}
	info.Offset, info.Sizelimit = number("offset"), number("sizelimit")
	info.Flags = uint32(
		number("autoclear")*unix.LO_FLAGS_AUTOCLEAR | number("partscan")*unix.LO_FLAGS_PARTSCAN) //nolint:gosec // each is 0 or 1
	if err == nil {
		err = unix.IoctlLoopSetStatus64(int(device.Fd()), &info)
	}
	if err != nil && !errors.Is(err, unix.ENXIO) { // its image was removed: no requests are left
		return fmt.Errorf("wait for the requests of %s: %w", device.Name(), err)
	}
	return nil
}

// imageName returns the image of a loop device from /sys.
func imageName(b []byte) string {
	return strings.TrimSuffix(strings.TrimSpace(string(b)), " (deleted)")
}
