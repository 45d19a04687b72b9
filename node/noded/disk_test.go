package noded

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/resources/filesystem"
	"quorate/test/kit/wait"
)

// ours is the key prefix of the test cluster.
const ours = 0x77 << 32

// database is a group's disk on the rig's LUN.
const database = "shop:data"

func (r *rig) diskRequest(n *testNode, epoch uint64) *keeperpb.AttachDiskRequest {
	return &keeperpb.AttachDiskRequest{
		Name: database, Id: r.lunID(n), Lun: r.from(n), Key: ours | n.id<<16 | epoch, NodeEpoch: epoch, PatienceMs: time.Minute.Milliseconds(),
	}
}

// realID is the ID of a tgt LUN, or of a file that stands in for one.
const realID = "naa.6000000000000002"

// lunID returns the ID of the rig's LUN as a node sees it.
func (r *rig) lunID(n *testNode) string {
	switch device := r.urls[n.id]; {
	case device != "":
		lun, err := Options{}.openLUN(background, &keeperpb.Lun{Url: device}, "test")
		must(r.t, err)
		defer lun.Close()
		return lun.Info().ID
	case r.url != "":
		return realID
	}
	return r.lun.Info().ID
}

// takeDisk attaches the disk and mounts it below the node's directory.
func (r *rig) takeDisk(n *testNode, epoch uint64) filesystem.Filesystem {
	r.t.Helper()
	res, err := n.api.AttachDisk(background, connect.NewRequest(r.diskRequest(n, epoch)))
	must(r.t, err)
	return r.mountDisk(n, res.Msg.Path)
}

func (r *rig) mountDisk(n *testNode, path string) filesystem.Filesystem {
	r.t.Helper()
	pollOnce(r.t, filepath.Dir(path))
	f := filesystem.Filesystem{Image: path, Mount: filepath.Join(r.base, "srv", strings.Repeat("x", int(n.id)))}
	must(r.t, f.Start(background))
	return f
}

// formatDisk gives the LUN a file system.
func (r *rig) formatDisk(n *testNode, epoch uint64, kind string) {
	r.t.Helper()
	m := r.diskRequest(n, epoch)
	m.Empty = true
	res, err := n.api.AttachDisk(background, connect.NewRequest(m))
	must(r.t, err)
	pollOnce(r.t, filepath.Dir(res.Msg.Path))
	must(r.t, filesystem.Format(background, res.Msg.Path, kind))
	must(r.t, n.letDisk(false))
}

func (n *testNode) letDisk(force bool) error {
	_, err := n.api.DetachDisk(background, connect.NewRequest(&keeperpb.DetachDiskRequest{Name: database, Force: force}))
	return err
}

// put writes and syncs a file.
func (r *rig) put(f filesystem.Filesystem, name, text string) {
	r.t.Helper()
	x, err := os.Create(filepath.Join(f.Mount, name))
	must(r.t, err)
	_, err = x.WriteString(text)
	must(r.t, errors.Join(err, x.Sync(), x.Close()))
}

func (r *rig) has(f filesystem.Filesystem, name, text string) {
	r.t.Helper()
	if b, err := os.ReadFile(filepath.Join(f.Mount, name)); string(b) != text {
		r.t.Fatalf("ReadFile(%s) = %q, %v, want %q", name, b, err, text)
	}
}

// mounted reports whether a path is a mount point.
func mounted(t *testing.T, at string) bool {
	t.Helper()
	b, err := os.ReadFile("/proc/self/mounts")
	must(t, err)
	return strings.Contains(string(b), " "+at+" ")
}

