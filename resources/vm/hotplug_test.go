package vm_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/host/qemu/qga"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func anything(_, _ vm.Settings) error { return nil }

// changed applies a change to a VM, and fails the test on an error.
func changed(t *testing.T, h *vm.Host, l lab, m *vm.Machine, c changes.Change) changes.Result {
	t.Helper()
	out, err := changes.Run(t.Context(), h, l.folder, m, c, anything)
	if err != nil {
		t.Fatalf("Run(%+v) = %v, want nil", c, err)
	}
	return out
}

// now fails unless a running VM gets the change immediately.
func now(t *testing.T, out changes.Result) changes.Result {
	t.Helper()
	if !out.Running || len(out.Waits) != 0 || out.Why != "" {
		t.Fatalf("the change is pending until the next start: %+v", out)
	}
	return out
}

// sees waits until a command in the guest succeeds.
func sees(t *testing.T, c *qga.Client, what, command string) {
	t.Helper()
	wait.For(t, what, func() bool { return runIn(t, c, "/bin/busybox", "sh", "-c", command) == 0 })
}

// disksOf returns the paths of the disks with which a VM would migrate.
func disksOf(t *testing.T, m *vm.Machine) string {
	t.Helper()
	s, err := m.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, d := range s.Disks {
		paths = append(paths, d.Path)
	}
	return strings.Join(paths, " ")
}

// TestDiskHotplug checks that the guest sees hot-plugged and removed disks, and that
// the VM keeps its disks when it is saved and resumed elsewhere.
func TestDiskHotplug(t *testing.T) {
	l, h := newLab(t), newHost(t, runDir(t))
	l.settings.GuestAgent = true
	m := start(t, h, l)
	wait.For(t, "its agent is there", func() bool { there, err := m.AgentThere(t.Context()); return err == nil && there })
	guest := agentOf(t, m)
	added := now(t, changed(t, h, l, m, changes.AddDisk{Size: 64 << 20}))
	if added.Device != "disk1.raw" {
		t.Errorf("the new disk is named %q, want disk1.raw", added.Device)
	}
	sees(t, guest, "the guest has the disk", "[ $(cat /sys/block/vdb/size) = 131072 ]")
	now(t, changed(t, h, l, m, changes.GrowDisk{Disk: "disk1", Size: 96 << 20}))
	sees(t, guest, "the guest has its new size", "[ $(cat /sys/block/vdb/size) = 196608 ]")
	now(t, changed(t, h, l, m, changes.AddDisk{Size: 32 << 20, Bus: vm.SCSI}))

	path := vm.StatePath(l.folder, 7)
	info, err := m.Save(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	h = newHost(t, runDir(t))
	if m, err = h.Restore(t.Context(), l.folder, path, info); err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if err := m.Cont(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := disksOf(t, m); got != "disk0.raw disk1.raw disk2.raw" {
		t.Errorf("disks of the resumed VM = %s, want disk0.raw disk1.raw disk2.raw", got)
	}
	guest = agentOf(t, m)
	sees(t, guest, "the guest writes to the disk", "echo kept >/dev/vdb && sync")
	now(t, changed(t, h, l, m, changes.RemoveDisk{Disk: "disk1.raw"}))
	sees(t, guest, "the guest does not have the disk", "[ ! -e /sys/block/vdb ]")
	now(t, changed(t, h, l, m, changes.RemoveDisk{Disk: "disk2.raw", Delete: true}))
	if text, err := os.ReadFile(filepath.Join(l.folder, "disk1.raw")); err != nil || !strings.HasPrefix(string(text), "kept\n") ||
		opened(t, m, filepath.Join(l.folder, "disk1.raw")) {
		t.Errorf("ReadFile of the removed disk = %v, want nil, the guest's data, and the file closed by QEMU", err)
	}
	if _, err := os.Stat(filepath.Join(l.folder, "disk2.raw")); !os.IsNotExist(err) {
		t.Errorf("Stat of the deleted disk = %v, want not exist", err)
	}
	ticks(t, m, 5)
}

// TestAddedDiskMovesWithTheVM checks that a hot-plugged disk moves with the VM, and can be changed in
// the new directory.
func TestAddedDiskMovesWithTheVM(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l, h := newLab(t), newHost(t, runDir(t))
	m := start(t, h, l)
	ticks(t, m, 5)
	now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20}))
	l = goOver(t, m, l, filepath.Join(t.TempDir(), "sql01"), 7)
	if path := filepath.Join(l.folder, "disk1.raw"); !opened(t, m, path) {
		t.Errorf("the VM does not use %s", path)
	}
	now(t, changed(t, h, l, m, changes.GrowDisk{Disk: "disk1", Size: 2 << 20}))
	now(t, changed(t, h, l, m, changes.RemoveDisk{Disk: "disk1", Delete: true}))
	ticks(t, m, 5)
}

