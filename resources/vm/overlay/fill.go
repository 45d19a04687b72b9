package overlay

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/resources/vm"
)

// fillLock is locked while the files of the disks are filled. A node that hangs in a write holds it, so no other node can complete
// the copy and merge the guest's data, which that write would then overwrite. The disks have QEMU's locks.
const fillLock = vm.CheckpointFolder + "/fill.lock"

// OpenToFill opens layer 0 of each disk for writing, to the exclusion of other nodes.
func (d Disks) OpenToFill() (files []*os.File, release func(), err error) {
	lock, err := d.open(fillLock, os.O_CREATE|os.O_RDWR)
	if err != nil {
		return nil, nil, err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = lock.Close() // nothing was written
		return nil, nil, fmt.Errorf("another node still writes to the disks: %w", err)
	}
	opened := []*os.File{lock}
	release = func() {
		for _, f := range slices.Backward(opened) { // the lock last
			_ = f.Close() // the caller has synced what it counts on
		}
	}
	for _, disk := range d.All {
		f, err := d.open(disk.Path, os.O_RDWR)
		if err != nil {
			release()
			return nil, nil, err
		}
		opened = append(opened, f)
	}
	return opened[1:], release, nil
}

// RemoveFillLock removes what OpenToFill has left in the directory of a VM whose disks are complete.
func RemoveFillLock(folder string) {
	_ = beneath.In(folder, vm.CheckpointFolder, 0, func(dir string) error { // usually there is no lock
		return os.Remove(filepath.Join(dir, filepath.Base(fillLock)))
	})
}
