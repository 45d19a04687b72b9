package vm

import (
	"path/filepath"

	"quorate/resources/vm/logfile"
)

// MountLogs creates a folder for Options.LogDir with its own memory, unless it exists. It stays
// when this process ends, until the next reboot.
func MountLogs(dir string) error { return logfile.Mount(dir) }

// placeLogs puts the logs of a machine that is about to start into the host's folder for logs.
func (h *Host) placeLogs(p paths) error {
	if h.o.LogDir == "" {
		return nil
	}
	return logfile.Place(filepath.Join(h.o.LogDir, filepath.Base(string(p))), p.log(), p.consoleLog())
}
