package filesystem

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/host/mounts/mounttable"
)

// mount is an entry of the mount table.
type mount struct {
	loopDevice        // only its numbers, if it is another kind of device
	image, at  string // without links
	readOnly   bool
	grantsRoot bool // it lacks nosuid or nodev, as the mounts of earlier versions do
	cut        bool // its device is cut off
}

func (m mount) isLive() bool { return !m.cut }

// mounts returns the mounts of loop devices and all others, the latest last, and the table that lists them.
func mounts() ([]mount, []mounttable.Mount, error) {
	table, err := mounttable.Read()
	if err != nil {
		return nil, nil, err
	}
	var out []mount
	for _, entry := range table {
		// Since Linux 6.15, ext4 shows emergency_ro or shutdown when it no longer accepts writes.
		readOnly := slices.ContainsFunc([]string{"ro", "emergency_ro", "shutdown"}, entry.Has)
		m := mount{image: entry.Source, at: entry.Point, readOnly: readOnly, grantsRoot: !entry.Has("nosuid") || !entry.Has("nodev")}
		if _, err := fmt.Sscanf(entry.Device, "%d:%d", &m.major, &m.minor); err != nil {
			return nil, nil, fmt.Errorf("the kernel's mount table has the invalid device %q: %w", entry.Device, err)
		}
		if image, err := m.attribute("loop/backing_file"); err == nil {
			m.image = imageName(image)
			m.sequence, _ = m.attribute("diskseq")
			m.cut = m.isCut()
		}
		out = append(out, m)
	}
	return out, table, nil
}

func isBelow(dir, path string) bool { return strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/") }

// below returns the mounts whose image is below one of some directories.
func below(dirs ...string) (found []mount, err error) {
	all, table, err := mounts()
	for _, dir := range dirs {
		dir = beneath.Canonical(table, dir)
		for _, m := range all {
			if isBelow(dir, m.image) && m.attached() {
				found = append(found, m)
			}
		}
	}
	return found, err
}

// lastDevices has the loopDevice on which this process last saw each image mounted. A device stays in use without an entry
// in the mount table after a lazy umount, or if another mount namespace has a copy of the mount. A search of all devices
// cannot replace this: it would also find those of other containers, whose images may have the same paths.
var lastDevices sync.Map

func (f Filesystem) lastDevice() (d loopDevice, known bool) {
	stored, _ := lastDevices.Load(f.Image)
	d, known = stored.(loopDevice)
	return d, known
}

// mounts returns the mounts of the file system's image, wherever they are, and remembers their device.
func (f Filesystem) mounts() ([]mount, error) {
	all, table, err := mounts()
	image := beneath.Canonical(table, f.Image)
	last, known := f.lastDevice()
	own := slices.DeleteFunc(all, func(m mount) bool { return m.image != image && (!known || m.loopDevice != last) })
	if i := slices.IndexFunc(own, mount.isLive); i >= 0 && own[i].sequence != "" {
		lastDevices.Store(f.Image, own[i].loopDevice)
	}
	return own, err
}

// releaseTime is how long an unmounted file system may take to release its device before that is cut off. The kernel
// removes the mount namespace of a process that has exited in the background.
const releaseTime = 2 * time.Second

// awaitRelease waits briefly until the last device of an unmounted file system is gone.
func (f Filesystem) awaitRelease(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, releaseTime)
	defer cancel()
	for d, known := f.lastDevice(); known && d.writes(); {
		select {
		case <-ctx.Done():
			return
		case <-time.After(busyPause / 10):
		}
	}
}

// open opens the mount point. The directory is nil if the path leads to another file system by now, perhaps the node's own.
func (m *mount) open() (*os.File, error) {
	pinned, err := m.pin()
	if pinned == nil {
		return nil, err
	}
	defer pinned.Close()
	return beneath.Reopen(pinned, os.O_RDONLY|unix.O_DIRECTORY)
}

// pin is like open, and returns an O_PATH descriptor, which a file system that is shut down does not refuse.
func (m *mount) pin() (*os.File, error) {
	dir, err := beneath.Dir(m.at)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	err = unix.Fstat(int(dir.Fd()), &st)
	if err == nil && int(unix.Major(st.Dev)) == m.major && int(unix.Minor(st.Dev)) == m.minor {
		return dir, nil
	}
	return nil, errors.Join(err, dir.Close())
}

