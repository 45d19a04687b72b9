package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"quorate/resources/vm/account"
	"quorate/resources/vm/process"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// find returns the process of the VM with these paths, or nil. The error is ErrBusy while the
// process is ending: data that it has sent to its disks may still be written.
func (p paths) find() (*process.Process, error) {
	user := p.user()
	pid, err := p.pid()
	if err == nil && pid == 0 && user != 0 {
		pid, err = p.findUnrecordedPID(user)
	}
	if err != nil || pid == 0 {
		return nil, err
	}
	proc, err := process.Open(pid)
	if errors.Is(err, unix.ESRCH) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("vm: process %d of %s: %w", pid, p, err)
	}
	// With the descriptor open, /proc describes this process or a later one.
	is, err := belongs(proc, p, user)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("vm: process %d of %s: %w", pid, p, err), proc.Close())
	}
	if !is {
		return nil, proc.Close()
	}
	return proc, nil
}

// pid is the number in the VM's pid file; 0 if there is none.
func (p paths) pid() (int, error) {
	text, err := os.ReadFile(p.pidFile())
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("vm: pid file: %w", err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || pid <= 1 {
		return 0, nil //nolint:nilerr // QEMU of an earlier version died before it wrote the number
	}
	return pid, nil
}

// findUnrecordedPID finds the process of a VM whose start was interrupted before its PID was recorded; 0 if
// there is none.
func (p paths) findUnrecordedPID(user uint32) (int, error) {
	if _, err := os.Stat(p.record()); err != nil {
		return 0, nil //nolint:nilerr // none was started
	}
	all, err := process.ByUser(account.IsMachine)
	return all[user], err
}

// belongs reports whether a process belongs to a VM. It goes by the VM's unique user or, if an earlier
// version started the VM as root, by the pid file in the command line.
func belongs(p *process.Process, machine paths, user uint32) (bool, error) {
	if user != 0 {
		s, _ := process.StandingOf(p.PID)
		if s.User == user && !s.Memory && p.Ends() {
			return false, errEnding
		}
		return s.User == user && s.Memory, nil
	}
	line, err := process.CommandLine(p.PID)
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ESRCH) {
		return false, err
	}
	if len(line) == 0 && p.Ends() {
		return false, errEnding
	}
	at := slices.Index(line, machine.pidFile())
	return at > 0 && line[at-1] == "-pidfile", nil
}

// uses reports whether a process has the disks of the VM in folder open. For a VM without disks, it returns
// true.
func uses(p *process.Process, s Settings, folder string) bool {
	proc, err := procfs.NewProc(p.PID)
	if err != nil || len(s.Disks) == 0 {
		return true // the process has exited in the meantime, or cannot be identified
	}
	targets, err := proc.FileDescriptorTargets() // does not follow the links, so a disk that hangs does not block it
	return err != nil || slices.Contains(targets, resolve(folder, s.Disks[0].Path))
}

// KillAll sends SIGKILL to all VMs in a run directory, waits until they are gone, and returns their names. It
// sends no request to any QEMU and takes no lock, so nothing that hangs can delay it. It misses a VM that is
// being started concurrently, so the caller must first prevent starts.
func KillAll(ctx context.Context, runDir string) ([]string, error) {
	entries, err := os.ReadDir(runDir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("vm: list the VMs in %s: %w", runDir, err)
	}
	var names []string
	var procs []*process.Process
	var errs []error
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		dir := filepath.Join(runDir, e.Name())
		proc, err := paths(dir).find()
		if err != nil {
			errs = append(errs, err)
		}
		if proc == nil {
			continue
		}
		names, procs = append(names, filepath.Base(dir)), append(procs, proc)
		if err := proc.Signal(unix.SIGKILL); err != nil {
			errs = append(errs, fmt.Errorf("vm: kill %s: %w", filepath.Base(dir), err))
		}
	}
	for _, proc := range procs {
		errs = append(errs, proc.Wait(ctx), proc.Close())
	}
	return names, errors.Join(errs...)
}
