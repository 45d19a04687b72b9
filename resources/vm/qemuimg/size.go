package qemuimg

import "os"

// DiskBlock is the granularity of a disk's size, in bytes. QEMU refuses a disk whose last block is incomplete
// on its file system (O_DIRECT, open(2)). The largest blocks have 4096 bytes: those of our volumes, and of
// disks with 4 KiB sectors. Disks may move between volumes.
const DiskBlock = 4096

// DiskSize is the size of a disk for a requested size: the same or slightly more.
func DiskSize(bytes int64) int64 {
	if over := bytes % DiskBlock; over > 0 && bytes <= 1<<63-1-DiskBlock {
		return bytes - over + DiskBlock
	}
	return bytes
}

// reopen opens an open file again with other flags, even if its name now refers to another file.
func reopen(f *os.File, flags int) (*os.File, error) { return os.OpenFile(SamePath(f), flags, 0) }
