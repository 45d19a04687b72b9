package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.uber.org/zap"
)

// Find returns all VMs that have a process on this node, including hung ones, and cleans up after those that
// have exited. VMs that are being started or cleaned up are returned only by name in busy, because that can
// block on their disks. Find sends no request to any QEMU, and never blocks. known, which may be nil, holds
// previously found or started VMs by name; they are returned again while their processes are alive.
func (h *Host) Find(known map[string]*Machine) (found []*Machine, busy []string, err error) {
	dirs, err := os.ReadDir(h.o.RunDir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("vm: list VMs: %w", err)
	}
	var errs []error
	for _, d := range dirs {
		if !d.IsDir() || CheckName(d.Name()) != nil {
			continue
		}
		m, err := h.lookup(d.Name(), known[d.Name()], paths.tryHold)
		switch {
		case errors.Is(err, ErrBusy):
			busy = append(busy, d.Name())
		case err != nil:
			errs = append(errs, err)
		case m != nil:
			found = append(found, m)
		}
	}
	return found, busy, errors.Join(errs...)
}

// Lookup returns the named VM if it has a process on this node, or nil after cleaning up. It waits for a
// Start in progress, until ctx is done.
func (h *Host) Lookup(ctx context.Context, name string) (*Machine, error) {
	return h.lookup(name, nil, func(p paths) (func(), error) { return p.hold(ctx) })
}

func (h *Host) lookup(name string, known *Machine, hold func(paths) (func(), error)) (*Machine, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	p := h.paths(name)
	if _, err := os.Stat(string(p)); errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	release, err := hold(p)
	if err != nil {
		return nil, err
	}
	defer release()
	if known != nil && known.proc.Lives() {
		return known, nil
	}
	m, err := h.open(name)
	if err != nil || m != nil {
		return m, err
	}
	if _, err := os.Stat(p.record()); errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	h.o.Log.Info("VM has exited; cleaning up", zap.String("vm", name))
	return nil, h.cleanUp(p)
}

// open makes a Machine for an existing process, or returns nil. The caller holds the lock.
func (h *Host) open(name string) (*Machine, error) {
	p := h.paths(name)
	proc, err := p.find()
	if err != nil || proc == nil {
		return nil, err
	}
	r, err := loadRecord(p)
	if err == nil {
		err = p.seal(proc.PID) // the process that started the VM may have exited before this step
	}
	if err != nil {
		return nil, fmt.Errorf("vm: process %d runs %s, but its record is unreadable; kill the process by hand: %w",
			proc.PID, filepath.Base(string(p)), errors.Join(err, proc.Close()))
	}
	m := &Machine{host: h, paths: p, record: r, proc: proc, user: p.user()}
	m.enterScope() // an earlier version may have started the VM
	return m, nil
}

// ConsoleLog returns the path of a VM's serial console log on this node. The log is kept when the VM stops,
// and appended to when it starts again.
func (h *Host) ConsoleLog(name string) string { return h.paths(name).consoleLog() }
