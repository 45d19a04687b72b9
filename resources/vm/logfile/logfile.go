// Package logfile keeps the logs of VMs on a dedicated tmpfs.
package logfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// The output of QEMU and of the guest's serial port goes to files in memory. On a disk they would
// pause the VM whenever the disk hangs, because QEMU waits until its log is written. That
// memory has a file system of its own, because a guest may write without end, and an attacker who
// has broken out of a guest even faster than noded shortens the logs. If it is full, only log lines
// are lost, and neither /run nor any daemon is affected.
const (
	// logOptions are options of tmpfs(5): a twentieth of the node's memory is enough for 8 MiB of logs
	// (node/noded) per 160 MiB of VM memory.
	logOptions = "size=5%,mode=0700"
	// maxConsoleLog is the size in bytes from which a console log is renamed to console.log.1 when
	// its VM starts.
	maxConsoleLog = 16 << 20
	// movedLog is how much of the end of a log in the run directory is kept, in bytes.
	movedLog = 1 << 20
	// keptUnlinked is how many VMs keep their logs after another VM has started under their name.
	keptUnlinked = 16
)

// DirPrefix begins the name of a directory with the logs of one UUID. No VM can have such a name.
const DirPrefix = ".uuid-"

// IsByUUID reports whether a log belongs to a UUID. Those that earlier versions made belong to a name.
func IsByUUID(log string) bool { return strings.HasPrefix(filepath.Base(filepath.Dir(log)), DirPrefix) }

// Mount creates a directory for logs with its own memory, unless it exists. It stays
// when this process ends, until the next reboot.
func Mount(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	var here, above unix.Stat_t
	if err := errors.Join(unix.Stat(dir, &here), unix.Stat(filepath.Dir(dir), &above)); err != nil {
		return fmt.Errorf("vm: check %s: %w", dir, err)
	}
	if here.Dev != above.Dev {
		return nil
	}
	if err := unix.Mount("quorate-logs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, logOptions); err != nil {
		return fmt.Errorf("vm: mount memory for the VM logs on %s: %w", dir, err)
	}
	return nil
}

// Place puts the logs of a VM that is about to start into dir, with
// a link to each in the VM's own directory. Logs that an earlier version created there are
// renamed.
func Place(dir string, links ...string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	for _, link := range links {
		file := filepath.Join(dir, filepath.Base(link))
		to, err := os.Readlink(link)
		switch {
		case err == nil && to == file:
			continue
		case err == nil && IsByUUID(to): // the log belongs to another VM that had this name
			err = os.Remove(link)
		default:
			if err = moveLog(link, file+".1"); err == nil && to != "" {
				_ = os.Remove(to) // a leftover log only wastes memory
			}
		}
		if err != nil {
			return fmt.Errorf("vm: move a log to %s.1: %w", file, err)
		}
		if err := os.Symlink(file, link); err != nil {
			return fmt.Errorf("vm: %w", err)
		}
	}
	return nil
}

// Prune removes the log directories in parent that no link matching pattern points to, except the newest
// keptUnlinked. They mostly belong to deleted VMs whose names were reused.
func Prune(parent, pattern string) error {
	links, err := filepath.Glob(pattern)
	if err != nil {
		return err
	}
	linked := map[string]bool{}
	for _, link := range links {
		to, _ := os.Readlink(link)
		linked[filepath.Dir(to)] = true
	}
	entries, err := os.ReadDir(parent)
	var unlinked []os.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasPrefix(e.Name(), DirPrefix) && !linked[filepath.Join(parent, e.Name())] {
			unlinked = append(unlinked, info)
		}
	}
	slices.SortFunc(unlinked, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range unlinked[min(len(unlinked), keptUnlinked):] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(parent, old.Name())))
	}
	return err
}

// moveLog moves the end of a log, if there is one, to another file system.
func moveLog(from, to string) error {
	old, err := os.Open(from)
	if errors.Is(err, os.ErrNotExist) {
		err = os.Remove(from) // a dangling link
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	}
	if err != nil {
		return err
	}
	defer old.Close()
	if info, err := old.Stat(); err != nil {
		return err
	} else if info.Size() > movedLog {
		if _, err := old.Seek(-movedLog, io.SeekEnd); err != nil {
			return err
		}
	}
	log, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(log, old)
	if errors.Is(err, unix.ENOSPC) {
		err = nil // lines are lost
	}
	return errors.Join(err, log.Close(), os.Remove(from))
}

// SetAside renames a console log that has become large.
func SetAside(link string) error {
	log, err := filepath.EvalSymlinks(link)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	info, statErr := os.Stat(log)
	if err := errors.Join(err, statErr); err != nil || info.Size() <= maxConsoleLog {
		return err
	}
	return os.Rename(log, log+".1")
}
