// Package filesystem mounts the disks of resource groups: file systems (ext4, XFS) in an image on a shared
// volume or on a whole LUN, mounted only on the node that owns the group.
//
// It keeps no state: a mount outlives clusterd and is found again in the mount table. clusterd decides which
// node may mount; the gate below the mount ensures that a node without a lease cannot write. clusterd calls
// it, and so does noded, which removes the mounts after a lost lease (EndAll).
//
// Caveats: a lazy umount does not stop the use of a file system. A process with an open file continues to
// write, and by then another node may own the image. So a file system that cannot be unmounted is shut down
// first, and its device is drained. The last umount of a file system whose volume is gone blocks until its
// I/O completes, so noded, which serves that I/O, must not wait for the umount.
package filesystem

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/disk"
	"quorate/internal/child"
	"quorate/internal/mounttable"
)

// Filesystem is a file system in an image, with its mount point.
type Filesystem struct{ Image, Mount string }

// Create creates an image of this size, in bytes, with an empty file system. An existing image is not
// changed, and is not an error.
func Create(ctx context.Context, image string, size int64) error {
	if _, err := os.Stat(image); err == nil {
		return nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(image), 0o755); err != nil {
		return err
	}
	// Use a temporary name until the image is complete.
	made := image + ".new"
	f, err := os.OpenFile(made, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600) // its contents are private
	if err != nil {
		return err
	}
	const block = 4096 // the last block is whole, whatever the size: the image is read and written directly
	if err := errors.Join(f.Truncate((size+block-1)/block*block), f.Close()); err != nil {
		return err
	}
	if err := Format(ctx, made, "ext4"); err != nil {
		return errors.Join(err, os.Remove(made))
	}
	return os.Rename(made, image)
}

// Format makes an empty file system, ext4 or xfs, on an image, whatever it contains.
func Format(ctx context.Context, image, kind string) error {
	if kind == "xfs" { // with sectors that suit every LUN
		return run(ctx, "mkfs.xfs", "-q", "-f", "-K", "-s", "size=4096", image)
	}
	return run(ctx, "mkfs.ext4", "-q", "-F", "-E", "nodiscard", image)
}

// run runs a program, and formats its error.
func run(ctx context.Context, name string, args ...string) error {
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := child.Run(cmd); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, bytes.TrimSpace(out.Bytes()))
	}
	return nil
}

// Start checks the file system and mounts it.
func (f Filesystem) Start(ctx context.Context) error {
	info, err := os.Stat(f.Image)
	if err != nil {
		return fmt.Errorf("its image cannot be used: %w", err)
	}
	if mode := info.Mode(); mode.IsRegular() && mode.Perm()&0o007 != 0 { // created by an earlier version
		_ = os.Chmod(f.Image, mode.Perm()&^0o007) // a network share may refuse the change
	}
	if m, err := mountedAt(f.Mount); err != nil || m != nil {
		return errors.Join(err, fmt.Errorf("%s is already mounted at %s", m, f.Mount))
	}
	holds, err := signature(f.Image)
	if err != nil {
		return fmt.Errorf("its image cannot be read: %w", err)
	}
	if err := os.MkdirAll(f.Mount, 0o755); err != nil {
		return err
	}
	switch holds {
	case disk.Ext:
		if err := check(ctx, f.Image); err != nil {
			return err
		}
		return f.mount("ext4", "errors=remount-ro")
	case disk.XFS:
		// This file system needs no fsck: mounting replays the journal, and data is verified when it is read.
		// An earlier instance that was shut down, but is still open in some process, has the same UUID.
		if err := f.mount("xfs", "nouuid"); err != nil {
			return fmt.Errorf("if the file system is damaged, run xfs_repair while the group is off: %w", err)
		}
		return nil
	}
	return fmt.Errorf("%s has no file system that can be mounted; it contains %s", f.Image, cmp.Or(holds, "nothing"))
}

// signature identifies the contents of an image, as disk.Signature does.
func signature(image string) (string, error) {
	f, err := os.Open(image)
	if err != nil {
		return "", err
	}
	defer f.Close()
	head := make([]byte, disk.SignatureSize)
	if _, err := io.ReadFull(f, head); err != nil {
		return "", err
	}
	return disk.Signature(head), nil
}

// check replays the journal and repairs what can be repaired without data loss (fsck(8)).
func check(ctx context.Context, image string) error {
	const mended = 1
	err := run(ctx, "e2fsck", "-p", image)
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == mended {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the file system has errors: run e2fsck %s while the group is off: %w", image, err)
	}
	return nil
}

// busyPause is the time until the next attempt if an umount found open files.
const busyPause = 100 * time.Millisecond

// Stop unmounts the file system. While files are open, it retries until ctx is done.
func (f Filesystem) Stop(ctx context.Context) error {
	for {
		m, err := mountedAt(f.Mount)
		if err != nil || m == nil || m.image != f.Image {
			return err
		}
		err = unix.Unmount(f.Mount, 0)
		if err != nil && !errors.Is(err, unix.EBUSY) {
			return fmt.Errorf("unmount %s: %w", f.Mount, err)
		}
		if err == nil {
			continue // another mount may be underneath
		}
		localServer.releaseClients(m, time.Now())
		select {
		case <-ctx.Done():
			return fmt.Errorf("unmount %s: some files are still open: %w", f.Mount, ctx.Err())
		case <-time.After(busyPause):
		}
	}
}

