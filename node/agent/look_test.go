package agent

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/noded/nodedtest"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

// TestStartingVMIsNotReportedOff checks that a VM that is being started and has no process yet is not
// reported as off.
func TestStartingVMIsNotReportedOff(t *testing.T) {
	host, err := vm.NewHost(vm.Options{RunDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	a := &Agent{
		Cluster: timingsOnlyCluster{}, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), DB: localdb.New(), Ctx: t.Context(),
		Host: host, Moves: &moves{}, Keeper: nodedtest.Silent{}, machines: map[string]Machine{}, failing: map[string]string{},
	}
	a.Storage, a.guests, a.sizes = newStorageMoves(a), newGuests(a), newSizes(a)
	a.Roles = &roles{a: a, all: map[string]*role{}}
	a.World = World{Machines: machines{a}, Services: a.Roles}
	a.Busy.Begin(cluster.StartMachine{Group: "web"}.Lane())
	if l := a.poll(t.Context()); !l.Moving["web"] || len(l.Moving) != 1 {
		t.Errorf("Moving while web is being started = %v, want only web", l.Moving)
	}
	a.Busy.End(cluster.StartMachine{Group: "web"}.Lane())
	if l := a.poll(t.Context()); len(l.Moving) != 0 {
		t.Errorf("Moving after the start ended = %v, want none", l.Moving)
	}
}

// TestVMAdoptedDuringScanIsKept checks that a process scan does not close the monitor of a VM that was
// started meanwhile, which a migration is using.
func TestVMAdoptedDuringScanIsKept(t *testing.T) {
	skip.IfShort(t)
	host, settings, root := smallMachine(t)
	a := &Agent{
		ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), Ctx: t.Context(), Host: host, machines: map[string]Machine{},
		wake: make(chan struct{}),
	}
	a.World.Machines = machines{a}
	found, _, err := a.findMachines()
	if err != nil || len(found) > 0 {
		t.Fatalf("findMachines before any VM runs = %v, %v, want none", found, err)
	}
	mc, err := host.StartIncoming(t.Context(), settings, filepath.Join(root, "web"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := mc.Kill(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	a.Adopt(mc)
	before, err := mc.Monitor(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	a.updateHandles(found, nil)
	select {
	case <-before.Done():
		t.Error("the adopted VM's monitor was closed")
	default:
	}
	if a.Machine("web") != mc {
		t.Error("the adopted VM was forgotten")
	}
	if found, _, err = a.findMachines(); err != nil || len(found) != 1 || a.updateHandles(found, nil)[0] != mc {
		t.Errorf("findMachines at the next poll = %v, %v, want only the adopted VM, with its handle kept", found, err)
	}
	release := locked(t, filepath.Join(filepath.Dir(mc.VNCPath()), "lock"))
	found, busy, err := a.findMachines()
	a.updateHandles(found, busy)
	if err != nil || len(found) != 0 || a.Machine("web") != mc {
		t.Errorf("findMachines while the VM is locked = found %v, busy %v, %v; want none found and the handle kept", found, busy, err)
	}
	release()
}

// locked takes the file lock that is held while a VM starts.
func locked(t *testing.T, path string) (release func()) {
	t.Helper()
	f, err := os.Open(path)
	if err == nil {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() { _ = f.Close() }
}

// timingsOnlyCluster is a fake Cluster that implements only Ticked.
type timingsOnlyCluster struct{ Cluster }

func (timingsOnlyCluster) Ticked() time.Duration { return 0 }

// smallMachine returns a VM in a directory below root, and a host that can run it.
func smallMachine(t *testing.T) (host *vm.Host, settings vm.Settings, root string) {
	t.Helper()
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	dir, err := os.MkdirTemp("", "qn-") // a short path, because it contains sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	host, err = vm.NewHost(vm.Options{RunDir: dir, Accel: vm.AccelTCG})
	if err != nil {
		t.Fatal(err)
	}
	root = t.TempDir()
	settings, err = vm.Create(t.Context(), root, vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	return host, settings, root
}
