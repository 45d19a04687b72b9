// Package filesystem mounts the disks of resource groups: file systems (ext4, XFS) in an image on a shared
// volume or on a whole LUN, mounted only on the node that owns the group.
//
// It stores nothing: a mount outlives clusterd and is found again in the mount table, by the image of its loop
// device and never by its mount point. clusterd decides which node may mount; the gate below the mount ensures
// that a node without a lease cannot write. clusterd calls it, and so does noded, which removes the mounts after
// a lost lease (EndAll).
//
// Caveats: a lazy umount does not stop the use of a file system. A process with an open file continues to
// write, and by then another node may own the image. So a file system that cannot be unmounted is shut down
// first, and its device is cut off. The same holds for a copy of the mount in another mount namespace. The last
// umount of a file system whose volume is gone blocks until its I/O completes, so noded, which serves that I/O,
// must not wait for the umount.
package filesystem

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/host/files/beneath"
	"quorate/host/mounts/mounttable"
	"quorate/host/system/child"
)

// Filesystem is a file system in an image, with its mount point.
type Filesystem struct{ Image, Mount string }

// Create creates an image of this size, in bytes, with an empty file system. An existing image is not
// changed, and is not an error.
func Create(ctx context.Context, image string, size int64) error {
	dir, err := beneath.MakeDir(filepath.Dir(image), 0o755)
	if err != nil {
		return err
	}
	defer dir.Close()
	if f, err := beneath.File(image, os.O_RDONLY, 0); err == nil {
		return f.Close()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// Use a temporary name until the image is complete.
	made := image + ".new"
	pinned := func(path string) string { return filepath.Join(beneath.Path(dir), filepath.Base(path)) }
	_ = os.Remove(pinned(made))                                          // if a leftover stays, the next call fails
	f, err := beneath.File(made, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600) // its contents are private
	if err != nil {
		return err
	}
	const block = 4096 // the last block is whole, whatever the size: the image is read and written directly
	if err = f.Truncate((size + block - 1) / block * block); err == nil {
		err = format(ctx, f, "ext4")
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(pinned(made)))
	}
	return os.Rename(pinned(made), pinned(image))
}

// Format makes an empty file system, ext4 or xfs, on an image, whatever it contains.
func Format(ctx context.Context, image, kind string) error {
	f, err := beneath.File(image, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	return format(ctx, f, kind)
}

func format(ctx context.Context, image *os.File, kind string) error {
	if kind == "xfs" { // with sectors that suit every LUN
		return runOn(ctx, image, "mkfs.xfs", "-q", "-f", "-K", "-s", "size=4096")
	}
	return runOn(ctx, image, "mkfs.ext4", "-q", "-F", "-E", "nodiscard")
}

// runOn runs a program whose last argument is an open image, and formats its error.
func runOn(ctx context.Context, image *os.File, name string, args ...string) error {
	const inherited = "/proc/self/fd/3" // the first of ExtraFiles
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, name, append(args, inherited)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.ExtraFiles = []*os.File{image}
	if err := child.Run(cmd); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, strings.ReplaceAll(strings.TrimSpace(out.String()), inherited, image.Name()))
	}
	return nil
}

// Start checks the file system and mounts it, without set-user-ID programs and devices. It follows only root's own links
// to the mount point.
func (f Filesystem) Start(ctx context.Context) error {
	if err := f.endRemains(); err != nil {
		return err
	}
	image, err := f.openImage()
	if err != nil {
		return fmt.Errorf("its image cannot be used: %w", err)
	}
	defer image.Close()
	holds, err := signature(image)
	if err != nil {
		return fmt.Errorf("its image cannot be read: %w", err)
	}
	point, err := beneath.MakeDir(f.Mount, 0o755)
	if err != nil {
		return fmt.Errorf("%s cannot be a mount point: %w", f.Mount, err)
	}
	defer point.Close()
	if err := checkVacant(point); err != nil {
		return err
	}
	switch holds {
	case disk.Ext:
		if err := check(ctx, image); err != nil {
			return err
		}
		return f.mount(image, point, "ext4", "errors=remount-ro")
	case disk.XFS:
		// This file system needs no fsck: mounting replays the journal, and data is verified when it is read.
		// An earlier instance that was shut down, but is still open in some process, has the same UUID.
		if err := f.mount(image, point, "xfs", "nouuid"); err != nil {
			return fmt.Errorf("if the file system is damaged, run xfs_repair while the group is off: %w", err)
		}
		return nil
	}
	return fmt.Errorf("%s has no file system that can be mounted; it contains %s", f.Image, cmp.Or(holds, "nothing"))
}

// endRemains refuses a file system that is mounted, and ends what is left of an earlier mount.
func (f Filesystem) endRemains() error {
	own, err := f.mounts()
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(own, mount.isLive); i >= 0 {
		return fmt.Errorf("%s is already mounted at %s", f.Image, own[i].at)
	}
	return f.end(own)
}

