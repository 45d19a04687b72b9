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

	"quorate/disk"
	"quorate/disk/scsi"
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
	class := "block"
	if st.Mode&unix.S_IFMT == unix.S_IFCHR {
		class = "char"
	}
	sys := fmt.Sprintf("/sys/dev/%s/%d:%d", class, unix.Major(st.Rdev), unix.Minor(st.Rdev))
	return fd, maxTransfer(fd, class == "char", sys), nil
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
	sys := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
	return below(sys, path)
}

func below(sys, path string) ([]string, error) {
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
	session uint64
	fresh   bool // the session change has not been reported to a caller yet; guarded
	inside  int  // commands in the kernel; the last one to finish closes fd; guarded
	over    bool // guarded
	// flushes counts the flushes in progress, flushed is when a flush last began or ended, reset is when the
	// unit last reported a reset, and asked is closed when the path responds to a probe. All four are
	// guarded.
	flushes int
	flushed time.Time
	reset   time.Time
	asked   chan struct{}
}

// Limits of the search for a path.
const (
	pathLimit = 2 * time.Second // timeout for testing one path
	pathPause = 500 * time.Millisecond
)

// findPath finds a responsive path to the same unit as before, starting after the last used path. It spends
// at most pathLimit per path.
func (d *device) findPath() (*opened, int64, error) {
	paths, err := d.kernel.paths(d.path)
	if err == nil && len(paths) == 0 {
		err = errors.New("dm-multipath has no path to it")
	}
	if err != nil {
		return nil, 0, err
	}
	first := 0
	for i, p := range paths {
		if p == d.last {
			first = i + 1
		}
	}
	type found struct {
		o     *opened
		limit int64
		err   error
	}
	var errs []error
	for i := range paths {
		path := paths[(first+i)%len(paths)]
		if _, hangs := d.trying.LoadOrStore(path, true); hangs {
			errs = append(errs, fmt.Errorf("%s: still no response", path))
			continue
		}
		done := make(chan found)
		left := make(chan struct{})
		go func() {
			defer d.trying.Delete(path)
			o, limit, err := d.try(path)
			select {
			case done <- found{o, limit, err}:
			case <-left:
				if err == nil {
					d.kernel.close(o.fd)
				}
			}
		}()
		select {
		case f := <-done:
			if f.err == nil {
				return f.o, f.limit, nil
			}
			errs = append(errs, f.err)
		case <-time.After(pathLimit):
			errs = append(errs, fmt.Errorf("%s: no response within %v", path, pathLimit))
		}
		close(left)
	}
	return nil, 0, joinPathErrors(errs)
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
func (d *device) try(path string) (*opened, int64, error) {
	fd, limit, err := d.kernel.open(path)
	if err != nil {
		return nil, 0, fmt.Errorf("open %s: %w", path, err)
	}
	if err := d.checkSameUnit(path, fd); err != nil {
		d.kernel.close(fd)
		return nil, 0, err
	}
	return &opened{path: path, fd: fd}, limit, nil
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

// onPath is a scsi.Transport for the first commands on a path, which write nothing.
type onPath struct {
	kernel kernel
	fd     int
}

func (p onPath) Do(_ context.Context, c scsi.Command) (scsi.Result, error) {
	return p.kernel.command(p.fd, c.CDB, c.Direction, c.Data, kernelTimeout)
}
func (p onPath) ResetUnit(context.Context) error { return disk.ErrUnsupported }
func (p onPath) Close() error                    { return nil }
