package vm_test

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// resumedElsewhere saves a VM and resumes it on another host, with the command line that the target of a migration gets.
func resumedElsewhere(t *testing.T, m *vm.Machine, meanwhile func()) (*vm.Host, *vm.Machine) {
	t.Helper()
	folder := m.Folder()
	path := vm.StatePath(folder, 7)
	info, err := m.Save(t.Context(), path)
	if err == nil {
		err = m.Kill(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	meanwhile()
	h := newHost(t, runDir(t))
	if m, err = h.Restore(t.Context(), folder, path, info); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	if err := m.Cont(t.Context()); err != nil {
		t.Fatal(err)
	}
	return h, m
}

// reloaded returns the VM with the settings in its file.
func reloaded(t *testing.T, l lab) lab {
	t.Helper()
	s, err := vm.Load(l.folder)
	if err != nil {
		t.Fatal(err)
	}
	return lab{settings: s, folder: l.folder}
}

func ask(t *testing.T, m *vm.Machine, command string, args, out any) {
	t.Helper()
	q, err := m.Monitor(t.Context())
	if err == nil {
		err = q.Execute(t.Context(), command, args, out)
	}
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
}

// wantLimits compares the limits that QEMU applies, as IOPS/bytes for each disk.
func wantLimits(t *testing.T, m *vm.Machine, when, want string) {
	t.Helper()
	var drives []struct {
		Removable bool
		Inserted  struct{ IOPS, BPS int64 }
	}
	ask(t, m, "query-block", nil, &drives)
	var got []string
	for _, d := range drives {
		if !d.Removable {
			got = append(got, fmt.Sprintf("%d/%d", d.Inserted.IOPS, d.Inserted.BPS))
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("limits %s = %v, want %s", when, got, want)
	}
}

func TestDiskLimitsStay(t *testing.T) {
	for _, bus := range vm.DiskBuses {
		t.Run(bus, func(t *testing.T) {
			root, labs := plain(t, "web")
			l, h := labs[0], newHost(t, runDir(t))
			changed(t, h, l, nil, changes.SetDisk{Disk: "disk0", Bus: bus, MaxIOPS: new(int64(50))})
			l = reloaded(t, l)
			m := start(t, h, l)
			wantLimits(t, m, "after a start", "50/0")
			now(t, changed(t, h, l, m, changes.SetDisk{Disk: "disk0", MaxThroughput: new(int64(1 << 20))}))
			now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20, Bus: vm.SCSI, MaxIOPS: 70}))
			wantLimits(t, m, "after the changes", "50/1048576 70/0")
			l = goOver(t, m, l, filepath.Join(root, "volume", "moved", "web"), 7)
			wantLimits(t, m, "after a storage move", "50/1048576 70/0")
			h, m = resumedElsewhere(t, m, func() { changed(t, h, l, nil, changes.SetDisk{Disk: "disk1", MaxIOPS: new(int64(80))}) })
			wantLimits(t, m, "after a change while it was saved", "50/1048576 80/0")
			now(t, changed(t, h, l, m, changes.SetDisk{Disk: "disk0", MaxIOPS: new(int64(0)), MaxThroughput: new(int64(0))}))
			wantLimits(t, m, "after their removal", "0/0 80/0")
		})
	}
}

func TestDiskOfAnEarlierVersionGetsLimits(t *testing.T) {
	_, labs := plain(t, "web")
	l, h := labs[0], newHost(t, runDir(t))
	l.settings.Disks[0].Bus, l.settings.Disks[0].Slot = "", 0
	m := start(t, h, l)
	if why, err := m.LimitDisk(t.Context(), vm.Disk{Path: "disk0.raw", MaxIOPS: 9}); why != "" || err != nil {
		t.Fatalf("LimitDisk = %q, %v; want neither", why, err)
	}
	wantLimits(t, m, "of a disk without a slot", "9/0")
}

