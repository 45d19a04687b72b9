package box

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// pids lists the host's processes.
func pids() ([]int, error) {
	d, err := os.Open("/proc")
	if err != nil {
		return nil, err
	}
	defer d.Close()
	names, err := d.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	var out []int
	for _, n := range names {
		if pid, err := strconv.Atoi(n); err == nil {
			out = append(out, pid)
		}
	}
	return out, nil
}

// Find returns the directories of the running boxes below dir.
func Find(dir string) (map[string]int, error) {
	all, err := pids()
	if err != nil {
		return nil, err
	}
	found := map[string]int{}
	for _, pid := range all {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if err != nil {
			continue
		}
		argv := bytes.Split(b, []byte{0})
		if len(argv) < 2 || string(argv[0]) != marker {
			continue
		}
		if at := string(argv[1]); at == dir || strings.HasPrefix(at, dir+"/") {
			found[at] = pid
		}
	}
	return found, nil
}

// StartedBy returns the running boxes that a process or its descendants have started. It does not find a box whose starter has ended.
func StartedBy(ancestor int) ([]Box, error) {
	running, err := Find("")
	var boxes []Box
	for dir, pid := range running {
		for pid != 0 && pid != ancestor {
			pid = parent(pid)
		}
		if pid != 0 {
			boxes = append(boxes, At(dir))
		}
	}
	return boxes, err
}

// PID returns the host PID of the box's process 1, or 0 if the box is not running.
func (b Box) PID() (int, error) {
	found, err := Find(b.dir)
	return found[b.dir], err
}

// Processes lists everything in the box by its id on the host.
func (b Box) Processes() ([]int, error) {
	pid, err := b.PID()
	if pid == 0 || err != nil {
		return nil, err
	}
	ns, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
	if err != nil {
		return nil, nil //nolint:nilerr // it has just ended
	}
	return members(ns)
}

// members lists the living processes of a PID namespace.
func members(ns string) ([]int, error) {
	all, err := pids()
	if err != nil {
		return nil, err
	}
	var out []int
	for _, p := range all {
		if have, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", p)); err == nil && have == ns && state(p) != 'Z' {
			out = append(out, p)
		}
	}
	return out, nil
}

// stat returns the fields after the name in proc_pid_stat(5), or none if the process does not exist.
func stat(pid int) []string {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil
	}
	// The name is in brackets and may contain anything.
	return strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
}

// state returns a process's state letter, or 0 if the process does not exist.
func state(pid int) byte {
	fields := stat(pid)
	if len(fields) == 0 {
		return 0
	}
	return fields[0][0]
}

// parent returns the PID of a process's parent, or 0 if there is none.
func parent(pid int) int {
	fields := stat(pid)
	if len(fields) < 2 {
		return 0
	}
	ppid, _ := strconv.Atoi(fields[1])
	return ppid
}

// Hung reports whether the box is frozen.
func (b Box) Hung() bool {
	pid, _ := b.PID()
	return pid != 0 && state(pid) == 'T'
}

// Hang freezes all processes in the box (SIGSTOP), process 1 first, and returns when none is running. A
// process that is blocked in the kernel on the box itself, for example on a FUSE mount, is considered frozen:
// it stops as soon as it wakes.
func (b Box) Hang(ctx context.Context) error {
	return b.sweep(ctx, syscall.SIGSTOP, func(s byte) bool { return s == 'T' || s == 'D' || s == 'Z' || s == 0 })
}

// Wake undoes Hang.
func (b Box) Wake(ctx context.Context) error {
	return b.sweep(ctx, syscall.SIGCONT, func(s byte) bool { return s != 'T' })
}

// sweep sends a signal to each process at least once, and repeats it until it has taken effect.
func (b Box) sweep(ctx context.Context, sig syscall.Signal, done func(state byte) bool) error {
	told := map[int]bool{}
	ctx, cancel := context.WithTimeout(ctx, killLimit)
	defer cancel()
	for quiet := 0; quiet < 2; {
		procs, err := b.Processes()
		if err != nil {
			return err
		}
		if len(procs) == 0 {
			return fmt.Errorf("box %s is off", b.dir)
		}
		quiet++
		for _, p := range procs {
			if !told[p] || !done(state(p)) {
				quiet, told[p] = 0, true
				_ = syscall.Kill(p, sig)
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("box %s: not every process took %v: %w", b.dir, sig, ctx.Err())
		case <-time.After(2 * time.Millisecond):
		}
	}
	return nil
}

// Kill simulates a power cut: when it returns, all processes in the box are gone. It succeeds if the box is
// not running.
func (b Box) Kill() error {
	pid, err := b.PID()
	if pid == 0 || err != nil {
		return err
	}
	ns, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
	if err != nil {
		return nil //nolint:nilerr // it has just ended
	}
	// This descriptor keeps the box's mounts alive after its processes exit. Otherwise the last process would
	// unmount them, and deadlock if it serves one of them.
	if mounts, err := os.Open(fmt.Sprintf("/proc/%d/ns/mnt", pid)); err == nil {
		defer mounts.Close()
	}
	served := ownFuseMounts(pid)
	defer abortFuse(served)
	// Process 1 loses its command line before the other processes have exited, so track the namespace from
	// here on.
	_ = syscall.Kill(pid, syscall.SIGKILL)
	for limit := time.Now().Add(killLimit); ; {
		left, err := members(ns)
		if err != nil {
			return err
		}
		if len(left) == 0 {
			_ = os.Remove(b.socket())
			b.removeCgroup()
			return nil
		}
		if time.Now().After(limit) {
			return fmt.Errorf("box %s: processes %v are still there %v after SIGKILL", b.dir, left, killLimit)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// LogPath is where a daemon's output goes.
func (b Box) LogPath(daemon string) string { return filepath.Join(b.dir, daemon+".log") }
