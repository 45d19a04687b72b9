package keeper

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"quorate/resources/vm"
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
	machines := filepath.Join(runDir, "machines")
	owned := vm.Owned(machines)
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return 0
	}
	var killed atomic.Int32
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		if owned(pid) && syscall.Kill(pid, sig) == nil {
			killed.Add(1)
		}
	}
	// Only these processes have their command lines read. Reading that of an arbitrary process could block,
	// if it is in execve and closes a file on an unserved mount.
	old := vm.OfRoot(machines)
	looked := make(chan struct{}, len(old))
	for pid, folder := range old {
		go func() {
			if signalIfNames(pid, folder, sig) {
				killed.Add(1)
			}
			looked <- struct{}{}
		}()
	}
	limit := time.After(scanTimeout)
	for range old {
		select {
		case <-looked:
		case <-limit:
			return int(killed.Load())
		}
	}
	return int(killed.Load())
}

// signalIfNames sends a signal to a process if its command line names a file in folder.
func signalIfNames(pid int, folder string, sig syscall.Signal) bool {
	line, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "cmdline"))
	return err == nil && bytes.Contains(line, []byte(folder+"/")) && syscall.Kill(pid, sig) == nil
}