// TestGuestGetsCapacityAndLimits checks with Linux that added vCPUs and memory work, also in another process, and that a limit slows a
// disk down.
func TestGuestGetsCapacityAndLimits(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l, h := newLab(t), newHost(t, runDir(t))
	changed(t, h, l, nil, changes.Set{MaxMemoryMiB: new(int64(1024)), MaxCPUs: new(4)})
	l = reloaded(t, l)
	l.settings.GuestAgent = true
	m := start(t, h, l)
	wait.For(t, "its agent is there", func() bool { there, err := m.AgentThere(t.Context()); return err == nil && there })
	guest := agentOf(t, m)
	const online = `for f in /sys/devices/system/cpu/cpu*/online /sys/devices/system/memory/memory*/online; do echo 1 >$f; done; `
	has := func(cpus, mib int) string {
		return fmt.Sprintf(`[ $(grep -c ^processor /proc/cpuinfo) = %d ] && set -- $(grep MemTotal /proc/meminfo) && [ $2 -gt %d ]`,
			cpus, mib<<10)
	}
	now(t, changed(t, h, l, m, changes.Set{MemoryMiB: new(int64(192 + 256)), CPUs: new(2)}))
	sees(t, guest, "the guest uses 2 vCPUs and more memory", online+has(2, 300))
	now(t, changed(t, h, l, m, changes.AddDisk{Size: 8 << 20, MaxIOPS: 10}))

	h, m = resumedElsewhere(t, m, func() {})
	guest = agentOf(t, m)
	sees(t, guest, "the guest still has them", has(2, 300))
	now(t, changed(t, h, l, m, changes.Set{MemoryMiB: new(int64(192 + 512)), CPUs: new(3)}))
	sees(t, guest, "the guest uses 3 vCPUs and more memory", online+has(3, 560))

	sees(t, guest, "the guest has the disk", "[ -b /dev/vdb ]")
	began := time.Now()
	sees(t, guest, "the guest reads the disk", "dd if=/dev/vdb of=/dev/null bs=4096 count=30 iflag=direct")
	if took := time.Since(began); took < 2500*time.Millisecond {
		t.Errorf("30 reads at 10 IOPS took %v, want about 3s", took)
	}
	ticks(t, m, 5)
}

// capacityOf returns the vCPUs and the memory that QEMU has.
func capacityOf(t *testing.T, m *vm.Machine) string {
	t.Helper()
	var cpus []struct{}
	var memory struct {
		Base    int64 `json:"base-memory"`
		Plugged int64 `json:"plugged-memory"`
	}
	ask(t, m, "query-cpus-fast", nil, &cpus)
	ask(t, m, "query-memory-size-summary", nil, &memory)
	return fmt.Sprintf("%d vCPUs, %d+%d MiB", len(cpus), memory.Base>>20, memory.Plugged>>20)
}

