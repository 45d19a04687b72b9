package vmcounters

import (
	"context"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// startVM boots a VM with an empty disk, and the hardware of this version.
func startVM(t testing.TB) *vm.Machine {
	t.Helper()
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	dir, err := os.MkdirTemp("", "qc-") // a short path, because it contains sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	host, err := vm.NewHost(vm.Options{RunDir: dir, Accel: vm.AccelTCG})
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	settings, err := vm.Create(t.Context(), root, vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 2, DiskSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	mc, err := host.Start(t.Context(), settings.ForBoot(), filepath.Join(root, "web"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = mc.Kill(context.Background()) })
	return mc
}

func TestCountersOfARealQEMU(t *testing.T) {
	skip.IfShort(t)
	mc := startVM(t)
	var c Counters
	wait.For(t, "the firmware has read the boot sector", func() bool {
		c = Read(t.Context(), map[string]Machine{"web": mc}, All)["web"]
		return len(c.Disks) == 1 && c.Disks[0].Reads.Count > 0
	})
	if plausible := c.CPUSeconds > 0 && c.CPUWaitSeconds >= 0 && c.Resident > 1<<20 && c.Emulated == 1 && c.Throttle == 0 &&
		c.Disks[0].Reads.Time > 0; !plausible {
		t.Errorf("counters = %+v", c)
	}
	if report, err := mc.GuestMemory(t.Context()); err != nil || report.Stats.Total.Known() || !math.IsNaN(c.GuestUsed) {
		t.Errorf("a guest without a driver reports %+v, %v, and uses %g; want a balloon device that knows nothing", report, err, c.GuestUsed)
	}

	if err := unix.Kill(mc.PID(), unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "QEMU no longer responds", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		c = Read(ctx, map[string]Machine{"web": mc}, All)["web"]
		return !c.Responded
	})
	if !math.IsNaN(c.CPUWaitSeconds) || math.IsNaN(c.CPUSeconds) {
		t.Errorf("counters of a QEMU that hangs = %+v, want only those of the kernel", c)
	}
}

// BenchmarkHundredVMs reads one QEMU a hundred times, as a node with 100 VMs does each minute. It reports the share of a CPU that this
// takes in the reader, without QEMU's own.
func BenchmarkHundredVMs(b *testing.B) {
	mc, machines := startVM(b), map[string]Machine{}
	for i := range 100 {
		machines[strconv.Itoa(i)] = mc
	}
	cpuTime := func() time.Duration {
		var usage unix.Rusage
		_ = unix.Getrusage(unix.RUSAGE_SELF, &usage)
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	before := cpuTime()
	for b.Loop() {
		if !Read(b.Context(), machines, All)["0"].Responded {
			b.Fatal("QEMU did not respond")
		}
	}
	b.ReportMetric(100*(cpuTime()-before).Minutes()/float64(b.N), "%-of-a-CPU")
}
