package vm

import (
	"errors"

	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/qemuimg"

	"golang.org/x/sys/unix"
)

// diskBlock is the granularity of a disk's size, in bytes.
const diskBlock = qemuimg.DiskBlock

// DiskSize is the size of a disk for a requested size: the same or slightly more.
func DiskSize(bytes int64) int64 { return qemuimg.DiskSize(bytes) }

// wholeBlocks extends a disk's file to a whole block if its size was changed by hand. It never shortens the
// file. The size of a device cannot be changed.
func wholeBlocks(path string) error {
	f, err := hostfile.Open(path, unix.O_RDWR)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() && info.Size() != DiskSize(info.Size()) {
		err = f.Truncate(DiskSize(info.Size()))
	}
	return errors.Join(err, f.Close())
}