// Check reports whether the file system is mounted; an error means that it is not writable. Unless quick is
// set, Check also trims the file system once a day.
func (f Filesystem) Check(_ context.Context, quick bool) (bool, error) {
	m, err := mountedAt(f.Mount)
	switch {
	case err != nil:
		return true, err
	case m == nil || m.image != f.Image:
		return false, nil
	case m.readOnly:
		return true, errors.New("its file system had an error and is now read-only")
	}
	if _, err := os.Stat(f.Mount); err != nil { // XFS shuts down if it cannot write its journal
		return true, fmt.Errorf("its file system had an error: %w", err)
	}
	if !quick {
		m.trimWhenDue(time.Now())
	}
	return true, nil
}

// Force shuts the file system down even if files are open. When it returns nil, nothing more is written.
func (f Filesystem) Force(context.Context) error {
	m, err := mountedAt(f.Mount)
	if err != nil || m == nil || m.image != f.Image {
		return err
	}
	return m.end()
}

// EndAll shuts down and unmounts every file system whose image is below a directory.
func EndAll(dir string) error {
	all, err := below(dir)
	errs := []error{err}
	for _, m := range all {
		errs = append(errs, m.end())
	}
	return errors.Join(errs...)
}

// Mounted returns the mount points that EndAll would remove. It does not access them.
func Mounted(dir string) []string {
	all, _ := below(dir)
	var out []string
	for _, m := range all {
		out = append(out, m.at)
	}
	return out
}

// below returns the mounts whose image is below a directory.
func below(dir string) ([]mount, error) {
	all, err := mounts()
	return slices.DeleteFunc(all, func(m mount) bool { return !strings.HasPrefix(m.image, strings.TrimSuffix(dir, "/")+"/") }), err
}

// mount is an entry of the kernel's list for an image.
type mount struct {
	device, image, at string
	major, minor      int // the device's numbers
	readOnly          bool
}

// String implements fmt.Stringer.
func (m *mount) String() string {
	if m == nil {
		return "nothing"
	}
	return m.image
}

// end shuts the file system down, waits for the writes in progress, and unmounts it.
func (m *mount) end() error {
	there, err := m.shutdown()
	if err != nil && !errors.Is(err, unix.EIO) { // the file system was already shut down
		return fmt.Errorf("shut down %s: %w", m.at, err)
	}
	if err == nil && !there {
		return nil
	}
	turn := m.trimLock() // a late trim might hit data of the next node
	turn.Lock()
	defer turn.Unlock()
	device, err := os.OpenFile(m.device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	// The device's cache is written first, so that the kernel does not do it later. An error
	// because the volume is gone is harmless.
	_ = device.Sync()
	if err := drain(device); err != nil {
		return errors.Join(err, device.Close())
	}
	localServer.releaseClients(m, time.Now())
	err = unix.Unmount(m.at, unix.MNT_DETACH)
	if errors.Is(err, unix.EINVAL) { // noded or clusterd has unmounted it concurrently
		err = nil
	}
	return errors.Join(device.Close(), err)
}

// shutdown stops all further writes of the file system. It returns false if the mount point now belongs to
// another file system, which may be the node's own.
func (m *mount) shutdown() (there bool, err error) {
	dir, there, err := m.open()
	if err != nil || !there {
		return false, err
	}
	defer dir.Close()
	// EXT4_IOC_SHUTDOWN, with EXT4_GOING_FLAGS_NOLOGFLUSH; XFS_IOC_GOINGDOWN is the same.
	const shutdown, withoutFlush = 0x8004587d, 2
	return true, unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, withoutFlush)
}

// mountedAt returns the mount at a path, or nil.
func mountedAt(at string) (*mount, error) {
	all, err := mounts()
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].at == at {
			return &all[i], err
		}
	}
	return nil, err
}

// mounts returns the mounts of loop devices and all others, the latest last.
func mounts() ([]mount, error) {
	table, err := mounttable.Read()
	if err != nil {
		return nil, err
	}
	var out []mount
	for _, entry := range table {
		// Since Linux 6.15, ext4 shows emergency_ro or shutdown when it no longer accepts writes.
		readOnly := slices.ContainsFunc([]string{"ro", "emergency_ro", "shutdown"}, entry.Has)
		m := mount{device: entry.Source, image: entry.Source, at: entry.Point, readOnly: readOnly}
		if _, err := fmt.Sscanf(entry.Device, "%d:%d", &m.major, &m.minor); err != nil {
			return nil, fmt.Errorf("the kernel's mount table has the invalid device %q: %w", entry.Device, err)
		}
		if b, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(entry.Source), "loop/backing_file")); err == nil {
			m.image = imageName(b)
		}
		out = append(out, m)
	}
	return out, nil
}
