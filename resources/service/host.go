package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"quorate/host/mounts/mounttable"
)

// cgroupName is the name below the cgroups' mount point.
const cgroupName = "quorate"

// ErrNoCgroups means that services cannot run on this node.
var ErrNoCgroups = errors.New("this node has no writable cgroups of version 2, which are needed to kill all processes that a " +
	"service starts")

// Host is the node on which services run.
type Host struct {
	// Cgroup is the cgroup directory for the processes that clusterd starts, and Slice the one for those that
	// systemd starts.
	Cgroup, Slice string
	// Permits is the directory of the files that allow systemd to start units.
	Permits string
	Systemd Systemd
	// Logs is the directory for the output of services.
	Logs string
}

// Find finds the node's cgroups, if there are any. run is the common run directory of noded and
// clusterd, which is emptied by a reboot; logs is the directory for the output of services. It
// creates nothing. Units can be guarded even on a node without cgroups.
func Find(run, logs string) (Host, error) {
	h := Host{Permits: filepath.Join(run, "permits"), Systemd: localSystemd(), Logs: logs}
	mounts, err := mounttable.Read()
	if err != nil {
		return h, err
	}
	for _, m := range mounts {
		if m.Type == "cgroup2" {
			h.Cgroup, h.Slice = filepath.Join(m.Point, cgroupName), filepath.Join(m.Point, sliceName)
			return h, nil
		}
	}
	return h, ErrNoCgroups
}

// Prepare creates the cgroup for all services. Only noded calls it: without noded, services could not be
// killed when the lease expires, so none may start.
func (h Host) Prepare() error {
	if err := os.Mkdir(h.Cgroup, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: %w", ErrNoCgroups, err)
	}
	return nil
}

// Shut immediately kills all running service processes, and all that are started later, until Admit. It
// returns the number of processes, and does not wait for them.
func (h Host) Shut() (int, error) {
	err := h.revokeAll()
	n := 0
	for _, dir := range []string{h.Cgroup, h.Slice} {
		pids, e := below(dir)
		if errors.Is(e, fs.ErrNotExist) {
			continue
		}
		n += len(pids)
		err = errors.Join(err, e, put(dir, "cgroup.freeze", "1"), kill(dir))
	}
	return n, err
}

// Processes counts the processes of services, including killed ones that have not ended yet.
func (h Host) Processes() int {
	n := 0
	for _, dir := range []string{h.Cgroup, h.Slice} {
		pids, _ := below(dir) // none if there is no such group
		n += len(pids)
	}
	return n
}

// Admit allows services to run after Shut. It is called repeatedly while there is a lease.
func (h Host) Admit() error {
	err := errors.Join(os.MkdirAll(h.Permits, 0o755), h.sweep())
	if e := put(h.Slice, "cgroup.freeze", "0"); !errors.Is(e, fs.ErrNotExist) {
		err = errors.Join(err, e)
	}
	return errors.Join(err, put(h.Cgroup, "cgroup.freeze", "0"))
}

// Populated returns the groups that have running processes on this node.
func (h Host) Populated() ([]string, error) {
	entries, err := os.ReadDir(h.Cgroup)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	units, unread := h.permitted()
	if err = errors.Join(err, unread); err != nil {
		return nil, err
	}
	out := slices.Compact(slices.Sorted(maps.Values(units)))
	for _, e := range entries {
		group, _, is := strings.Cut(e.Name(), separator)
		if is && e.IsDir() && !slices.Contains(out, group) && populated(filepath.Join(h.Cgroup, e.Name())) {
			out = append(out, group)
		}
	}
	return out, nil
}

// End kills all processes of a group on this node, and waits until they are gone.
func (h Host) End(ctx context.Context, group string) error {
	entries, err := os.ReadDir(h.Cgroup)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	units, unread := h.permitted()
	errs := []error{err, unread}
	for unit, of := range units {
		if of == group {
			errs = append(errs, h.revoke(ctx, unit))
		}
	}
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), group+separator) {
			errs = append(errs, cgroup(filepath.Join(h.Cgroup, e.Name())).end(ctx))
		}
	}
	return errors.Join(errs...)
}

// separator separates the names of a group and its resource; neither can contain it.
const separator = ":"

// cgroup is the cgroup directory of one resource.
type cgroup string

func (h Host) cell(group, resource string) cgroup {
	return cgroup(filepath.Join(h.Cgroup, group+separator+resource))
}

