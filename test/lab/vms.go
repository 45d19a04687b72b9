package lab

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
)

// VMProcess is the QEMU process of a VM.
type VMProcess struct {
	Name, Node string
	// PID is the process ID on the host, so it is unique in the lab.
	PID int
	// Frozen is true if a signal has stopped the process.
	Frozen bool
}

var guestOption = regexp.MustCompile(`\x00guest=([^,\x00]+)`)

// VMProcesses lists the QEMU processes on all nodes. It runs nothing on the nodes, so they may be off or hang.
func (l *Lab) VMProcesses() ([]VMProcess, error) {
	var all []VMProcess
	for _, node := range l.Nodes() {
		pids, err := l.box(node).Processes()
		if err != nil {
			return nil, err
		}
		for _, pid := range pids {
			argv, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty if the process has exited
			name := guestOption.FindSubmatch(argv)
			if name == nil {
				continue
			}
			if status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)); err == nil {
				all = append(all, VMProcess{Name: string(name[1]), Node: node, PID: pid, Frozen: bytes.Contains(status, []byte("\nState:\tT"))})
			}
		}
	}
	return all, nil
}
