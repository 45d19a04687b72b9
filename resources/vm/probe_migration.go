package vm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/files/tempdir"
	"quorate/host/qemu/qmp"
	"quorate/host/system/child"
	"quorate/resources/vm/account"
	"quorate/resources/vm/cpumodel"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/probe"
)

const (
	// visitTimeout limits one stay of the probe guest, which needs less than a second on a real server.
	visitTimeout = 2 * time.Minute
	// maxProbeStream limits its migration stream, which is mostly its firmware, in bytes.
	maxProbeStream = 3 << 20
	// probeDiskSize is enough for the firmware to derive a geometry.
	probeDiskSize = 1 << 20
)

var probeMachineType = regexp.MustCompile(`^[a-z][a-z0-9.-]*$`)

// PassProbe receives the probe guest from a migration stream, or boots it if that is empty. When the guest has shown that it runs, it is
// migrated live into the returned stream. No process or file is left.
func (h *Host) PassProbe(ctx context.Context, machineType string, kvm bool, stream []byte) ([]byte, error) {
	if !probeMachineType.MatchString(machineType) {
		return nil, fmt.Errorf("%q is not a machine type such as %s", machineType, DefaultMachineType)
	}
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	monitor, err := qmp.NewPair()
	if err != nil {
		return nil, err
	}
	defer monitor.Close()
	cmd, err := h.travellerCommand(ctx, machineType, kvm, monitor)
	if err != nil {
		return nil, err
	}
	defer hostfile.CloseAll(cmd.ExtraFiles)
	if len(stream) > 0 {
		cmd.Args = append(cmd.Args, "-incoming", "defer")
	}
	said := &probe.Output{Broken: cancel}
	cmd.Stderr = said
	console, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	runtime.LockOSThread() // QEMU is killed when the thread that started it ends
	defer runtime.UnlockOSThread()
	if err := child.Start(cmd); err != nil {
		return nil, err
	}
	stream, err = hostTraveller(ctx, monitor, console, stream)
	timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
	cancel()
	_ = cmd.Wait() // it was killed
	switch {
	case err != nil && timedOut:
		return nil, fmt.Errorf("the time is over: %w", err)
	case err != nil && said.Last() != "":
		return nil, fmt.Errorf("%w: %s", err, said.Last())
	}
	return stream, err
}

func (h *Host) travellerCommand(ctx context.Context, machineType string, kvm bool, monitor *qmp.Pair) (*exec.Cmd, error) {
	accel := Acceleration{KVM: kvm}.accel()
	as, err := asUser(account.Probe, accel)
	if err != nil {
		return nil, err
	}
	as.Pdeathsig = unix.SIGKILL
	disk, err := os.CreateTemp(tempdir.Usable(), "quorate-probe-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(disk.Name()) }()
	_, err = disk.Write(probe.Traveller)
	if err := errors.Join(err, disk.Truncate(probeDiskSize), disk.Close()); err != nil {
		return nil, err
	}
	files := &passedFiles{}
	path, args := files.set("probe", disk.Name(), unix.O_RDONLY)
	monitorFD := files.add(func() (*os.File, error) { return monitor.Child, nil })
	args = append(args, "-nodefaults", "-no-user-config", "-display", "none", "-no-reboot", "-m", "16",
		"-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny",
		"-machine", machineType+",smm=off,accel="+string(accel), "-cpu", cpumodel.Guest{Model: DefaultCPUModel, KVM: kvm}.Option(),
		"-blockdev", "driver=raw,node-name=probe,read-only=on,file.driver=file,file.filename="+path, "-device", "virtio-blk-pci,drive=probe",
		"-debugcon", "stdio", "-chardev", fmt.Sprint("socket,id=qmp,fd=", monitorFD), "-qmp", "chardev:qmp")
	cmd := exec.CommandContext(ctx, h.o.Binary, args...)
	cmd.SysProcAttr = as
	cmd.ExtraFiles, err = files.openAll()
	return cmd, err
}

// hostTraveller blocks only on QEMU, which the end of the context kills.
func hostTraveller(ctx context.Context, monitor *qmp.Pair, console io.Reader, stream []byte) ([]byte, error) {
	q, err := monitor.Attach(ctx, qmp.Options{})
	if err != nil {
		return nil, fmt.Errorf("QEMU did not start: %w", err)
	}
	defer q.Close()
	want := "B.."
	if len(stream) > 0 {
		want = "..."
		incoming, err := migrationSocket(ctx, q, q.MigrateIncoming)
		if err != nil {
			return nil, err
		}
		defer incoming.Close()
		_, _ = incoming.Write(stream) // a QEMU that refuses the stream exits, and says why
		_ = unix.Shutdown(int(incoming.Fd()), unix.SHUT_WR)
	}
	got := make([]byte, len(want))
	if _, err := io.ReadFull(console, got); err != nil {
		return nil, errors.New("the guest does not run")
	} else if string(got) != want {
		return nil, fmt.Errorf("the guest has lost its state: it wrote %q instead of %q", got, want)
	}
	outgoing, err := migrationSocket(ctx, q, q.Migrate)
	if err != nil {
		return nil, err
	}
	defer outgoing.Close()
	if stream, err = io.ReadAll(io.LimitReader(outgoing, maxProbeStream)); err != nil {
		return nil, err
	}
	info, err := q.QueryMigrate(ctx)
	if err == nil && info.Status != qmp.MigrationCompleted {
		err = fmt.Errorf("the migration is %s after %d bytes %s", info.Status, len(stream), info.ErrorDesc)
	}
	return stream, err
}

// migrationSocket begins a migration through a socket, and returns the other end.
func migrationSocket(ctx context.Context, q *qmp.Monitor, begin func(ctx context.Context, uri string) error) (*os.File, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "migration"), os.NewFile(uintptr(fds[1]), "migration")
	defer theirs.Close()
	if err = q.NameDescriptor(ctx, "migration", theirs); err == nil {
		err = begin(ctx, "fd:migration")
	}
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	return ours, nil
}