// TestChangeThatFailsChangesNothing checks that a failed change has no effect, whichever step fails.
func TestChangeThatFailsChangesNothing(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l, h := newLab(t), newHost(t, runDir(t))
	m := start(t, h, l)
	locked := filepath.Join(l.folder, "locked.raw")
	if err := os.WriteFile(locked, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(locked, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	// As another QEMU does (open file description locks, fcntl_locking(2)).
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		t.Fatal(err)
	}
	before, files := settingsText(t, l), strings.Join(entriesOf(t, l.folder), " ")
	same := func(what string, err error, part string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%s: %v, want %q", what, err, part)
		}
		if after := settingsText(t, l); after != before {
			t.Errorf("%s: settings after the failed change:\n%s\nwant\n%s", what, after, before)
		}
		if got := strings.Join(entriesOf(t, l.folder), " "); got != files {
			t.Errorf("%s: the directory contains %s, want %s", what, got, files)
		}
		if got := disksOf(t, m); got != "disk0.raw" {
			t.Errorf("%s: the VM has the disks %s, want disk0.raw", what, got)
		}
	}
	try := func(c changes.Change, allowed func(_, _ vm.Settings) error) error {
		_, err := changes.Run(t.Context(), h, l.folder, m, c, allowed)
		return err
	}
	same("QEMU refuses the disk", try(changes.AddDisk{Path: "locked.raw"}, anything), "lock")
	same("it is not allowed", try(changes.AddDisk{Size: 1 << 20}, func(_, _ vm.Settings) error { return errors.New("not this") }), "not this")
	same("the system disk", try(changes.RemoveDisk{Disk: "disk0"}, anything), "stop it first")
	same("a size that is too large", try(changes.GrowDisk{Disk: "disk0", Size: 1 << 62}, anything), "")
	now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20})) // no leftover blocks the retry
	ticks(t, m, 5)
}

