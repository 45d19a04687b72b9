package block

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/test/kit/wait"
	"quorate/test/lab/scsivm"
)

// One node has a path to the LUN, another has two.
const (
	pathA = iota
	pathB
	pathC
	paths
)

func TestGuest(t *testing.T) {
	scsivm.Run(t, scsivm.Options{
		Test: "TestInGuest", Paths: paths, Size: 64 << 20, MemoryMiB: 512, Limit: 4 * time.Minute,
		Modules: []string{"dm_multipath", "dm_service_time"}, Programs: []string{"dmsetup"},
	})
}

func TestInGuest(t *testing.T) {
	scsivm.Inside(t)
	ctx := t.Context()
	a, err := Open(ctx, scsivm.Path(t, pathA), Options{})
	must(t, err)
	defer a.Close()
	b, err := Open(ctx, named(t), Options{})
	must(t, err)
	defer b.Close()
	ga, gb := gate(t, a, 0xa), gate(t, b, 0xb)
	for _, part := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"reads, writes and reservations", func(t *testing.T) { basics(t, a, b, ga, gb) }},
		{"a write that the kernel held back", func(t *testing.T) { heldBack(t, ga, gb) }},
		{"a device that goes and comes", func(t *testing.T) { comesBack(t, gb) }},
		{"dm-multipath", func(t *testing.T) { multipath(t, ga) }},
	} {
		if !t.Run(part.name, part.do) {
			return
		}
	}
}

// named returns a stable, udev-like name for one path, independent of the kernel's device name.
func named(t *testing.T) string {
	const name = "/dev/path-b"
	_ = os.Remove(name)
	must(t, os.Symlink(scsivm.Path(t, pathB), name))
	return name
}

func basics(t *testing.T, a, b disk.LUN, ga, gb *disk.Guard) {
	ctx := t.Context()
	t.Logf("%+v", a.Info())
	if i := a.Info(); i.ID == "" || i.ID != b.Info().ID || i.Serial != "B0001" || i.Size != 64<<20 || i.BlockSize != 512 {
		t.Fatalf("Info() = %+v, want the same ID on both paths, serial B0001, 64 MiB and 512-byte blocks", i)
	}
	c, err := a.Capabilities(ctx)
	must(t, err)
	if !c.Reservations || c.Persist || c.PreemptAbort {
		t.Errorf("Capabilities = %+v, want reservations without Persist and PreemptAbort", c)
	}
	want := bytes.Repeat([]byte("quorate!"), (3<<20)/8)
	must(t, ga.WriteAt(ctx, want, 512))
	must(t, ga.Flush(ctx))
	got := make([]byte, len(want))
	must(t, gb.ReadAt(ctx, got, 512))
	if !bytes.Equal(got, want) {
		t.Fatal("ReadAt returned other data than the other node wrote")
	}
	must(t, gb.WriteAt(ctx, want[:4096], 4096))
	fence(t, a)
	if err := gb.WriteAt(ctx, want[:4096], 4096); !errors.Is(err, disk.ErrFenced) {
		t.Errorf("WriteAt of the fenced node = %v, want ErrFenced", err)
	}
	for range 3 { // first the reset's unit attention, and then a permanent error
		err = b.WriteAt(ctx, want[:512], 0)
	}
	if !errors.Is(err, disk.ErrConflict) {
		t.Errorf("WriteAt of the fenced node without its guard = %v, want ErrConflict", err)
	}
	countsFailures(t, b)
	must(t, ga.WriteAt(ctx, want[:4096], 0))
	must(t, gb.Admit(ctx, 0xb))
	must(t, gb.WriteAt(ctx, want[:4096], 4096))
}

// countsFailures checks that the kernel counts a refused write of a fenced node, and not its read.
func countsFailures(t *testing.T, fenced disk.LUN) {
	fd, _, err := linux{}.open(scsivm.Path(t, pathB))
	must(t, err)
	defer linux{}.close(fd)
	failures := linux{}.failures(fd)
	defer failures.close()
	before, ok := failures.read()
	must(t, fenced.ReadAt(t.Context(), make([]byte, 512), 0))
	afterRead, _ := failures.read()
	err = fenced.WriteAt(t.Context(), make([]byte, 512), 0)
	if afterWrite, _ := failures.read(); !ok || afterRead != before || afterWrite <= before {
		t.Errorf("ioerr_cnt (readable: %v) = %d, %d after a read, and %d after a write (%v); want only the write to raise it",
			ok, before, afterRead, afterWrite, err)
	}
}

