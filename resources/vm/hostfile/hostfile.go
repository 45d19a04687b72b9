// Package hostfile opens files of the host for a QEMU that has no permission to open them.
package hostfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Patiently runs a file operation that may hang, and waits until ctx is done. A result that arrives later is
// passed to late for cleanup: a disk that stayed open would keep its lock after QEMU exits.
func Patiently[T any](ctx context.Context, do func() (T, error), late func(T)) (T, error) {
	type result struct {
		what T
		err  error
	}
	r, err := Await(ctx, func() (result, error) {
		what, err := do()
		return result{what, err}, nil // late gets the result of a failure too
	}, func(r result) { late(r.what) })
	if err != nil {
		return r.what, fmt.Errorf("vm: cannot open the VM's files: %w", err)
	}
	return r.what, r.err
}

// CloseAll closes files to which this process has not written.
func CloseAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close() // nothing was written
	}
}

// Open opens a file as root for QEMU, which checks the type of the file itself. If the file is
// a pipe by mistake, this does not wait.
func Open(path string, flags int) (*os.File, error) {
	const private = 0o600 // for a log, which is created
	fd, err := -1, error(unix.EINTR)
	for errors.Is(err, unix.EINTR) {
		fd, err = unix.Open(path, flags|unix.O_CLOEXEC|unix.O_NOCTTY|unix.O_NONBLOCK, private)
	}
	if errors.Is(err, unix.EINVAL) && flags&unix.O_DIRECT != 0 {
		err = fmt.Errorf("its file system does not support direct I/O (O_DIRECT), which disks need: move it to another file system: %w", err)
	}
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// OpenPrivate is Open for files to which a VM writes. It removes the permissions of all
// other users, because other VMs run as such users. A share may refuse that.
func OpenPrivate(path string, flags int) (*os.File, error) {
	f, err := Open(path, flags)
	if err != nil || flags&unix.O_ACCMODE == unix.O_RDONLY {
		return f, err
	}
	if info, err := f.Stat(); err == nil && info.Mode().Perm()&0o007 != 0 {
		_ = f.Chmod(info.Mode().Perm() &^ 0o007)
	}
	return f, nil
}

// InMemory returns a copy of a file that QEMU can open by its descriptor's path: the code that boots a kernel
// opens files only by name, and an initial RAM disk stays mapped as long as the VM runs.
func InMemory(path string) (*os.File, error) {
	from, err := Open(path, unix.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	fd, err := unix.MemfdCreate("boot", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, fmt.Errorf("vm: allocate memory for %s: %w", path, err)
	}
	to := os.NewFile(uintptr(fd), path)
	_, err = io.Copy(to, from)
	if err == nil {
		_, err = unix.FcntlInt(to.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_WRITE|unix.F_SEAL_GROW|unix.F_SEAL_SHRINK|unix.F_SEAL_SEAL)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("vm: copy %s to memory: %w", path, err), to.Close())
	}
	return to, nil
}
