// Package priority lets tests whose nodes hold leases in real time run before the compilers and emulators of other tests.
package priority

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// niceness gives a thread about nine times the weight of an ordinary one: each step is a factor of 1.25 (sched(7), "The nice value").
const niceness = -10

// Raise raises the priority of all threads of this process, from which new threads and programs inherit it. Without CAP_SYS_NICE it
// changes nothing.
func Raise() {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, niceness)
		}
	}
}
