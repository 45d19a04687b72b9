package agent

import (
	"fmt"

	"github.com/prometheus/procfs"
)

// Resident returns the resident memory of a process in bytes (proc_pid_status(5), VmRSS).
func Resident(pid int) (int64, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	status, err := process.NewStatus()
	if err == nil && status.VmSize == 0 {
		err = fmt.Errorf("process %d is exiting, and has no memory", pid)
	}
	return int64(status.VmRSS), err
}