// heldBack checks that a write in flight when the path was lost overwrites newer data when the path returns,
// unless the key was removed.
func heldBack(t *testing.T, ga, gb *disk.Guard) {
	ctx := t.Context()
	old, young := bytes.Repeat([]byte{'o'}, 512), bytes.Repeat([]byte{'y'}, 512)
	for _, removed := range []bool{false, true} {
		scsivm.Cut(pathB, true)
		began := time.Now()
		for { // the path is cut soon
			if err := gb.WriteAt(ctx, old, 0); err != nil {
				if !errors.Is(err, disk.ErrPathLost) {
					t.Fatalf("write on the cut path = %v, want ErrPathLost", err)
				}
				break
			}
		}
		t.Logf("given up after %v", time.Since(began))
		want := byte('o')
		if removed {
			gb.Withdraw()
			fence(t, ga.LUN())
			want = 'y'
		}
		must(t, ga.WriteAt(ctx, young, 0))
		scsivm.Cut(pathB, false)
		wait.For(t, "the kernel has dropped the write", func() bool { return !gb.LUN().(disk.Lingerer).Lingers() })
		t.Logf("out of the kernel after %v", time.Since(began))
		got := make([]byte, 512)
		must(t, ga.ReadAt(ctx, got, 0))
		if got[0] != want {
			t.Fatalf("key removed %v: there is %q, want %q", removed, got[0], want)
		}
		if removed {
			must(t, gb.Return(ctx))
		}
		again(t, gb)
	}
}

// again writes as soon as there is a path.
func again(t *testing.T, g *disk.Guard) {
	t.Helper()
	began := time.Now()
	for {
		err := g.WriteAt(t.Context(), make([]byte, 512), 1<<20)
		if err == nil {
			break
		}
		if !errors.Is(err, disk.ErrPathLost) || time.Since(began) > time.Minute {
			t.Fatalf("write = %v, want success within a minute", err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Logf("writes again after %v", time.Since(began))
}

// comesBack checks the case where the kernel removes a device whose path is down for long, and creates a new
// device.
func comesBack(t *testing.T, gb *disk.Guard) {
	must(t, os.WriteFile("/sys/block/"+filepath.Base(scsivm.Path(t, pathB))+"/device/delete", []byte("1"), 0))
	if err := gb.WriteAt(t.Context(), make([]byte, 512), 1<<20); !errors.Is(err, disk.ErrPathLost) {
		t.Fatalf("WriteAt to a deleted device = %v, want ErrPathLost", err)
	}
	hosts, err := filepath.Glob("/sys/class/scsi_host/host*/scan")
	must(t, err)
	for _, h := range hosts {
		must(t, os.WriteFile(h, []byte("- - -"), 0))
	}
	named(t)
	again(t, gb)
}

// multipath checks that a node that loses one of two paths continues on the other path, and keeps its key.
func multipath(t *testing.T, ga *disk.Guard) {
	ctx := t.Context()
	table := fmt.Sprintf("0 131072 multipath 1 queue_if_no_path 0 1 1 service-time 0 2 2 %s 1 1 %s 1 1",
		scsivm.Path(t, pathB), scsivm.Path(t, pathC))
	out, err := exec.Command("dmsetup", "--noudevsync", "create", "m", "--uuid", "mpath-m", "--table", table).CombinedOutput()
	if err != nil {
		t.Fatalf("dmsetup create failed: %v: %s", err, out)
	}
	nodes, err := filepath.Glob("/dev/dm-*")
	must(t, err)
	if len(nodes) != 1 {
		t.Fatalf("device mapper nodes = %v, want one", nodes)
	}
	m, err := Open(ctx, nodes[0], Options{})
	must(t, err)
	defer m.Close()
	gm, err := disk.NewGuard(m, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }, Paths: true})
	must(t, err)
	must(t, gm.Admit(ctx, 0xc))
	for range 20 {
		must(t, gm.WriteAt(ctx, make([]byte, 4096), 8192))
	}
	// The paths are used in the order of their names, which the kernel gives as it finds them.
	first, second := pathB, pathC
	if scsivm.Path(t, second) < scsivm.Path(t, first) {
		first, second = second, first
	}
	for _, path := range []int{first, second} {
		scsivm.Cut(path, true)
		for err == nil { // the path is cut soon, and a write in progress would have to finish first
			err = gm.ReadAt(ctx, make([]byte, 4096), 8192)
		}
		if !errors.Is(err, disk.ErrPathLost) {
			t.Fatalf("read on the cut path = %v, want ErrPathLost", err)
		}
		again(t, gm)
		scsivm.Cut(path, false)
		err = nil
	}
	r, err := ga.LUN().Reservations(ctx)
	for err != nil {
		r, err = ga.LUN().Reservations(ctx)
	}
	if !r.Has(0xa) || !r.Has(0xc) {
		t.Fatalf("reservations = %+v, want keys 0xa and 0xc", r)
	}
}

func fence(t *testing.T, a disk.LUN) {
	t.Helper()
	_, err := disk.Fence(context.Background(), a, disk.FenceRequest{Own: 0xa, Victim: 0xb, Type: disk.WriteExclusiveRegistrantsOnly})
	must(t, err)
}

func gate(t *testing.T, l disk.LUN, key disk.Key) *disk.Guard {
	t.Helper()
	g, err := disk.NewGuard(l, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
	must(t, err)
	must(t, g.Admit(context.Background(), key))
	return g
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
