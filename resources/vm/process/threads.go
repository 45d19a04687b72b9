package process

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Thread describes what may be blocking a thread.
type Thread struct {
	InDisk bool          // the kernel waits for a disk or a server on its behalf
	Queued time.Duration // total time that the thread has waited for a CPU
}

// Threads returns the threads of the process. A thread about which the kernel reports nothing is considered
// not blocked.
func (p *Process) Threads() map[string]Thread {
	tasks, _ := filepath.Glob(filepath.Join("/proc", strconv.Itoa(p.PID), "task", "*"))
	out := map[string]Thread{}
	for _, task := range tasks {
		var t Thread
		state := stat(task)
		// A stopped thread (T) has left the system call that is reported.
		t.InDisk = strings.HasPrefix(state, "D") || strings.HasPrefix(state, "S") && readsOrWrites(task)
		// Time on a CPU, time in its queue, both in ns, and turns (sched-stats.rst).
		sched, _ := os.ReadFile(filepath.Join(task, "schedstat"))
		if f := strings.Fields(string(sched)); len(f) > 1 {
			ns, _ := strconv.ParseInt(f[1], 10, 64)
			t.Queued = time.Duration(ns)
		}
		out[task] = t
	}
	return out
}

// readsOrWrites reports whether a thread is in a system call that reads or writes a file
// (proc_pid_syscall(5)): with a FUSE file system, its sleep is interruptible there.
func readsOrWrites(task string) bool {
	text, _ := os.ReadFile(filepath.Join(task, "syscall")) // number, arguments, ...; or "running"
	number, _, _ := strings.Cut(string(text), " ")
	n, err := strconv.Atoi(number)
	return err == nil && slices.Contains(diskCalls, n)
}

// diskCalls are the system calls with which QEMU reads and writes its disks.
var diskCalls = []int{
	unix.SYS_PREAD64, unix.SYS_PWRITE64, unix.SYS_PREADV, unix.SYS_PWRITEV, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_FALLOCATE,
	unix.SYS_IO_SUBMIT,
}
