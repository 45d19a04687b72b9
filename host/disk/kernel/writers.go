package kernel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"
)

// Writers names the processes that have a device open for writing, by the device's name, such as a
// QEMU or a database with a raw disk. Quorate's own daemons do not count.
type Writers map[string]string

// writersLimit is the timeout of Writers. A read under /proc may block on a process that is stuck on a
// volume.
const writersLimit = 3 * time.Second

// ErrUnknownUse means that nothing is known to use a device, but that a process could not be inspected.
var ErrUnknownUse = errors.New("try again when it has resumed or exited")

// anyDevice is the key of a process whose open files could not be read in time.
const anyDevice = ""

// inspections lets searches share the reading of one process, so that a process that hangs blocks
// one thread however often it is searched for.
var inspections singleflight.Group

// Writers scans the open files of all processes. If a process hangs, Free returns ErrUnknownUse for unused devices.
func (t Tree) Writers() Writers { return t.writers(writersLimit) }

func (t Tree) writers(limit time.Duration) Writers {
	inspected := map[string]<-chan singleflight.Result{}
	for _, pid := range names(t.path("proc")) {
		if n, err := strconv.Atoi(pid); err == nil && n != os.Getpid() {
			inspected[pid] = inspections.DoChan(t.path("proc", pid), func() (any, error) { return t.writtenBy(pid), nil })
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	out := Writers{}
	for _, pid := range slices.Sorted(maps.Keys(inspected)) {
		select {
		case r := <-inspected[pid]:
			maps.Copy(out, r.Val.(Writers))
		case <-ctx.Done():
			if len(inspected[pid]) == 0 {
				out[anyDevice] = "process " + pid
			} else {
				maps.Copy(out, (<-inspected[pid]).Val.(Writers))
			}
		}
	}
	return out
}

// writtenBy returns the devices that one process has open for writing.
func (t Tree) writtenBy(pid string) Writers {
	program := text(t.path("proc", pid, "comm"))
	if program == "clusterd" || program == "noded" {
		return nil
	}
	out := Writers{}
	for _, fd := range names(t.path("proc", pid, "fd")) {
		file, _ := os.Readlink(t.path("proc", pid, "fd", fd))
		if name, ok := strings.CutPrefix(file, "/dev/"); ok && writable(text(t.path("proc", pid, "fdinfo", fd))) {
			out[name] = fmt.Sprintf("%s (process %s)", program, pid)
		}
	}
	return out
}

// writable reads the flags of an open file (proc_pid_fdinfo(5)).
func writable(fdinfo string) bool {
	for line := range strings.Lines(fdinfo) {
		if octal, ok := strings.CutPrefix(line, "flags:"); ok {
			flags, _ := strconv.ParseUint(strings.TrimSpace(octal), 8, 64)
			return flags&unix.O_ACCMODE != unix.O_RDONLY
		}
	}
	return false
}

// Free is Unclaimed, and also refuses a LUN that a process has or may have open for writing.
func (d Device) Free(w Writers) error {
	for _, member := range d.family() {
		for _, part := range append(member.partitions(), member) {
			if who := w[part.Name]; who != "" {
				return fmt.Errorf("%w: %s has /dev/%s open for writing", ErrInUse, who, part.Name)
			}
		}
	}
	if err := d.Unclaimed(); err != nil || w[anyDevice] == "" {
		return err
	}
	return fmt.Errorf("%s hangs, and may have /dev/%s open for writing: %w", w[anyDevice], d.Name, ErrUnknownUse)
}
