package vm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"

	"quorate/host/files/tempdir"
	"quorate/host/qemu/qmp"
	"quorate/resources/vm/account"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/probe"

	"golang.org/x/sys/unix"
)

// probeTimeout is how long the probe's guest may take; it needs a quarter of a second.
const probeTimeout = 10 * time.Second

// Acceleration describes the accelerator of this node.
type Acceleration struct {
	// KVM reports whether KVM works.
	KVM bool
	// Reason is why KVM does not work, for the operator; empty with KVM.
	Reason string
}

// accel returns QEMU's name of the accelerator.
func (a Acceleration) accel() Accel {
	if a.KVM {
		return AccelKVM
	}
	return AccelTCG
}

// Probe finds out whether KVM works here. It boots a guest that does what an operating system does
// first, because with nested virtualisation neither an accessible /dev/kvm nor a few successful
// instructions prove anything. The result is kept. It returns an error only if there is no QEMU at
// all, if QEMU cannot run as an unprivileged user, or if the options require KVM and it does not
// work.
func (h *Host) Probe(ctx context.Context) (Acceleration, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.probed != nil {
		return *h.mu.probed, nil
	}
	a, err := h.findAccelerator(ctx)
	if err != nil {
		return a, err
	}
	if !a.KVM {
		h.o.Log.Sugar().Warnf("KVM does not work, so VMs are slow: %s", a.Reason)
	}
	h.mu.probed = &a
	return a, nil
}

// ProbeAgain is like Probe, but replaces the cached result. In the meantime, VMs can start with the previous
// result.
func (h *Host) ProbeAgain(ctx context.Context) (Acceleration, error) {
	a, err := h.findAccelerator(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.probed = &a
	if err != nil {
		h.mu.probed = nil
	}
	return a, err
}

// HasKVMDevice reports whether /dev/kvm exists. Only Probe shows whether it works.
func HasKVMDevice() bool {
	_, err := os.Stat("/dev/kvm")
	return err == nil
}

// OnKVM reports whether the VM runs on KVM. Its node may have gained KVM since the VM was started.
func (m *Machine) OnKVM(ctx context.Context) (on bool, err error) {
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
		kvm, err := q.QueryKVM(ctx)
		on = kvm.Enabled
		return err
	})
	return on, err
}

// findAccelerator is Probe without keeping the result.
func (h *Host) findAccelerator(ctx context.Context) (Acceleration, error) {
	if _, err := exec.LookPath(h.o.Binary); err != nil {
		return Acceleration{}, fmt.Errorf("vm: QEMU was not found: install Debian's qemu-system-x86, or set the program with qemu: "+
			"in clusterd.yaml: %w", err)
	}
	if err := h.tryUser(ctx); err != nil {
		return Acceleration{}, err
	}
	a := Acceleration{Reason: "the node is configured for TCG"}
	if h.o.Accel != AccelTCG {
		err := h.runProbe(ctx, AccelKVM)
		if ctx.Err() != nil {
			return Acceleration{}, fmt.Errorf("vm: probe KVM: %w", ctx.Err())
		}
		a = Acceleration{KVM: err == nil}
		if err != nil {
			a.Reason = err.Error()
		}
		if h.o.Accel == AccelKVM && err != nil {
			return a, fmt.Errorf("vm: the node is configured for KVM, which does not work; set the accelerator to auto, or fix KVM: %w", err)
		}
	}
	return a, nil
}

// tryUser tests whether QEMU can run as an unprivileged user without a network, as VMs do.
func (h *Host) tryUser(ctx context.Context) error {
	as, err := asUser(account.Probe, AccelTCG)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, h.o.Binary, "--version")
	cmd.SysProcAttr = as
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("vm: %s cannot run as user %d without a network, which VMs need: clusterd needs root, network namespaces and, "+
			"in a container, these user IDs (/proc/self/uid_map): %w %s",
			h.o.Binary, account.Probe, err, bytes.TrimSpace(out))
	}
	return nil
}

// runProbe boots a guest with QEMU's own firmware from a disk. Its boot sector waits for
// interrupts, enters long mode, and exits.
func (h *Host) runProbe(ctx context.Context, accel Accel) error {
	as, err := asUser(account.Probe, accel) // with the privileges of VMs, not of root
	if err != nil {
		return err
	}
	disk, err := os.CreateTemp(tempdir.Usable(), "quorate-probe-")
	if err != nil {
		return fmt.Errorf("vm: probe: %w", err)
	}
	defer func() { _ = os.Remove(disk.Name()) }()
	if _, err := disk.Write(probe.Sector); err != nil {
		return fmt.Errorf("vm: probe: %w", errors.Join(err, disk.Close()))
	}
	if err := disk.Close(); err != nil {
		return fmt.Errorf("vm: probe: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	files := &passedFiles{}
	path, args := files.set("probe", disk.Name(), unix.O_RDWR)
	args = append(args, "-nodefaults", "-no-user-config", "-display", "none", "-machine", "pc,accel="+string(accel), "-m", "16",
		"-blockdev", "driver=raw,node-name=probe,file.driver=file,file.filename="+path, "-device", "ide-hd,drive=probe",
		"-device", "isa-debug-exit,iobase=0xf4,iosize=0x04")
	cmd := exec.CommandContext(ctx, h.o.Binary, args...)
	runtime.LockOSThread() // QEMU is killed when the thread that started it ends
	defer runtime.UnlockOSThread()
	as.Pdeathsig = unix.SIGKILL // a guest that KVM cannot run never exits, even after clusterd was killed
	cmd.SysProcAttr = as
	if cmd.ExtraFiles, err = files.openAll(); err != nil {
		return fmt.Errorf("vm: probe: %w", err)
	}
	defer hostfile.CloseAll(cmd.ExtraFiles)
	said := &probe.Output{Broken: cancel}
	cmd.Stdout, cmd.Stderr = said, said
	err = cmd.Run()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.ExitCode() == probe.Exit<<1|1:
		return nil
	case said.Failed:
		return fmt.Errorf("a test guest on %s hit a limit of %s on this node: %s", accel, accel, said.Last())
	case ctx.Err() != nil:
		return fmt.Errorf("a test guest on %s did not finish within %v", accel, probeTimeout)
	default:
		return fmt.Errorf("a test guest on %s failed: %w: %s", accel, err, said.Last())
	}
}
