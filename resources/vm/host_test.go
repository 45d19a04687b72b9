//quorate:tier test

package vm_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/guest"

	"go.uber.org/goleak"
	"go.uber.org/zap/zaptest"
)

func TestMain(m *testing.M) {
	if runDir := os.Getenv("QUORATE_TEST_STARTER"); runDir != "" {
		starter(runDir, os.Getenv("QUORATE_TEST_FOLDER"))
		return
	}
	goleak.VerifyTestMain(m)
}

// starter is the child process of the test that kills QEMU's parent: it starts a VM, reports that, and keeps
// running.
func starter(runDir, folder string) {
	s, err := vm.Load(folder)
	if err != nil {
		panic(err)
	}
	h, err := vm.NewHost(vm.Options{RunDir: runDir, Accel: vm.AccelTCG})
	if err != nil {
		panic(err)
	}
	m, err := h.Start(context.Background(), s, folder)
	if err != nil {
		panic(err)
	}
	fmt.Println("started", m.PID())
	select {}
}

// lab is a VM on a volume and the hosts that may run it.
type lab struct {
	settings vm.Settings
	folder   string
}

func newLab(t *testing.T) lab {
	t.Helper()
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	skip.IfShort(t)
	img, err := guest.Build(t.Context(), guest.Options{})
	if err != nil {
		t.Skipf("no guest; it needs Debian's %v and a network: %v", guest.Packages, err)
	}
	root := t.TempDir()
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: "sql01", MemoryMiB: 192, CPUs: 1, Image: img.Path})
	if err != nil {
		t.Fatal(err)
	}
	s.Revision = s.ForBoot().Revision
	return lab{settings: s, folder: filepath.Join(root, "sql01")}
}

func (l lab) disk() string { return filepath.Join(l.folder, "disk0.raw") }

// runDir returns a run directory that is short enough for sockets. Its VMs are killed at cleanup.
func runDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "qm-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := vm.KillAll(context.Background(), dir); err != nil {
			t.Error(err)
		}
		_ = os.RemoveAll(dir)
	})
	return dir
}

