package process

import (
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// threads returns the IDs of a process's threads.
func threads(pid int) (ids []int) {
	entries, _ := os.ReadDir(filepath.Join("/proc", strconv.Itoa(pid), "task")) // a process that has exited has none
	for _, e := range entries {
		if id, err := strconv.Atoi(e.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// Freeze stops a process until it gets SIGCONT. It signals each thread: the kernel gives a signal for the process to any one of them
// (signal(7), "Signal mask and pending signals"), and the others would keep running while that one waits for a disk.
func Freeze(pid int) error {
	err := unix.Kill(pid, unix.SIGSTOP)
	for _, id := range threads(pid) {
		_ = unix.Tgkill(pid, id, unix.SIGSTOP) // the thread may have exited
	}
	return err
}

// IsFrozen reports whether no thread of a process can execute another instruction of its program.
func IsFrozen(pid int) bool {
	for _, id := range threads(pid) {
		text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "task", strconv.Itoa(id), "status"))
		if s, _ := parseStanding(string(text)); err == nil && s.Memory && !s.Stopped && !s.Killed {
			return false
		}
	}
	return true
}