// helperCgroup returns a new cgroup for a command that checks or stops a resource. Its processes are not
// considered part of the resource.
func (h Host) helperCgroup(group, resource string) cgroup {
	return h.cell(group, fmt.Sprintf("%s%s%d.%d", resource, separator, os.Getpid(), besides.Add(1)))
}

// besides numbers these cgroups, because a cgroup may outlast its command.
var besides atomic.Uint64

// clear kills the processes that a short command has left, and waits briefly for them to exit.
func (c cgroup) clear() error {
	ctx, cancel := context.WithTimeout(context.Background(), reapLimit)
	defer cancel()
	return c.end(ctx)
}

// open creates the cgroup, and opens the file through which a process joins it.
func (c cgroup) open() (*os.File, error) {
	if err := os.Mkdir(string(c), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%w: noded has not created %s", ErrNoCgroups, filepath.Dir(string(c)))
		}
		return nil, err
	}
	return os.OpenFile(filepath.Join(string(c), "cgroup.procs"), os.O_WRONLY, 0)
}

func (c cgroup) populated() bool { return populated(string(c)) }

// signal sends a signal to every process.
func (c cgroup) signal(s unix.Signal) {
	pids, _ := below(string(c))
	for _, pid := range pids {
		_ = unix.Kill(pid, s)
	}
}

// killWait is how often the end of killed processes is checked.
const killWait = 5 * time.Millisecond

// end kills all remaining processes, waits until they are gone, and removes the cgroup.
func (c cgroup) end(ctx context.Context) error {
	if _, err := os.Stat(string(c)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := kill(string(c)); err != nil {
		return err
	}
	if err := c.gone(ctx); err != nil {
		return err
	}
	return remove(string(c))
}

// gone waits until killed processes have ended.
func (c cgroup) gone(ctx context.Context) error {
	if err := c.empty(ctx); err != nil {
		return fmt.Errorf("killed processes do not exit, because the kernel waits for a disk or a server: %w", err)
	}
	return nil
}

// empty waits until no process is left.
func (c cgroup) empty(ctx context.Context) error {
	tick := time.NewTicker(killWait)
	defer tick.Stop()
	for c.populated() {
		select {
		case <-ctx.Done():
			pids, _ := below(string(c))
			return fmt.Errorf("still running: %s: %w", names(pids), ctx.Err())
		case <-tick.C:
		}
	}
	return nil
}

// remove removes a cgroup and its descendants. A missing cgroup is not an error.
func remove(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, e := range entries {
		if e.IsDir() {
			errs = append(errs, remove(filepath.Join(dir, e.Name())))
		}
	}
	if err := unix.Rmdir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		errs = append(errs, fmt.Errorf("remove %s: %w", dir, err))
	}
	return errors.Join(errs...)
}

// names lists processes: "postgres (812), postgres (815)".
func names(pids []int) string {
	const most = 3
	var out []string
	for i, pid := range pids {
		if i == most {
			out = append(out, "…")
			break
		}
		var name string
		if p, err := procfs.NewProc(pid); err == nil {
			name, _ = p.Comm() // the process may have exited
		}
		out = append(out, fmt.Sprintf("%s (%d)", name, pid))
	}
	return strings.Join(out, ", ")
}

// populated reports whether a cgroup or one of its descendants has a process.
func populated(dir string) bool {
	b, err := os.ReadFile(filepath.Join(dir, "cgroup.events"))
	return err == nil && strings.Contains(string(b), "populated 1")
}

// below lists the processes of a cgroup and of those below it.
func below(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []int
	b, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	for text := range strings.FieldsSeq(string(b)) {
		if pid, err := strconv.Atoi(text); err == nil && pid > 0 { // 0 means another PID namespace
			out = append(out, pid)
		}
	}
	errs := []error{err}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		more, err := below(filepath.Join(dir, e.Name()))
		out = append(out, more...)
		if !errors.Is(err, fs.ErrNotExist) { // the process has exited in the meantime
			errs = append(errs, err)
		}
	}
	return out, errors.Join(errs...)
}

// kill sends SIGKILL to all processes of a cgroup, including frozen ones. Kernels before 5.14 do
// not have this file: there the processes are killed one by one, until none is found.
func kill(dir string) error {
	err := put(dir, "cgroup.kill", "1")
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	const rounds = 100
	for range rounds {
		pids, err := below(dir)
		if len(pids) == 0 {
			return err
		}
		for _, pid := range pids {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
	}
	return nil
}

func put(dir, file, value string) error {
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}