// openImage opens the image for writing. It refuses one whose mount would not be found again.
func (f Filesystem) openImage() (*os.File, error) {
	table, err := mounttable.Read()
	if err != nil {
		return nil, err
	}
	image, err := beneath.File(f.Image, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if at, err := beneath.RealPath(image); err != nil || at != beneath.Canonical(table, f.Image) {
		return nil, errors.Join(fmt.Errorf("a link on its volume leads from %s to %s: move the image itself there", f.Image, at), image.Close())
	}
	if info, err := image.Stat(); err == nil && info.Mode().Perm()&0o007 != 0 { // created by an earlier version
		_ = image.Chmod(info.Mode().Perm() &^ 0o007) // a network share may refuse the change
	}
	return image, nil
}

// checkVacant refuses a mount point at which a mount would hide another. The hidden one could not be unmounted.
func checkVacant(point *os.File) error {
	at, err := beneath.RealPath(point)
	if err != nil {
		return err
	}
	all, _, err := mounts()
	for _, m := range all {
		if m.at == at {
			return fmt.Errorf("%s is already mounted at %s", m.image, at)
		}
	}
	for _, m := range all {
		if isBelow(at, m.at) && !m.cut {
			return fmt.Errorf("a mount at %s would hide %s, which is mounted at %s: choose another mount point, or, "+
				"if that is a disk of the group, let it need this one", at, m.image, m.at)
		}
	}
	return err
}

// signature identifies the contents of an image, as disk.Signature does.
func signature(image *os.File) (string, error) {
	head := make([]byte, disk.SignatureSize)
	if _, err := image.ReadAt(head, 0); err != nil {
		return "", err
	}
	return disk.Signature(head), nil
}

// check replays the journal and repairs what can be repaired without data loss (fsck(8)).
func check(ctx context.Context, image *os.File) error {
	const mended = 1
	err := runOn(ctx, image, "e2fsck", "-p")
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == mended {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the file system has errors: run e2fsck %s while the group is off: %w", image.Name(), err)
	}
	return nil
}

// busyPause is the time until the next attempt if an umount found open files.
const busyPause = 100 * time.Millisecond

// Stop unmounts the file system, wherever it is mounted. While files are open, it retries until ctx is done. When it
// returns nil, nothing more is written.
func (f Filesystem) Stop(ctx context.Context) error {
	for {
		own, err := f.mounts()
		if err != nil {
			return err
		}
		live := slices.DeleteFunc(slices.Clone(own), func(m mount) bool { return m.cut })
		if len(live) == 0 {
			f.awaitRelease(ctx)
			return f.end(own)
		}
		m := live[len(live)-1]
		err = m.unmount()
		if err == nil {
			continue
		}
		if !errors.Is(err, unix.EBUSY) {
			return fmt.Errorf("unmount %s: %w", m.at, err)
		}
		localServer.releaseClients(&m, time.Now())
		select {
		case <-ctx.Done():
			return fmt.Errorf("unmount %s: some files are still open: %w", m.at, ctx.Err())
		case <-time.After(busyPause):
		}
	}
}

// Check reports whether the file system is mounted; an error means that it is not writable. Unless quick is
// set, Check also trims the file system once a day.
func (f Filesystem) Check(_ context.Context, quick bool) (bool, error) {
	own, err := f.mounts()
	if err != nil {
		return true, err
	}
	i := slices.IndexFunc(own, mount.isLive)
	if i < 0 {
		return f.checkUnlisted()
	}
	m := own[i]
	if m.readOnly {
		return true, errors.New("its file system had an error and is now read-only")
	}
	if _, err := os.Lstat(m.at); err != nil { // XFS shuts down if it cannot write its journal
		return true, fmt.Errorf("its file system had an error: %w", err)
	}
	if m.grantsRoot {
		m.restrict()
	}
	if !quick {
		m.trimWhenDue(time.Now())
	}
	return true, nil
}

// checkUnlisted is Check for a file system that is not in the mount table. If it is still in use, it must be stopped.
func (f Filesystem) checkUnlisted() (bool, error) {
	if d, known := f.lastDevice(); known && d.writes() {
		return true, fmt.Errorf("it was unmounted from %s while it was still in use", f.Mount)
	}
	return false, nil
}

// Force shuts the file system down even if files are open. When it returns nil, nothing more is written.
func (f Filesystem) Force(context.Context) error {
	own, err := f.mounts()
	if err != nil {
		return err
	}
	return f.end(own)
}

// end ends the given mounts, and cuts off the last device, which may be in use without a mount in the table.
func (f Filesystem) end(own []mount) error {
	err := endMounts(own)
	if d, known := f.lastDevice(); known {
		err = errors.Join(err, d.cutOff())
	}
	return err
}

// EndAll shuts down and unmounts every file system whose image is below a directory.
func EndAll(dir string) error { return PrepareEnd(dir)() }

// PrepareEnd finds the file systems whose images are below some directories, without accessing them, and returns the
// function that shuts them down and unmounts them. Call it before a volume is unmounted lazily: after that, the kernel
// no longer tells which volume has an image.
func PrepareEnd(dirs ...string) (end func() error) {
	all, err := below(dirs...)
	return func() error { return errors.Join(err, endMounts(all)) }
}

// Mounted returns the mount points that EndAll would remove. It does not access them.
func Mounted(dir string) []string {
	all, _ := below(dir)
	var out []string
	for _, m := range all {
		if m.isLive() {
			out = append(out, m.at)
		}
	}
	return out
}