func newHost(t *testing.T, dir string) *vm.Host {
	t.Helper()
	h, err := vm.NewHost(vm.Options{RunDir: dir, Accel: vm.AccelTCG, Log: zaptest.NewLogger(t), QMPTimeout: 3 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func start(t *testing.T, h *vm.Host, l lab) *vm.Machine {
	t.Helper()
	m, err := h.Start(t.Context(), l.settings, l.folder)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	return m
}

// TestProcessIsKnownByItsDisks checks that a process with a VM's name but another directory's disks is not
// mistaken for that VM.
func TestProcessIsKnownByItsDisks(t *testing.T) {
	l, h := newLab(t), newHost(t, runDir(t))
	m := start(t, h, l)
	other := l
	other.folder = filepath.Join(t.TempDir(), "sql01")
	if _, err := h.Start(t.Context(), other.settings, other.folder); err == nil || !strings.Contains(err.Error(), l.folder) {
		t.Fatalf("Start of a VM of the same name in %s = %v, want an error that names %s", other.folder, err, l.folder)
	}
	if again := start(t, h, l); again.PID() != m.PID() {
		t.Fatalf("process %d runs, but a second Start returned process %d", m.PID(), again.PID())
	}
}

func console(t *testing.T, m *vm.Machine) guest.Console {
	t.Helper()
	f, err := os.Open(m.ConsoleLog())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	c, err := guest.ParseConsole(f)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ticks waits until the guest's counter has advanced by n.
func ticks(t *testing.T, m *vm.Machine, n uint64) {
	t.Helper()
	from := console(t, m).Last()
	wait.For(t, "the guest counts", func() bool { return console(t, m).Last() >= from+n })
}

func nothingLost(t *testing.T, c guest.Console, disk string) {
	t.Helper()
	r, err := guest.Verify(disk)
	if err != nil {
		t.Fatal(err)
	}
	if lost := guest.Lost(c, r); len(lost) != 0 {
		t.Errorf("lost writes = %q, want none", lost)
	}
}

func TestVMLifecycle(t *testing.T) {
	l, dir := newLab(t), runDir(t)
	h := newHost(t, dir)
	m := start(t, h, l)
	ticks(t, m, 20)

	again, err := h.Start(t.Context(), l.settings, l.folder)
	if err != nil || again.PID() != m.PID() {
		t.Fatalf("second Start = %v, want nil and the running process", err)
	}
	if _, err := h.StartIncoming(t.Context(), l.settings, l.folder); !errors.Is(err, vm.ErrRunning) {
		t.Fatalf("StartIncoming of a running VM = %v, want ErrRunning", err)
	}
	if _, err := newHost(t, runDir(t)).Start(t.Context(), l.settings, l.folder); !errors.Is(err, vm.ErrLocked) {
		t.Fatalf("Start with the same disk on another node = %v, want ErrLocked", err)
	}

	// A clusterd that was restarted: nothing but the run directory is known.
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	found, _, err := newHost(t, dir).Find(nil)
	if err != nil || len(found) != 1 || found[0].PID() != m.PID() || found[0].Folder() != l.folder || found[0].Name() != "sql01" {
		t.Fatalf("Find = %v, %v; want only the running sql01, with its PID and directory", found, err)
	}
	m = found[0]
	defer m.Close()
	if s, err := m.Status(t.Context()); err != nil || s.Status != qmp.RunStateRunning {
		t.Fatalf("Status = %+v, %v; want running", s, err)
	}
	if err := m.Announce(t.Context()); err != nil {
		t.Error(err)
	}
	if err := m.Pause(t.Context()); err != nil {
		t.Error(err)
	}
	if err := m.Cont(t.Context()); err != nil {
		t.Error(err)
	}
	ticks(t, m, 5)

	forced, err := m.Stop(t.Context(), time.Minute)
	if err != nil || forced {
		t.Fatalf("Stop = forced %v, %v; want false, nil", forced, err)
	}
	nothingLost(t, console(t, m), l.disk())
	if left, _, err := h.Find(nil); err != nil || len(left) != 0 {
		t.Errorf("Find after Stop = %v, %v; want none", left, err)
	}
}

func TestPowerCut(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	h := newHost(t, runDir(t))
	m := start(t, h, l)
	ticks(t, m, 20)
	if err := m.Kill(t.Context()); err != nil || !m.Gone() {
		t.Fatalf("Kill = %v, want nil and the process gone", err)
	}
	before := console(t, m)
	nothingLost(t, before, l.disk())
	m = start(t, h, l)
	wait.For(t, "the guest boots again", func() bool { return len(console(t, m).Boots) == 2 && console(t, m).Boots[1].Verified != "" })
	if b := console(t, m).Boots[1]; b.Last < before.Last() || !strings.HasPrefix(b.Verified, "ok") {
		t.Errorf("boot after a kill at write %d = %+v, want a verified disk with at least that write", before.Last(), b)
	}
	if err := m.Quit(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLost(t, console(t, m), l.disk())
}

func TestHungQEMU(t *testing.T) {
	l, dir := newLab(t), runDir(t)
	h := newHost(t, dir)
	m := start(t, h, l)
	if err := syscall.Kill(m.PID(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Status(t.Context()); !errors.Is(err, qmp.ErrTimeout) {
		t.Errorf("Status of a hung QEMU = %v, want ErrTimeout", err)
	}
	if found, _, err := newHost(t, dir).Find(nil); err != nil || len(found) != 1 {
		t.Errorf("Find with a hung QEMU = %v, %v; want one VM", found, err)
	}
	if again, err := h.Start(t.Context(), l.settings, l.folder); err != nil || again.PID() != m.PID() {
		t.Errorf("Start with a hung QEMU = %v, want nil and the existing process", err)
	}
	if forced, err := m.Stop(t.Context(), time.Minute); err != nil || !forced || !m.Gone() {
		t.Errorf("Stop of a hung QEMU = forced %v, %v; want true, nil and the process gone", forced, err)
	}
}

func TestMachineSurvivesItsParent(t *testing.T) {
	l, dir := newLab(t), runDir(t)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "QUORATE_TEST_STARTER="+dir, "QUORATE_TEST_FOLDER="+l.folder)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var pid int
	line, err := bufio.NewReader(out).ReadString('\n')
	if _, scanErr := fmt.Sscanf(line, "started %d", &pid); err != nil || scanErr != nil {
		t.Fatalf("the starter printed %q, %v; want \"started\" and a PID", line, err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // killed
	m := start(t, newHost(t, dir), l)
	if m.PID() != pid {
		t.Fatalf("Start returned process %d, want the surviving process %d", m.PID(), pid)
	}
	ticks(t, m, 10)
	names, err := vm.KillAll(t.Context(), dir)
	if err != nil || len(names) != 1 || !m.Gone() {
		t.Errorf("KillAll = %q, %v; want one VM, and its process gone", names, err)
	}
	nothingLost(t, console(t, m), l.disk())
}

func TestStartThatFailsLeavesNothing(t *testing.T) {
	l, dir := newLab(t), runDir(t)
	h := newHost(t, dir)
	l.settings.MachineType = "pc-q35-99"
	if _, err := h.Start(t.Context(), l.settings, l.folder); err == nil || !strings.Contains(err.Error(), "unsupported machine type") {
		t.Errorf("Start with an unknown machine type = %v, want \"unsupported machine type\"", err)
	}
	if found, _, err := h.Find(nil); err != nil || len(found) != 0 {
		t.Errorf("Find after the failed Start = %v, %v; want none", found, err)
	}
	files, err := os.ReadDir(filepath.Join(dir, "sql01"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if n := f.Name(); n != "lock" && n != "qemu.log" && n != "console.log" {
			t.Errorf("the failed Start left the file %s, want only the logs and the lock", n)
		}
	}
}

// TestFindDoesNotBlock checks that a VM whose start hangs on its disk does not block Find.
func TestFindDoesNotBlock(t *testing.T) {
	dir := t.TempDir()
	h := newHost(t, dir)
	if err := os.Mkdir(filepath.Join(dir, "hanging"), 0o700); err != nil {
		t.Fatal(err)
	}
	lock, err := os.Create(filepath.Join(dir, "hanging", "lock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	found, busy, err := h.Find(nil)
	if err != nil || len(found) != 0 || !slices.Equal(busy, []string{"hanging"}) {
		t.Fatalf("Find = %v, %v, %v; want only \"hanging\", as busy", found, busy, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := h.Lookup(ctx, "hanging"); !errors.Is(err, vm.ErrBusy) || !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled Lookup = %v, want ErrBusy and Canceled", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if _, busy, err := h.Find(nil); err != nil || len(busy) != 0 {
		t.Errorf("Find after the unlock: busy = %v, %v; want none", busy, err)
	}
}