func settingsText(t *testing.T, l lab) string {
	t.Helper()
	text, err := vm.ReadSettings(l.folder)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestChangeWaitsForTheNextStart covers a guest or QEMU that does not cooperate. Until the next start, the VM
// keeps its devices across migrations.
func TestChangeWaitsForTheNextStart(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	// Use a long QMP timeout, so that a busy host is not mistaken for a hung QEMU.
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, QMPTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	m := start(t, h, l)
	ticks(t, m, 5)
	now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20}))
	if out := changed(t, h, l, m, changes.AddDisk{Size: 1 << 20, Bus: vm.SATA}); len(out.Waits) != 1 || !strings.Contains(out.Why, "sata") {
		t.Errorf("AddDisk on SATA = %+v, want one pending change with a reason that names sata", out)
	}

	if err := m.Pause(t.Context()); err != nil { // so that the guest does not release the disk
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	out, err := changes.Run(ctx, h, l.folder, m, changes.RemoveDisk{Disk: "disk1", Delete: true}, anything)
	if _, missing := os.Stat(filepath.Join(l.folder, "disk1.raw")); !errors.Is(err, changes.ErrRefused) || missing != nil {
		t.Errorf("deleting the disk of a paused guest = %+v, %v, and its file: %v; want a refusal that keeps the file", out, err, missing)
	}
	ctx, cancel = context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	out, err = changes.Run(ctx, h, l.folder, m, changes.RemoveDisk{Disk: "disk1"}, anything)
	if err != nil || len(out.Waits) != 1 || !strings.Contains(out.Why, "has not released") {
		t.Errorf("RemoveDisk on a paused guest = %+v, %v; want one pending change with \"has not released\"", out, err)
	}
	if got := disksOf(t, m); got != "disk0.raw disk1.raw" {
		t.Errorf("disks of the VM = %s, want disk0.raw disk1.raw", got)
	}
	if err := m.Cont(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the guest releases the disk late", func() bool { return disksOf(t, m) == "disk0.raw" })

	if err := syscall.Kill(m.PID(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	ctx, cancel = context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if out, err = changes.Run(ctx, h, l.folder, m, changes.AddDisk{Size: 1 << 20}, anything); err != nil || len(out.Waits) != 1 ||
		!strings.Contains(out.Why, "does not respond") {
		t.Errorf("AddDisk on a hung QEMU = %+v, %v; want one pending change with \"does not respond\"", out, err)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	if l.settings, err = vm.Load(l.folder); err != nil {
		t.Fatal(err)
	}
	m = start(t, h, l)
	if got := disksOf(t, m); got != fmt.Sprintf("disk0.raw disk2.raw %s", out.Device) {
		t.Errorf("disks after the next start = %s, want disk0.raw disk2.raw %s", got, out.Device)
	}
}

// TestMachineOfAnEarlierVersionIsChanged checks that a VM of an earlier version gets hot-plug slots at its
// next start.
func TestMachineOfAnEarlierVersionIsChanged(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	root, h := t.TempDir(), newHost(t, runDir(t))
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: "sql01", MemoryMiB: 64, CPUs: 2, DiskSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	l := lab{settings: s.OfFirstRelease(), folder: filepath.Join(root, "sql01")}
	text, err := l.settings.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(vm.SettingsPath(l.folder), text, 0o600); err != nil {
		t.Fatal(err)
	}
	m := start(t, h, l)
	if out := changed(t, h, l, m, changes.AddDisk{Size: 1 << 20}); len(out.Waits) != 1 || !strings.Contains(out.Why, "without free slots") {
		t.Errorf("adding a disk = %+v, want a pending change for lack of slots", out)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	if l.settings, err = vm.Load(l.folder); err != nil {
		t.Fatal(err)
	}
	m = start(t, h, l)
	now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20}))
	if out := changed(t, h, l, m, changes.SetDisk{Disk: "disk2", Bus: vm.SATA}); len(out.Waits) != 1 {
		t.Errorf("SetDisk to another bus = %+v, want one pending change", out)
	}
	if got := disksOf(t, m); got != "disk0.raw disk1.raw disk2.raw" {
		t.Errorf("disks of the VM = %s, want disk0.raw disk1.raw disk2.raw", got)
	}
}

// TestInterruptedChangeIsRetried simulates a clusterd crash after each step. Until the retry, the VM must
// report only the devices that it has.
func TestInterruptedChangeIsRetried(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	root, dir := t.TempDir(), runDir(t)
	h := newHost(t, dir)
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: "sql01", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	l := lab{settings: s, folder: filepath.Join(root, "sql01")}
	m := start(t, h, l)
	path := filepath.Join(l.folder, "data.raw")
	if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	// The record and QEMU's open file are there, the device is not.
	record := filepath.Join(dir, "sql01", "machine.yaml")
	text, err := os.ReadFile(record)
	if err != nil {
		t.Fatal(err)
	}
	more := "        - path: data.raw\n          format: raw\n          size: 1048576\n          slot: 2\n"
	cut := strings.Replace(string(text), "    disks:\n", "    disks:\n"+more, 1)
	if err := os.WriteFile(record, []byte(cut), 0o600); err != nil || cut == string(text) {
		t.Fatalf("failed to add a disk to the record: %v\n%s", err, text)
	}
	q, err := m.Monitor(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		t.Fatal(err)
	}
	set, err := q.AddDescriptor(t.Context(), f, "disk102")
	if err == nil {
		err = q.BlockdevAdd(t.Context(), map[string]any{
			"driver": "file", "node-name": "disk102-file", "locking": "on", "cache": map[string]any{"direct": true},
			"filename": fmt.Sprintf("/dev/fdset/%d", set),
		})
	}
	if err := errors.Join(err, f.Close(), m.Close()); err != nil {
		t.Fatal(err)
	}
	found, _, err := newHost(t, dir).Find(nil)
	if err != nil || len(found) != 1 {
		t.Fatalf("Find = %v, %v; want one VM", found, err)
	}
	m = found[0]
	defer m.Close()
	if got := disksOf(t, m); got != "disk0.raw" {
		t.Errorf("the VM would migrate with the disks %s, want disk0.raw", got)
	}
	now(t, changed(t, h, l, m, changes.AddDisk{Path: "data.raw"}))
	if got := disksOf(t, m); got != "disk0.raw data.raw" {
		t.Errorf("disks after the retry = %s, want disk0.raw data.raw", got)
	}
}

// TestMachineWithUEFIIsChanged checks that the firmware's variable store is not treated as a hot-pluggable
// disk.
func TestMachineWithUEFIIsChanged(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	root, h := t.TempDir(), newHost(t, runDir(t))
	s, err := vm.Create(t.Context(), root,
		vm.Spec{Name: "sql01", MemoryMiB: 512, CPUs: 1, DiskSize: 1 << 20, Hardware: vm.Hardware{Firmware: vm.UEFI}})
	if errors.Is(err, vm.ErrNoFirmware) {
		t.Skip("there is no UEFI here; install Debian's ovmf")
	} else if err != nil {
		t.Fatal(err)
	}
	l := lab{settings: s, folder: filepath.Join(root, "sql01")}
	m := start(t, h, l)
	before := disksOf(t, m)
	added := now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20}))
	if got := disksOf(t, m); got != before+" "+added.Device {
		t.Errorf("the VM has the disks %s, want %s and the new disk", got, before)
	}
	for _, c := range []changes.Change{changes.RemoveDisk{Disk: "firmware.fd"}, changes.GrowDisk{Disk: "firmware", Size: 1 << 30}} {
		if _, err := changes.Run(t.Context(), h, l.folder, m, c, anything); err == nil ||
			!strings.Contains(err.Error(), "its disks are disk0.raw, disk1.raw") {
			t.Errorf("Run(%+v) = %v, want an error that lists only the real disks", c, err)
		}
	}
}

