package process

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Thread describes what may be blocking a thread.
type Thread struct {
	InDisk bool          // the kernel waits for a disk or a server on its behalf
	Queued time.Duration // total time that the thread has waited for a CPU
}

// Threads returns the threads of the process. A thread about which the kernel reports nothing is considered
// not blocked.
func (p *Process) Threads() map[int]Thread {
	all, _ := procfs.AllThreads(p.PID)
	out := map[int]Thread{}
	for _, thread := range all {
		stat, _ := thread.Stat()
		sched, _ := thread.Schedstat()
		out[thread.PID] = Thread{
			// A stopped thread (T) has left the system call that is reported.
			InDisk: stat.State == "D" || stat.State == "S" && readsOrWrites(p.PID, thread.PID),
			Queued: time.Duration(sched.WaitingNanoseconds),
		}
	}
	return out
}

// readsOrWrites reports whether a thread is in a system call that reads or writes a file
// (proc_pid_syscall(5)): with a FUSE file system, its sleep is interruptible there.
func readsOrWrites(pid, thread int) bool {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/syscall", pid, thread)) // number, arguments, ...; or "running"
	number, _, _ := strings.Cut(string(text), " ")
	n, err := strconv.Atoi(number)
	return err == nil && slices.Contains(diskCalls, n)
}

// diskCalls are the system calls with which QEMU reads and writes its disks.
var diskCalls = []int{
	unix.SYS_PREAD64, unix.SYS_PWRITE64, unix.SYS_PREADV, unix.SYS_PWRITEV, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_FALLOCATE,
	unix.SYS_IO_SUBMIT,
}