// errHidden means that a mount cannot be reached, because another was mounted over it or over a directory above it.
var errHidden = errors.New("another mount hides it: unmount that first")

// unmount unmounts the file system unless it is in use. It returns nil too if that has been done concurrently.
func (m *mount) unmount() error {
	if dir, _ := m.open(); dir != nil {
		_ = unix.Syncfs(int(dir.Fd())) // umount does not, if another namespace has a copy of the mount
		_ = dir.Close()
	}
	return m.unmountWith(0)
}

// unmountWith calls umount2(2), unless the mount point leads to another file system. A descriptor of the mount itself would
// keep it busy, so the call names it by its parent's.
func (m *mount) unmountWith(flags int) error {
	all, _, err := mounts()
	same := func(o mount) bool { return o.loopDevice == m.loopDevice && o.at == m.at }
	i := slices.IndexFunc(all, same)
	if err != nil || i < 0 {
		return err
	}
	dir, err := m.pin()
	if dir != nil {
		_ = dir.Close() // nothing was written
	} else if !errors.Is(err, unix.EIO) || slices.ContainsFunc(all[i+1:], m.isCoveredBy) { // XFS fails fstat after a shutdown
		return errors.Join(errHidden, err)
	}
	parent, err := beneath.Dir(filepath.Dir(m.at))
	if err != nil {
		return err
	}
	defer parent.Close()
	err = unix.Unmount(filepath.Join(beneath.Path(parent), filepath.Base(m.at)), flags|unix.UMOUNT_NOFOLLOW)
	if errors.Is(err, unix.EINVAL) && flags&unix.MNT_DETACH != 0 { // noded or clusterd has unmounted it concurrently
		return nil
	}
	return err
}

func (m *mount) isCoveredBy(later mount) bool { return later.at == m.at || isBelow(later.at, m.at) }

// endMounts ends mounts, the latest first, since a mount may be on an earlier one.
func endMounts(all []mount) (err error) {
	for _, m := range slices.Backward(all) {
		err = errors.Join(err, m.end())
	}
	return err
}

// end shuts the file system down, cuts its device off, and unmounts it. A hidden mount stays in the table.
func (m *mount) end() error {
	device, err := m.loopDevice.open() // while it is open, no other file system gets its numbers
	if device == nil {
		return err
	}
	defer device.Close()
	m.shutdown()
	turn := m.trimLock() // a late trim might hit data of the next node
	turn.Lock()
	defer turn.Unlock()
	if err := m.cutOff(); err != nil {
		return err
	}
	localServer.releaseClients(m, time.Now())
	if err := m.unmountWith(unix.MNT_DETACH); err != nil && !errors.Is(err, errHidden) {
		return fmt.Errorf("unmount %s: %w", m.at, err)
	}
	return nil
}

// shutdown makes the file system fail all further writes at once, if its mount point can be reached. Otherwise it learns
// from its device that it is cut off.
func (m *mount) shutdown() {
	dir, _ := m.open()
	if dir == nil {
		return
	}
	defer dir.Close()
	// EXT4_IOC_SHUTDOWN, with EXT4_GOING_FLAGS_NOLOGFLUSH; XFS_IOC_GOINGDOWN is the same.
	const shutdown, withoutFlush = 0x8004587d, 2
	_ = unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, withoutFlush)
}

// restrict gives a mount of an earlier version the flags of a new one. After a failure, the next check retries.
func (m *mount) restrict() {
	dir, _ := m.pin()
	if dir == nil {
		return
	}
	defer dir.Close()
	var st unix.Statfs_t
	if unix.Fstatfs(int(dir.Fd()), &st) != nil {
		return
	}
	flags := uintptr(unix.MS_REMOUNT | unix.MS_BIND | withoutPrivileges)
	if st.Flags&unix.ST_NOEXEC != 0 { // a remount clears the flags that it does not name
		flags |= unix.MS_NOEXEC
	}
	_ = unix.Mount("", beneath.Path(dir), "", flags, "")
}
