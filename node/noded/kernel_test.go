package noded

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/csv"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
	"quorate/test/lab/scsivm"
)

// TestOverKernelDevices runs two nodes in one VM, each with its own path to a LUN through the VM's kernel.
func TestOverKernelDevices(t *testing.T) {
	scsivm.Run(t, scsivm.Options{
		Test: "TestInside", Paths: 2, Size: 256 << 20, MemoryMiB: 1024, Limit: 4 * time.Minute, Modules: []string{"fuse"},
	})
}

// TestInside checks that a node that loses its path continues through the coordinator and returns to direct
// access later, and then makes the coordinator lose its path. No write in flight may overwrite newer data.
func TestInside(t *testing.T) {
	scsivm.Inside(t)
	r := newRig(t)
	r.urls = map[uint64]string{1: scsivm.Path(t, 0), 2: scsivm.Path(t, 1)}
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	for _, n := range []*testNode{a, b} {
		n.kills = func() { t.Errorf("the VMs of node %d were killed", n.id) }
	}
	onA, onB := filepath.Join(pa, "x"), filepath.Join(pb, "x")
	put(t, onB, 'a')
	writing := func(n *testNode, path, other string, cut int) {
		t.Helper()
		scsivm.Cut(cut, true)
		began, longest := time.Now(), time.Duration(0)
		for c := 0; n.shared().State != csv.Redirected.String(); c++ {
			each := time.Now()
			put(t, path, byte('a'+c%26))
			longest = max(longest, time.Since(each))
			if time.Since(began) > time.Minute {
				t.Fatalf("volume status after a minute without a path = %v, want redirected", n.shared())
			}
		}
		t.Logf("redirected after %v, the longest write took %v", time.Since(began), longest)
		put(t, path, 'R')
		scsivm.Cut(cut, false)
		began = time.Now()
		wait.For(t, "direct", func() bool { return n.shared().State == csv.Direct.String() })
		t.Logf("direct %v after the path was back", time.Since(began))
		shows(t, other, 'R')
		put(t, path, 'D')
		shows(t, path, 'D')
		shows(t, other, 'D')
	}
	writing(b, onB, onA, 1)

	// Move the coordinator, as clusterd would.
	moved := make(chan error, 1)
	go func() {
		for a.shared().Reason != string(csv.ReasonPathLost) {
			time.Sleep(10 * time.Millisecond)
		}
		_, err := a.api.Relinquish(background, connect.NewRequest(&keeperpb.RelinquishRequest{Volume: "Volume1", Epoch: 1}))
		if err == nil {
			_, err = b.api.Coordinate(background,
				connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: 2, Supplant: a.shared().Session}))
		}
		for _, n := range []*testNode{a, b} {
			if err == nil {
				_, err = n.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
					Volume: "Volume1", Lun: r.from(n), Key: 0x100 + n.id, Epoch: 2,
					Coordinator: &keeperpb.Coordinator{NodeId: 2, Addrs: []string{b.addr()}},
				}))
			}
		}
		moved <- err
	}()
	writing(a, onA, onB, 0)
	must(t, <-moved)

	// A kernel device can still be fenced.
	b.kills, a.kills = func() {}, func() {}
	_, err := b.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x101, VictimNode: 1}))
	must(t, err)
	wait.For(t, "fenced", func() bool { return a.fetchStatus().State == string(fenced) })
}

// TestDiskOverKernelDevices is TestOverKernelDevices for a group's disk.
func TestDiskOverKernelDevices(t *testing.T) {
	scsivm.Run(t, scsivm.Options{
		Test: "TestDiskInside", Paths: 2, Size: 256 << 20, MemoryMiB: 1024, Limit: 4 * time.Minute,
		Modules: []string{"fuse", "loop", "ext4"}, Programs: []string{"mkfs.ext4", "e2fsck"},
	})
}

// TestDiskInside makes a node lose its path and its lease with writes in progress. It checks that the next
// node gets the disk with all synced data, and that no old write lands when the path returns.
func TestDiskInside(t *testing.T) {
	scsivm.Inside(t)
	// Unlike clusterd, this process serves the image that it gives to mkfs. The child flushes that file in execve, while its parent's
	// thread holds a processor of Go in vfork. So the mount needs another one, and no garbage collection may wait for the first.
	runtime.GOMAXPROCS(4)
	debug.SetGCPercent(-1)
	r := newRig(t)
	r.leader.lease.Store(5000) // the CPU is emulated
	r.urls = map[uint64]string{1: scsivm.Path(t, 0), 2: scsivm.Path(t, 1)}
	a, b := r.start(1, 1), r.start(2, 1)
	r.formatDisk(a, 1, "ext4")
	fa := r.takeDisk(a, 1)
	r.put(fa, "x", "from a")
	scsivm.Cut(0, true)
	wrote := make(chan error, 1)
	go func() {
		f, err := os.Create(filepath.Join(fa.Mount, "late"))
		if err == nil {
			_, err = f.Write(make([]byte, 1<<20))
			err = errors.Join(err, f.Sync(), f.Close())
		}
		wrote <- err
	}()
	r.expel(a)
	fb := r.takeDisk(b, 1)
	r.has(fb, "x", "from a")
	r.put(fb, "y", "from b")
	scsivm.Cut(0, false)
	if err := <-wrote; err == nil {
		t.Error("node a's write was acknowledged as durable after node b took the disk")
	}
	wait.For(t, "a has let go", func() bool { return !mounted(t, fa.Mount) && len(a.fetchStatus().Disks) == 0 })
	must(t, fb.Stop(background))
	if out, err := exec.Command("e2fsck", "-f", "-n", fb.Image).CombinedOutput(); err != nil {
		t.Errorf("e2fsck after the failover = %v, want a clean file system:\n%s", err, out)
	}
	must(t, fb.Start(background))
	r.has(fb, "y", "from b")
	must(t, fb.Stop(background))
	must(t, b.letDisk(false))
}
