// Package sysmon makes the monitor thread of Go's runtime cheap for a process that handles many short requests.
//
// The monitor (sysmon in runtime/proc.go) goes to sleep whenever the process is idle. The next system call wakes it, and it
// then runs every 20 µs. A process that is idle between requests pays that for each request: a third of noded's CPU time.
// The runtime has no setting for that interval, but the kernel's timer slack stretches it.
//
// Caveats: a thread with a real-time policy has no slack (prctl(2), PR_SET_TIMERSLACK). A thread that the monitor starts
// inherits its slack.
package sysmon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// slack is how late the monitor may wake. That is the resolution of Go's timers, and a tenth of the interval that the
	// monitor itself chooses in a busy process.
	slack = time.Millisecond
	// usualSlack is the kernel's default. A process can inherit another value from the thread that has executed it.
	usualSlack = 50 * time.Microsecond
)

// Relax lets the monitor run about once a millisecond at most. It needs CAP_SYS_NICE.
func Relax() error {
	all, err := threads()
	if err != nil {
		return err
	}
	for i, thread := range all {
		value := usualSlack
		if i == monitorIndex {
			value = slack
		}
		err := os.WriteFile("/proc/"+thread+"/timerslack_ns", strconv.AppendInt(nil, value.Nanoseconds(), 10), 0)
		if exited := errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH); err != nil && !exited {
			return fmt.Errorf("set the timer slack of a thread: %w", err)
		}
	}
	return nil
}

// monitorIndex is the monitor's place among the threads: it is the first that the runtime starts (main in runtime/proc.go).
const monitorIndex = 1

// threads returns the IDs of the process's threads, in the order of their creation (proc_task_readdir in fs/proc/base.c).
func threads() ([]string, error) {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Readdirnames(0)
}