// TestDiskFullWhileAMachineIsChanged checks that a change is atomic, however many files still fit on the
// disk.
func TestDiskFullWhileAMachineIsChanged(t *testing.T) {
	h, complete := newHost(t, runDir(t)), false
	for inodes := 4; !complete && inodes < 12; inodes++ {
		full := t.TempDir()
		if err := unix.Mount("tmpfs", full, "tmpfs", 0, fmt.Sprintf("size=1m,nr_inodes=%d", inodes)); err != nil {
			t.Skipf("a tmpfs cannot be mounted: %v", err)
		}
		t.Cleanup(func() { _ = unix.Unmount(full, unix.MNT_DETACH) })
		l := lab{folder: filepath.Join(full, "web1")}
		text := "uuid: 383dfa46-222f-4ef5-b3d6-e6c78e54d6e4\nmachine_type: pc-q35-7.2\nmemory_mib: 64\ncpus: 1\ncpu_model: host\nkernel: k\n"
		if err := errors.Join(os.Mkdir(l.folder, 0o750), os.WriteFile(vm.SettingsPath(l.folder), []byte(text), 0o640)); err != nil {
			t.Fatal(err)
		}
		out, err := changes.Run(t.Context(), h, l.folder, nil, changes.AddDisk{Size: 1 << 30}, anything)
		if err == nil {
			complete = strings.Contains(settingsText(t, l), out.Device)
		} else if got := entriesOf(t, l.folder); settingsText(t, l) != text || len(got) != 1 {
			t.Errorf("with space for %d files, AddDisk = %v and the directory contains %s; want only the unchanged settings", inodes, err, got)
		}
	}
	if !complete {
		t.Error("AddDisk did not complete with any number of free inodes")
	}
}

