package block

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// kernel is the part of the kernel that is used here.
type kernel interface {
	// paths returns the devices that lead to the unit at path: the path itself, or those below a
	// dm-multipath device.
	paths(path string) ([]string, error)
	open(path string) (fd int, limit int64, err error)
	close(fd int)
	command(fd int, cdb []byte, dir scsi.Direction, data []byte, timeout time.Duration) (scsi.Result, error)
	reset(fd int) error
	// failures opens the count of the commands on a path that have not ended with GOOD.
	failures(fd int) counter
}

// linux is the real kernel.
type linux struct{}

func (linux) open(path string) (int, int64, error) {
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return -1, 0, err
	}
	var st unix.Stat_t
	if err = unix.Fstat(fd, &st); err == nil && st.Mode&unix.S_IFMT != unix.S_IFBLK && st.Mode&unix.S_IFMT != unix.S_IFCHR {
		err = errors.New("it is not a device")
	}
	if err != nil {
		_ = unix.Close(fd)
		return -1, 0, err
	}
	return fd, maxTransfer(fd, st.Mode&unix.S_IFMT == unix.S_IFCHR, sysfsOf(&st)), nil
}

// sysfsOf returns the directory of a device in sysfs.
func sysfsOf(st *unix.Stat_t) string {
	class := "block"
	if st.Mode&unix.S_IFMT == unix.S_IFCHR {
		class = "char"
	}
	return fmt.Sprintf("/sys/dev/%s/%d:%d", class, unix.Major(st.Rdev), unix.Minor(st.Rdev))
}

// safeTransfer is the size that every host adapter supports, in bytes.
const safeTransfer = 128 << 10

// maxTransfer is how much data one command can have, in bytes: limited by the sectors and segments
// of the device's queue. Memory that is contiguous here may need a segment for each page, and begin
// and end within a page.
func maxTransfer(fd int, char bool, sys string) int64 {
	limit, err := maxBytes(fd, char)
	if err != nil {
		limit = safeTransfer
	}
	segments := int64(0)
	for _, queue := range []string{"queue", "device/block/*/queue"} { // of a disk, and of its /dev/sg
		found, _ := filepath.Glob(filepath.Join(sys, queue, "max_segments"))
		for _, f := range found {
			if b, err := os.ReadFile(f); err == nil {
				segments, _ = strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
			}
		}
	}
	page := int64(os.Getpagesize())
	if segments < 2 {
		return min(limit, safeTransfer)
	}
	return min(limit, (segments-1)*page)
}

func (linux) close(fd int) { _ = unix.Close(fd) }

func (linux) command(fd int, cdb []byte, dir scsi.Direction, data []byte, timeout time.Duration) (scsi.Result, error) {
	return sgIO(fd, cdb, dir, data, timeout)
}

func (linux) reset(fd int) error { return sgReset(fd) }

// paths reads the paths below a dm-multipath device. Commands to the device itself may use a
// different path each time, but a key is registered for a single path.
func (linux) paths(path string) ([]string, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return nil, err
	}
	return below(sysfsOf(&st), path)
}

func below(sys, path string) ([]string, error) {
	// A /dev/sg is replaced by the disk of its unit. On the former, a signal restarts SG_IO while the first
	// command is still in flight (sg_ioctl_common in drivers/scsi/sg.c), which could then land on a later write.
	if disks, _ := os.ReadDir(filepath.Join(sys, "device/block")); len(disks) == 1 && strings.HasPrefix(sys, "/sys/dev/char/") {
		return []string{"/dev/" + disks[0].Name()}, nil
	}
	uuid, err := os.ReadFile(filepath.Join(sys, "dm/uuid"))
	if err != nil || !strings.HasPrefix(string(uuid), "mpath-") {
		return []string{path}, nil //nolint:nilerr // not a dm-multipath device
	}
	slaves, err := os.ReadDir(filepath.Join(sys, "slaves"))
	if err != nil {
		return nil, err
	}
	var out []string
	for _, s := range slaves {
		out = append(out, "/dev/"+s.Name())
	}
	return out, nil
}

// opened is an open descriptor of one path. Fields marked as guarded are guarded by the device's mu.
type opened struct {
	path    string
	fd      int
	limit   int64 // bytes in one transfer
	port    scsi.Port
	keys    *keyWatch
	access  scsi.Access // guarded
	polling bool        // the access state is being read; guarded
	session uint64      // guarded
	fresh   bool        // the session change has not been reported to a caller yet; guarded
	inside  int         // commands in the kernel; the last one to finish closes fd; guarded
	over    bool        // the path gets no new commands; guarded
	lost    bool        // it is over because it has failed or was closed, and not for a better path; guarded
	// flushes counts the flushes in progress, flushed is when a flush last began or ended, reset is when the
	// unit last reported a reset, and asked is closed when the path responds to a probe. All four are
	// guarded.
	flushes int
	flushed time.Time
	reset   time.Time
	asked   chan struct{}
}

