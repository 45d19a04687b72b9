package process

import (
	"os"
	"path/filepath"
	"strconv"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Freeze stops a process until it gets SIGCONT. It signals each thread: the kernel gives a signal for the process to any one of them
// (signal(7), "Signal mask and pending signals"), and the others would keep running while that one waits for a disk.
func Freeze(pid int) error {
	err := unix.Kill(pid, unix.SIGSTOP)
	threads, _ := procfs.AllThreads(pid) // a process that has exited has none
	for _, thread := range threads {
		_ = unix.Tgkill(pid, thread.PID, unix.SIGSTOP) // the thread may have exited
	}
	return err
}

// IsFrozen reports whether no thread of a process can execute another instruction of its program.
func IsFrozen(pid int) bool {
	threads, _ := procfs.AllThreads(pid) // a process that has exited has none
	for _, thread := range threads {
		text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "task", strconv.Itoa(thread.PID), "status"))
		if s, _ := parseStanding(string(text)); err == nil && s.Memory && !s.Stopped && !s.Killed {
			return false
		}
	}
	return true
}