// TestNICHotplug checks that NICs can be hot-plugged, removed and connected to another
// network, and that a MAC address that is in use is refused.
func TestNICHotplug(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	inNamespace(t)
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		t.Skip("no /dev/net/tun here")
	}
	for _, name := range []string{"lan", "backup"} {
		if err := netlink.LinkAdd(&netlink.Bridge{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Bridges: func(name string) (string, error) {
		if name == "gone" {
			return "", errors.New("no such network")
		}
		return name, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	l.settings.GuestAgent = true
	m := start(t, h, l)
	wait.For(t, "its agent is there", func() bool { there, err := m.AgentThere(t.Context()); return err == nil && there })
	guest := agentOf(t, m)
	mac := now(t, changed(t, h, l, m, changes.AddCard{Network: "lan"})).Device
	sees(t, guest, "the guest has the card", "cat /sys/class/net/*/address | grep -q "+mac)
	if n, at := taps(t), bridgeOfTap(t); n != 1 || at != "lan" {
		t.Errorf("after AddCard there are %d taps on bridge %s, want 1 on lan", n, at)
	}
	backup, gone := "backup", "gone"
	now(t, changed(t, h, l, m, changes.SetCard{Card: strings.ToUpper(mac), Network: &backup}))
	if at := bridgeOfTap(t); at != "backup" {
		t.Errorf("the tap is on the bridge %s, want backup", at)
	}
	before := settingsText(t, l)
	vlan := 7
	for _, c := range []changes.Change{
		changes.SetCard{Card: mac, Network: &gone},
		changes.SetCard{Card: mac, VLAN: &vlan},
		changes.AddCard{Network: "gone"},
		changes.AddCard{Network: "lan", MAC: mac},
	} {
		if _, err := changes.Run(t.Context(), h, l.folder, m, c, anything); err == nil {
			t.Errorf("Run(%+v) succeeded, want an error", c)
		}
		if n, at := taps(t), bridgeOfTap(t); n != 1 || at != "backup" || settingsText(t, l) != before || len(m.Settings().Networks) != 1 ||
			m.Settings().Networks[0].Name != "backup" {
			t.Errorf("the failed change %+v left %d taps on %s and NICs %+v, want one of each on backup and unchanged settings",
				c, n, at, m.Settings().Networks)
		}
	}
	now(t, changed(t, h, l, m, changes.RemoveCard{Card: "backup"}))
	sees(t, guest, "the guest does not have the card", "! cat /sys/class/net/*/address | grep -q "+mac)
	if n := taps(t); n != 0 {
		t.Errorf("%d taps are left after RemoveCard, want none", n)
	}
}

// bridgeOfTap is the bridge of the only tap.
func bridgeOfTap(t *testing.T) string {
	t.Helper()
	links, err := netlink.LinkList()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range links {
		if l.Type() == "tuntap" && l.Attrs().MasterIndex != 0 {
			bridge, err := netlink.LinkByIndex(l.Attrs().MasterIndex)
			if err != nil {
				t.Fatal(err)
			}
			return bridge.Attrs().Name
		}
	}
	return ""
}
