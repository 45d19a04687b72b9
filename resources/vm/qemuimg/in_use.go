package qemuimg

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"quorate/host/image"
)

var (
	errBeingWritten = fmt.Errorf("%w: another program is writing to it: shut its VM down first", image.ErrUnfit)
	errChanged      = fmt.Errorf("%w: it was changed during the copy: shut its VM down, or wait until its transfer has ended", image.ErrUnfit)
)

// IsSharingViolation reports whether a file server has refused to open a file that is in use (STATUS_SHARING_VIOLATION in
// fs/smb/client/smb2maperror.c of Linux).
func IsSharingViolation(err error) bool { return errors.Is(err, unix.EBUSY) }

// hasWriteLock tests the byte that a QEMU locks while it may write (RAW_LOCK_PERM_BASE in block/file-posix.c, and BLK_PERM_WRITE).
func hasWriteLock(f *os.File) bool {
	const writePermission = 101
	// SMB can test a lock only by taking it, which would fail the reads of others (cifs_getlk in fs/smb/client/file.c).
	var system unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &system) != nil || system.Type == unix.SMB2_SUPER_MAGIC || system.Type == unix.CIFS_SUPER_MAGIC {
		return false
	}
	lock := unix.Flock_t{Type: unix.F_WRLCK, Start: writePermission, Len: 1}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}
