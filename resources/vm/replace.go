package vm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
)

// replaceFolder puts a complete directory from beginCreate in the place of a VM's directory. It returns where the previous directory
// is now; a sweep may remove it there.
//
// The two are exchanged in one step, because a sweep would remove both after a crash between two renames. Only a file system that
// cannot do that, such as NFS, has that risk (rename(2), RENAME_EXCHANGE and EINVAL).
func replaceFolder(tmp, folder string) (previous string, err error) {
	// A sweep removes a directory with the name of tmp only if it has this file. A full volume must not prevent the exchange.
	if lock, err := beneath.File(filepath.Join(folder, makingLock), os.O_RDWR|os.O_CREATE, 0o600); err == nil {
		_ = lock.Close() // nothing was written
	}
	previous = deletedName(folder)
	switch err := unix.Renameat2(unix.AT_FDCWD, tmp, unix.AT_FDCWD, folder, unix.RENAME_EXCHANGE); {
	case err == nil:
		_ = publish(tmp, previous) // after an error it is left to a sweep
		return previous, nil
	case !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOSYS):
		return "", fmt.Errorf("vm: replace %s: %w", folder, err)
	}
	if err := publish(folder, previous); err != nil {
		return "", err
	}
	if err := publish(tmp, folder); err != nil {
		return "", errors.Join(err, publish(previous, folder))
	}
	return previous, nil
}
