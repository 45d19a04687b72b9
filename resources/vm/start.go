package vm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"quorate/host/files/beneath"
	"quorate/host/qemu/qmp"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/logfile"
	"quorate/resources/vm/tap"

	"go.uber.org/zap"
	"go.yaml.in/yaml/v4"
)

var (
	// ErrRunning means that the VM already has a process on this node.
	ErrRunning = errors.New("vm: the VM is already running on this node")
	// ErrLocked means that another process, on any node, has a disk of the VM open for writing.
	ErrLocked = errors.New("vm: a disk of the VM is in use on another node")
)

// record is the data that a host stores before it starts a VM, to find the VM again and to clean up.
type record struct {
	Settings Settings `yaml:"settings"`
	Folder   string   `yaml:"folder"`
	Taps     []string `yaml:"taps,omitempty"`
	Incoming bool     `yaml:"incoming"`
	// TPM is the number of the directory with the state of the VM's TPM; 0: it has none.
	TPM int `yaml:"tpm,omitempty"`
}

// Start runs the VM whose settings and disks are in folder. If the VM already has a process on this node,
// Start returns that process, and only resumes it if its start was interrupted. ErrLocked means that the VM
// is running on another node.
func (h *Host) Start(ctx context.Context, s Settings, folder string) (*Machine, error) {
	s, err := s.withOverlays(ctx, folder)
	if err != nil {
		return nil, err
	}
	if lacksMedium(s, folder) {
		h.o.Log.Warn("the ISO image is not on this node: starting the VM without it", zap.String("vm", s.Name), zap.String("medium", s.ISO))
		s.ISO = ""
	}
	m, started, err := h.launch(ctx, s, folder, false)
	if err != nil {
		return nil, err
	}
	if !started {
		status, err := m.Status(ctx)
		if err != nil || status.Status != qmp.RunStatePrelaunch {
			return m, nil // the process exists; Status shows whether it hangs
		}
	}
	if !started { // the interrupted start may not have come that far
		err = m.applySettings(ctx)
	}
	if err == nil {
		err = m.firstCont(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("vm: %s was started, but does not run: %w", s.Name, errors.Join(err, m.Kill(context.WithoutCancel(ctx))))
	}
	h.o.Log.Info("VM started", zap.String("vm", s.Name), zap.Int("pid", m.PID()))
	return m, nil
}

// lacksMedium reports whether a VM's ISO image is missing and the VM can start without it, as after an
// installation on another node. A VM whose disk is still empty has nothing else to boot from.
func lacksMedium(s Settings, folder string) bool {
	if s.ISO == "" {
		return false
	}
	if _, err := os.Stat(resolve(folder, s.ISO)); !errors.Is(err, os.ErrNotExist) {
		return false
	}
	return s.Boots(folder)
}

// Boots reports whether the first disk of the VM in folder is bootable.
func (s Settings) Boots(folder string) bool {
	if len(s.Disks) == 0 {
		return false
	}
	if overlays, _ := OverlaysIn(folder); len(overlays[s.Disks[0].Path]) > 0 {
		return true // the guest OS may have been installed after a checkpoint
	}
	disk, err := beneath.Peek(resolve(folder, s.Disks[0].Path))
	if err != nil {
		return false
	}
	defer disk.Close()
	first := make([]byte, bootSector)
	_, err = io.ReadFull(disk, first)
	return err == nil && !bytes.Equal(first, make([]byte, bootSector))
}

// bootSector is how many bytes at a disk's beginning show whether it is bootable.
const bootSector = 512

// StartIncoming starts a process that waits for an incoming migration of the VM. It is paused
// until Cont. It returns ErrRunning if there already is a process.
func (h *Host) StartIncoming(ctx context.Context, s Settings, folder string) (*Machine, error) {
	m, started, err := h.launch(ctx, s, folder, true)
	if err != nil {
		return nil, err
	}
	if !started {
		return nil, fmt.Errorf("%w: %s, process %d; it cannot also be the target of a migration: %w", ErrRunning, s.Name, m.PID(), m.Close())
	}
	h.o.Log.Info("waiting for an incoming migration", zap.String("vm", s.Name), zap.Int("pid", m.PID()))
	return m, nil
}

// launch starts a process, or finds the existing one.
func (h *Host) launch(ctx context.Context, s Settings, folder string, incoming bool) (m *Machine, started bool, err error) {
	if err := errors.Join(s.Validate(), s.Startable()); err != nil {
		return nil, false, err
	}
	if s.CPUModel == ClusterCPU {
		return nil, false, fmt.Errorf("vm: %s uses the cluster's CPU model, which is unknown on this node", s.Name)
	}
	accel, err := h.Probe(ctx)
	if err != nil {
		return nil, false, err
	}
	p := h.paths(s.Name)
	release, err := p.hold(ctx)
	if err != nil {
		return nil, false, err
	}
	defer release()
	if m, err := h.open(s.Name); err != nil || m != nil {
		if err == nil && m.Folder() != folder && !uses(m.proc, s, folder) {
			return nil, false, errors.Join(errOther(m, folder), m.Close())
		}
		return m, false, err
	}
	if err := h.cleanUp(p); err != nil {
		return nil, false, err
	}
	if err := h.placeLogs(p, s, folder); err != nil { // this does not prevent the start
		h.o.Log.Warn("the VM's logs are in the run directory", zap.String("vm", s.Name), zap.Error(err))
	}
	names, taps, err := h.plug(s, p)
	if err != nil {
		return nil, false, err
	}
	defer hostfile.CloseAll(taps)
	r := record{Settings: s, Folder: folder, Taps: names, Incoming: incoming}
	v := invocation{settings: s, folder: folder, paths: p, accel: accel.accel(), taps: taps, incoming: incoming}
	v.ioThread = h.hasIOThread(ctx, s)
	v.inMemory = h.scratch != nil
	err = r.save(p)
	if err == nil {
		m, err = h.spawn(ctx, v, r)
	}
	if err != nil {
		return nil, false, errors.Join(err, h.cleanUp(p))
	}
	return m, true, nil
}

// cleanUp cleans up after a VM without a process. The caller holds the lock.
func (h *Host) cleanUp(p paths) error {
	r, err := loadRecord(p)
	if err == nil {
		err = tap.Remove(r.Taps)
	}
	if r.TPM != 0 {
		err = errors.Join(err, endTPM(p.user()))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		h.o.Log.Warn("cannot clean up after a VM", zap.String("dir", string(p)), zap.Error(err))
	}
	if err := logfile.SetAside(p.consoleLog()); err != nil {
		h.o.Log.Warn("cannot shorten a console log", zap.String("dir", string(p)), zap.Error(err))
	}
	return errors.Join(p.clear(), p.release())
}

func (h *Host) paths(name string) paths { return paths(h.o.RunDir + "/" + name) }

// save writes the record atomically.
func (r record) save(p paths) error {
	text, err := yaml.Marshal(r)
	if err != nil {
		return fmt.Errorf("vm: record of %s: %w", r.Settings.Name, err)
	}
	return replaceRunFile(p.record(), text)
}

// replaceRunFile writes a file of the run directory so that it has either its old or its new contents.
func replaceRunFile(path string, text []byte) error {
	tmp := path + ".tmp"
	if err := os.WriteFile(tmp, text, 0o600); err != nil {
		return fmt.Errorf("vm: %w", errors.Join(err, os.Remove(tmp)))
	}
	if err := os.Rename(tmp, path); err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	return nil
}

func loadRecord(p paths) (record, error) {
	var r record
	text, err := os.ReadFile(p.record())
	if err != nil {
		return r, fmt.Errorf("vm: %w", err)
	}
	if err := yaml.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("vm: cannot parse %s: %w", p.record(), err)
	}
	return r, nil
}
