package noded

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"quorate/resources/vm"
	"quorate/resources/vm/process"
)

// scanTimeout limits the search for processes that an older version may have started.
const scanTimeout = 2 * time.Second

// killMachines sends SIGKILL to every process of this node's VMs, and returns their number. Processes are
// recognized by their users, whatever program they run. VMs that an older version started as root are
// recognized by their pid files and the directory in their command lines. Processes in other PID namespaces
// are not found. A process that cannot be examined, because it waits for a page of an unavailable file, does
// not delay the others: it is killed as soon as possible.
func killMachines(runDir string) int { return signalMachines(runDir, syscall.SIGKILL) }

// signalMachines is killMachines for any signal; 0 only counts the processes.
func signalMachines(runDir string, sig syscall.Signal) int {
	return len(eachMachine(runDir, func(pid int) bool { return syscall.Kill(pid, sig) == nil }))
}

// freezeMachines stops every process of this node's VMs, and returns the names of the VMs. It does not depend on QEMU, whose own
// pause waits for the requests that are pending.
func freezeMachines(runDir string) []string {
	names := eachMachine(runDir, func(pid int) bool { return process.Freeze(pid) == nil })
	slices.Sort(names)
	return slices.Compact(names)
}

// unfrozenMachines returns the number of the VMs' processes that can still execute.
func unfrozenMachines(runDir string) int {
	return len(eachMachine(runDir, func(pid int) bool { return !process.IsFrozen(pid) }))
}

// eachMachine calls a function for each process of this node's VMs. It returns the VM of each process for which that returned true.
func eachMachine(runDir string, do func(pid int) bool) (names []string) {
	machines := filepath.Join(runDir, "machines")
	owner := vm.Owner(machines)
	all, err := procfs.AllProcs() // reads no file of a process
	if err != nil {
		return nil
	}
	for _, p := range all {
		pid := p.PID
		if pid == os.Getpid() {
			continue
		}
		if name := owner(pid); name != "" && do(pid) {
			names = append(names, name)
		}
	}
	// Only these processes have their command lines read. Reading that of an arbitrary process could block,
	// if it is in execve and closes a file on an unserved mount.
	old := vm.OfRoot(machines)
	looked := make(chan string, len(old))
	for pid, folder := range old {
		go func() {
			name := ""
			if namesFileIn(pid, folder) && do(pid) {
				name = filepath.Base(folder)
			}
			looked <- name
		}()
	}
	limit := time.After(scanTimeout)
	for range old {
		select {
		case name := <-looked:
			if name != "" {
				names = append(names, name)
			}
		case <-limit:
			return names
		}
	}
	return names
}

// namesFileIn reports whether the command line of a process names a file in folder.
func namesFileIn(pid int, folder string) bool {
	arguments, _ := process.CommandLine(pid) // the process may have exited
	return slices.ContainsFunc(arguments, func(argument string) bool { return strings.Contains(argument, folder+"/") })
}
