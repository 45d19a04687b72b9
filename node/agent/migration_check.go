package agent

import (
	"fmt"
	"path/filepath"

	"quorate/host/system/procfs"
)

// Resident returns the resident memory of a process in bytes (proc_pid_status(5), VmRSS).
func Resident(pid int) (n int64, err error) {
	var text string
	err = procfs.Fields(filepath.Join("/proc", fmt.Sprint(pid), "status"), ":", func(key, value string) bool {
		if key == "VmRSS" {
			text = value
		}
		return key != "VmRSS"
	})
	if err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(text, "%d kB", &n); err != nil {
		return 0, fmt.Errorf("cannot read the memory of process %d from %q", pid, text)
	}
	return n << 10, nil
}