func (d *device) closePath(o *opened) {
	o.keys.failures.close()
	d.kernel.close(o.fd)
}

// Limits of the search for a path.
const (
	pathLimit = 2 * time.Second // timeout for testing one path
	// compareLimit replaces pathLimit once a path has been found that works, but is not optimized.
	compareLimit = 250 * time.Millisecond
	pathPause    = 500 * time.Millisecond
)

// findPath finds a responsive path to the same unit as before, starting after the last used path. It returns
// the first optimized path, or else the first that works.
func (d *device) findPath() (*opened, error) {
	paths, err := d.kernel.paths(d.path)
	if err == nil && len(paths) == 0 {
		err = errors.New("dm-multipath has no path to it")
	}
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	last := d.last
	d.mu.Unlock()
	first := slices.Index(paths, last) + 1
	var found *opened
	var errs []error
	for _, path := range slices.Concat(paths[first:], paths[:first]) {
		limit := pathLimit
		if found != nil {
			if optimal(found.access) || d.avoided(path) {
				continue
			}
			limit = compareLimit
		}
		o, err := d.tryWithin(path, limit)
		switch {
		case err != nil:
			errs = append(errs, err)
		case found == nil:
			found = o
		case optimal(o.access):
			d.closePath(found)
			found = o
		default:
			d.closePath(o)
		}
	}
	if found == nil {
		return nil, joinPathErrors(errs)
	}
	return found, nil
}

// tryWithin is try with a timeout. A path is not tested again while an earlier test hangs.
func (d *device) tryWithin(path string, limit time.Duration) (*opened, error) {
	if _, hangs := d.trying.LoadOrStore(path, true); hangs {
		return nil, fmt.Errorf("%s: still no response", path)
	}
	type result struct {
		o   *opened
		err error
	}
	done, left := make(chan result), make(chan struct{})
	defer close(left)
	go func() {
		o, err := d.try(path)
		d.trying.Delete(path)
		select {
		case done <- result{o, err}:
		case <-left:
			if err == nil {
				d.closePath(o)
			}
		}
	}()
	select {
	case r := <-done:
		return r.o, r.err
	case <-time.After(limit):
		return nil, fmt.Errorf("%s: no response within %v", path, limit)
	}
}

// joinPathErrors joins the errors of all paths. The unit is reported as missing only if every path says so,
// because an unresponsive path may still lead to it.
func joinPathErrors(errs []error) error {
	every := !slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, disk.ErrNoUnit) })
	for i, err := range errs {
		if !every && errors.Is(err, disk.ErrNoUnit) {
			errs[i] = fmt.Errorf("%w (%s)", disk.ErrNotReady, err.Error())
		}
	}
	return errors.Join(errs...)
}

// try opens one path, and verifies that it leads to the same unit as the others: names such as sdb
// may be reassigned.
func (d *device) try(path string) (*opened, error) {
	fd, limit, err := d.kernel.open(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	o := &opened{path: path, fd: fd, limit: limit, port: scsi.Port{Group: -1}, keys: newKeyWatch(d.kernel.failures(fd))}
	if err = d.checkSameUnit(path, fd); err == nil && path != d.path {
		err = d.identifyPort(o)
	}
	if err != nil {
		d.closePath(o)
		return nil, err
	}
	return o, nil
}

func (d *device) checkSameUnit(path string, fd int) error {
	ctx, t := context.Background(), onPath{d.kernel, fd}
	if err := scsi.Ready(ctx, t); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	d.mu.Lock()
	known := d.unit
	d.mu.Unlock()
	if known == nil {
		return nil
	}
	info, _, err := scsi.Identify(ctx, t, path)
	if err == nil && (info.ID != known.ID || info.Serial != known.Serial || info.ID == "" && info.Serial == "") {
		err = fmt.Errorf("it is now the unit %q (serial %q), not %q (%q)", info.ID, info.Serial, known.ID, known.Serial)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// onPath is a scsi.Transport for this package's own commands on a path, which write nothing.
type onPath struct {
	kernel kernel
	fd     int
}

func (p onPath) Do(_ context.Context, c scsi.Command) (scsi.Result, error) {
	return p.kernel.command(p.fd, c.CDB, c.Direction, c.Data, kernelTimeout)
}
func (p onPath) ResetUnit(context.Context) error { return disk.ErrUnsupported }
func (p onPath) Close() error                    { return nil }
