package vm

import "os/exec"

// programs are the names and places of QEMU for x86: those of Debian and most others, and that of
// Red Hat Enterprise Linux, which is not in the shell's path.
var programs = []string{"qemu-system-x86_64", "/usr/libexec/qemu-kvm", "qemu-kvm"}

// findProgram returns the first QEMU program that exists, or else the first in the list.
func findProgram() string {
	for _, name := range programs {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return programs[0]
}

// Program is the QEMU program that the host starts.
func (h *Host) Program() string { return h.o.Binary }