// TestDiskGoesToTheNextNode checks that a disk moves to another node with all synced data, both in a planned
// move and after a lost lease with a write in progress, which is waited for.
func TestDiskGoesToTheNextNode(t *testing.T) {
	r := newRigWithShortLease(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.formatDisk(a, 1, "ext4")
	fa := r.takeDisk(a, 1)
	r.put(fa, "x", "from a")
	must(t, fa.Stop(background))
	must(t, a.letDisk(false))
	if k := r.keys(); len(k.Keys) != 0 {
		t.Fatalf("reservations after the disk was released = %v, want no keys", k)
	}
	fb := r.takeDisk(b, 1)
	r.has(fb, "x", "from a")
	r.put(fb, "y", "from b")

	release := r.lun.Hold(b.diskNexus())
	go func() { _ = os.WriteFile(filepath.Join(fb.Mount, "late"), make([]byte, 1<<20), 0o600); unix.Sync() }()
	wait.For(t, "a write is in progress", func() bool { return r.lun.InFlight() > 0 })
	r.expel(b)
	took := make(chan error, 1)
	go func() {
		_, err := a.api.AttachDisk(background, connect.NewRequest(r.diskRequest(a, 1)))
		took <- err
	}()
	select {
	case err := <-took:
		t.Fatalf("node a got the disk while a write of b was in progress: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	release()
	must(t, <-took)
	fa = r.takeDisk(a, 1)
	r.has(fa, "y", "from b")
	r.put(fa, "z", "from a again")
	wait.For(t, "b has let go", func() bool { return !mounted(t, fb.Mount) && len(b.fetchStatus().Disks) == 0 })
	if k := r.keys(); len(k.Keys) != 1 || k.Keys[0] != ours|1<<16|1 || k.Type != disk.WriteExclusiveRegistrantsOnly {
		t.Errorf("reservations after the takeover = %+v, want only the key of node a, with WriteExclusiveRegistrantsOnly", k)
	}

	// Node b comes back, and learns only from the cluster that another node has the disk.
	r.leader.set(r.leader.silent, 2, false)
	b.configure(r, 2)
	wait.For(t, "b is active", func() bool { return b.fetchStatus().State == string(active) })
	if _, err := b.api.AttachDisk(background, connect.NewRequest(r.diskRequest(b, 1))); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("AttachDisk with an ended epoch = %v, want FailedPrecondition", err)
	}
	fb = r.takeDisk(b, 2)
	r.has(fb, "z", "from a again")
	wait.For(t, "a knows that it has lost the disk", func() bool { d := a.fetchStatus().Disks; return len(d) == 1 && d[0].Fault != "" })
	if a.fetchStatus().State != string(active) {
		t.Error("node a is no longer active after it lost only the disk")
	}
	must(t, a.letDisk(false))
	if mounted(t, fa.Mount) {
		t.Error("the disk is still mounted on node a")
	}
}

// diskNexus returns the nexus through which a node reaches its in-memory disk.
func (n *testNode) diskNexus() string { return n.nexusOf(diskPurpose) }

// TestDiskWithoutAPath checks that I/O to a disk without a path first waits and then fails, so that the group
// can move, and that the disk can be detached without the LUN.
func TestDiskWithoutAPath(t *testing.T) {
	r := newRig(t)
	r.lun.Resize(400 << 20) // XFS needs at least 300 MiB
	a := r.start(1, 1)
	r.formatDisk(a, 1, "xfs")
	m := r.diskRequest(a, 1)
	m.PatienceMs = 2500
	res, err := a.api.AttachDisk(background, connect.NewRequest(m))
	must(t, err)
	f := r.mountDisk(a, res.Msg.Path)
	r.put(f, "x", "synced")
	lost := func(op disk.Op) error { return disk.ErrPathLost }
	var attempts atomic.Int64
	a.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpWrite || op.Kind == disk.OpFlush {
			attempts.Add(1)
		}
		return lost(op)
	})
	wrote := make(chan struct{})
	go func() { defer close(wrote); r.put(f, "y", "waits") }()
	wait.For(t, "the write has found no path", func() bool { return attempts.Load() > 0 })
	select {
	case <-wrote:
		t.Fatal("a synced write returned without a path, want it to wait")
	default:
	}
	a.onLUN(func(disk.Op) error { return nil })
	<-wrote
	a.onLUN(lost)
	x, err := os.Create(filepath.Join(f.Mount, "z"))
	if err == nil {
		_, err = x.WriteString("lost")
		err = errors.Join(err, x.Sync(), x.Close())
	}
	if err == nil {
		t.Fatal("a synced write succeeded although the path did not return")
	}
	wait.For(t, "the disk has failed", func() bool { d := a.fetchStatus().Disks; return len(d) == 1 && strings.Contains(d[0].Fault, "path") })
	must(t, a.letDisk(false))
	if mounted(t, f.Mount) {
		t.Error("the failed disk is still mounted after it was released")
	}
	a.onLUN(func(disk.Op) error { return nil })
	f = r.takeDisk(a, 1)
	r.has(f, "x", "synced")
	r.has(f, "y", "waits")
	must(t, f.Stop(background))
}

