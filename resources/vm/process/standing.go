package process

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Standing is the kernel's information about a process in /proc/PID/status (proc_pid_status(5)).
// Unlike its name and command line, the process cannot change it.
type Standing struct {
	User   uint32 // the real user ID
	Memory bool   // the process has memory, and so has not begun to exit
	Killed bool   // a SIGKILL is pending
	// Stopped is true if the thread is stopped, or will be before it returns from the kernel.
	Stopped bool
}

// StandingOf reads the status of a process. It returns false if the process does not exist.
func StandingOf(pid int) (Standing, bool) {
	text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "status"))
	if err != nil {
		return Standing{}, false
	}
	return parseStanding(string(text))
}

// parseStanding does not use procfs, whose ProcStatus lacks the state and the pending signals.
func parseStanding(status string) (s Standing, ok bool) {
	for line := range strings.Lines(status) {
		name, value, _ := strings.Cut(line, ":")
		fields := strings.Fields(value)
		if len(fields) == 0 {
			continue
		}
		switch name {
		case "Uid":
			id, err := strconv.ParseUint(fields[0], 10, 32)
			s.User, ok = uint32(id), err == nil
		case "State":
			s.Stopped = s.Stopped || fields[0] == "T" || fields[0] == "t"
		case "VmSize":
			s.Memory = true
		case "SigPnd", "ShdPnd":
			mask, err := strconv.ParseUint(fields[0], 16, 64)
			s.Killed = s.Killed || err == nil && mask&(1<<(unix.SIGKILL-1)) != 0
			s.Stopped = s.Stopped || err == nil && name == "SigPnd" && mask&(1<<(unix.SIGSTOP-1)) != 0
		}
	}
	return s, ok
}

// ByUser maps each user that chosen accepts and that has a process to one of its PIDs.
func ByUser(chosen func(user uint32) bool) (map[uint32]int, error) {
	all, err := procfs.AllProcs()
	if err != nil {
		return nil, err
	}
	out := map[uint32]int{}
	for _, p := range all {
		if s, ok := StandingOf(p.PID); ok && chosen(s.User) {
			out[s.User] = p.PID
		}
	}
	return out, nil
}