func TestCapacityBeyondTheLimitsWaits(t *testing.T) {
	_, labs := plain(t, "web")
	l, h := labs[0], newHost(t, runDir(t))
	changed(t, h, l, nil, changes.Set{MaxMemoryMiB: new(int64(512)), MaxCPUs: new(4), Sockets: new(2)})
	l = reloaded(t, l)
	m := start(t, h, l)
	for _, c := range []struct {
		set             changes.Set
		waits, why, has string
	}{
		{changes.Set{CPUs: new(3), MemoryMiB: new(int64(100))}, "memory_mib", "steps of 128 MiB", "3 vCPUs, 64+0 MiB"},
		{changes.Set{MemoryMiB: new(int64(100))}, "memory_mib", "steps of 128 MiB", "3 vCPUs, 64+0 MiB"},
		{changes.Set{MemoryMiB: new(int64(192))}, "", "", "3 vCPUs, 64+128 MiB"},
		{changes.Set{CPUs: new(2), MemoryMiB: new(int64(448))}, "cpus", "cannot be removed", "3 vCPUs, 64+384 MiB"},
		{changes.Set{CPUs: new(6), MaxCPUs: new(6)}, "cpus max_cpus", "limit of 4 vCPUs", "3 vCPUs, 64+384 MiB"},
	} {
		out := changed(t, h, l, m, c.set)
		var waits []string
		for _, d := range out.Waits {
			waits = append(waits, d.Setting)
		}
		if has := capacityOf(t, m); strings.Join(waits, " ") != c.waits || !strings.Contains(out.Why, c.why) || has != c.has {
			t.Errorf("the VM has %s, and %v waits because %q; want %s, and [%s] because of %q", has, waits, out.Why, c.has, c.waits, c.why)
		}
	}
	before, _ := m.Now(t.Context())
	h, m = resumedElsewhere(t, m, func() {})
	if after, err := m.Now(t.Context()); err != nil || len(after.DIMMs) != 2 || !reflect.DeepEqual(after.DIMMs, before.DIMMs) {
		t.Errorf("DIMMs after a save = %+v, %v; want %+v", after.DIMMs, err, before.DIMMs)
	}
	if got := capacityOf(t, m); got != "3 vCPUs, 64+384 MiB" {
		t.Errorf("after a save the VM has %s, want 3 vCPUs, 64+384 MiB", got)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := capacityOf(t, start(t, h, reloaded(t, l))); got != "6 vCPUs, 448+0 MiB" {
		t.Errorf("after a power cut the VM has %s, want 6 vCPUs, 448+0 MiB", got)
	}
}

// TestRecordOfAnInterruptedGrowth starts from a record that lists a vCPU and a DIMM which QEMU never got.
func TestRecordOfAnInterruptedGrowth(t *testing.T) {
	_, labs := plain(t, "web")
	l, h := labs[0], newHost(t, runDir(t))
	changed(t, h, l, nil, changes.Set{MaxMemoryMiB: new(int64(512)), MaxCPUs: new(2)})
	l = reloaded(t, l)
	m := start(t, h, l)
	grown := m.Settings()
	grown.CPUs = 2
	grown.AddedCPUs = []int{1}
	grown.MemoryMiB = 192
	grown.DIMMs = []vm.DIMM{{MiB: 128}}
	if err := vm.RerecordCapacity(m, grown); err != nil {
		t.Fatal(err)
	}
	ask(t, m, "object-add", map[string]any{"qom-type": "memory-backend-ram", "id": "dimm0-ram", "size": 128 << 20}, nil)
	if s, err := m.Now(t.Context()); err != nil || s.CPUs != 1 || s.MemoryMiB != 64 {
		t.Errorf("Now = %d vCPUs, %d MiB, %v; want what QEMU has: 1 and 64", s.CPUs, s.MemoryMiB, err)
	}
	now(t, changed(t, h, l, m, changes.Set{CPUs: new(2), MemoryMiB: new(int64(320))}))
	if got := capacityOf(t, m); got != "2 vCPUs, 64+256 MiB" {
		t.Errorf("the VM has %s, want 2 vCPUs, 64+256 MiB", got)
	}
}

func TestBadLimitsAreRefused(t *testing.T) {
	_, labs := plain(t, "web")
	for want, c := range map[string]changes.Change{
		"--max-cpus":     changes.Set{CPUs: new(3), MaxCPUs: new(2)},
		"--max-memory":   changes.Set{MaxMemoryMiB: new(int64(32))},
		"the 3 vCPUs":    changes.Set{CPUs: new(2), MaxCPUs: new(3), Sockets: new(2)},
		"max_iops -1":    changes.SetDisk{Disk: "disk0", MaxIOPS: new(int64(-1))},
		"of 100 bytes":   changes.SetDisk{Disk: "disk0", MaxThroughput: new(int64(100))},
		"has no disk \"": changes.SetDisk{Disk: "disk7", MaxIOPS: new(int64(1))},
	} {
		if err := changes.Check(labs[0].folder, c, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Check(%+v) = %v, want an error with %q", c, err, want)
		}
	}
}