// TestUnsuitableDiskIsRefused checks that a LUN that does not suit a group is refused and left unchanged.
func TestUnsuitableDiskIsRefused(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 1)
	refused := func(what string, change func(*keeperpb.AttachDiskRequest), code connect.Code, text string) {
		t.Helper()
		m := r.diskRequest(a, 1)
		change(m)
		_, err := a.api.AttachDisk(background, connect.NewRequest(m))
		if connect.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: AttachDisk = %v, want code %v with %q", what, err, code, text)
		}
	}
	same := func(*keeperpb.AttachDiskRequest) {}
	empty := func(m *keeperpb.AttachDiskRequest) { m.Empty = true }
	refused("nothing on it", same, connect.CodeNotFound, "is empty")
	refused("another LUN", func(m *keeperpb.AttachDiskRequest) { m.Id = "naa.1" }, connect.CodeFailedPrecondition, `not "naa.1"`)
	other := r.lun.Nexus("other")
	must(t, other.Reserve(background, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0x99<<32 | 1}))
	refused("another cluster's", empty, connect.CodeFailedPrecondition, "another cluster uses that LUN")
	must(t, other.Reserve(background, disk.ReserveOut{Action: disk.Register, Key: 0x99<<32 | 1}))
	r.format(a)
	refused("a volume", same, connect.CodeAlreadyExists, "a cluster shared volume")
	refused("a volume, to be formatted", empty, connect.CodeAlreadyExists, "a cluster shared volume")
	if k := r.keys(); len(k.Keys) != 0 {
		t.Errorf("reservations after the refusals = %v, want no keys", k)
	}
}

// TestDiskOutlivesNoded checks that a program writing to a group's disk notices only a stall when noded is
// killed and replaced.
func TestDiskOutlivesNoded(t *testing.T) {
	p := newDaemon(t)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.formatDisk(p.testNode, 1, "ext4")
	f := p.r.takeDisk(p.testNode, 1)
	t.Cleanup(func() { _ = f.Force(background) }) // before noded exits
	numbers := filepath.Join(f.Mount, "numbers")
	w := exec.Command("sh", "-c", `n=0; while n=$((n+1)); echo $n >> "$0" && sync "$0"; do :; done`, numbers)
	w.Stderr = os.Stderr
	must(t, w.Start())
	written := func() int {
		b, err := os.ReadFile(numbers)
		must(t, err)
		return strings.Count(string(b), "\n")
	}
	goesOn := func() {
		t.Helper()
		now := written()
		wait.For(t, "it writes on", func() bool { return written() > now+20 })
	}
	wait.For(t, "it writes", func() bool { _, err := os.Stat(numbers); return err == nil })
	for range 3 {
		goesOn()
		p.kill()
		p.start()
		if d := p.fetchStatus().Disks; len(d) != 1 || d[0].Fault != "" {
			t.Fatalf("disks after a restart of noded = %v, want one without a fault", d)
		}
	}
	goesOn()
	up := p.fetchStatus().UptimeMs
	p.upgrade()
	must(t, p.cmd.Process.Signal(syscall.SIGHUP))
	wait.For(t, "noded is another", func() bool { s := p.fetchStatus(); return s.State != "" && s.UptimeMs < up })
	goesOn()
	must(t, w.Process.Kill())
	_ = w.Wait()
	b, err := os.ReadFile(numbers)
	must(t, err)
	for i, line := range strings.Fields(string(b)) {
		if line != strconv.Itoa(i+1) {
			t.Fatalf("line %d of the written file = %q, want its line number", i+1, line)
		}
	}
	must(t, f.Stop(background))
	must(t, p.letDisk(false))
}

// TestDiskAfterLongNodedOutage checks that a disk accepts no writes after noded was down for longer than the
// lease, and that the next noded removes it.
func TestDiskAfterLongNodedOutage(t *testing.T) {
	p := newDaemon(t)
	p.r.leader.lease.Store(3000)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.formatDisk(p.testNode, 1, "ext4")
	f := p.r.takeDisk(p.testNode, 1)
	p.r.put(f, "x", "synced")
	p.kill()
	wait.For(t, "nothing can be written", func() bool {
		x, err := os.Create(filepath.Join(f.Mount, "y"))
		if err == nil {
			err = errors.Join(x.Sync(), x.Close())
		}
		return err != nil
	})
	p.start()
	if mounted(t, f.Mount) {
		t.Fatal("the disk is still mounted after noded was down for longer than the lease")
	}
	p.configure(p.r, 2)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	f = p.r.takeDisk(p.testNode, 2)
	p.r.has(f, "x", "synced")
	must(t, f.Stop(background))
	must(t, p.letDisk(false))
}
