package vm

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"quorate/resources/vm/logfile"
)

// MountLogs creates a directory for Options.LogDir with its own memory, unless it exists. It stays
// when this process ends, until the next reboot.
func MountLogs(dir string) error { return logfile.Mount(dir) }

// logDir is the directory with the logs of the VM that has a UUID. packaging/apparmor/swtpm depends on its depth.
func (h *Host) logDir(uuid string) string {
	return filepath.Join(cmp.Or(h.o.LogDir, h.o.RunDir), logfile.DirPrefix+strings.ToLower(uuid))
}

// placeLogs assigns a starting VM the logs of its UUID, so that a VM keeps its logs when it is renamed, and
// another VM with the same name does not get them.
func (h *Host) placeLogs(p paths, s Settings, folder string) error {
	key := s.UUID
	if strings.Contains(filepath.Base(filepath.Dir(folder)), makingMark) {
		key = "trial-" + s.Name // FromPoint.Try runs its copy next to the VM with the same UUID
	}
	if err := logfile.Place(h.logDir(key), p.log(), p.consoleLog()); err != nil {
		return err
	}
	return logfile.Prune(filepath.Dir(h.logDir(key)), filepath.Join(h.o.RunDir, "*", filepath.Base(p.log())))
}

// ConsoleLogOf returns the file with the serial console of the VM in folder on this node. It may not exist.
func (h *Host) ConsoleLogOf(folder string) string {
	p := h.paths(filepath.Base(folder))
	s, err := Load(folder)
	if _, ended := loadRecord(p); ended == nil || err != nil {
		return p.consoleLog() // the VM is running, or only its name is known
	}
	own := filepath.Join(h.logDir(s.UUID), filepath.Base(p.consoleLog()))
	if target, _ := os.Readlink(p.consoleLog()); logfile.IsByUUID(target) {
		return own
	}
	// An earlier version created logs by name only. The log of a deleted VM with the same name is older than
	// these settings.
	log, err := os.Stat(p.consoleLog())
	if settings, statErr := os.Stat(SettingsPath(folder)); err == nil && statErr == nil && log.ModTime().After(settings.ModTime()) {
		return p.consoleLog()
	}
	return own
}
