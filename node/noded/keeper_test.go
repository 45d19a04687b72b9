package noded

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/csv"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// TestTwoNodes attaches a volume on two nodes, moves the coordinator, loses a node and continues, all through
// the API.
func TestTwoNodes(t *testing.T) {
	r := newRigWithShortLease(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	if _, err := b.api.Format(background,
		connect.NewRequest(&keeperpb.FormatRequest{Lun: r.at(), Volume: "X"})); connect.CodeOf(err) != connect.CodeAlreadyExists {
		t.Fatalf("Format over an existing volume = %v, want AlreadyExists", err)
	}
	pa := r.attach(a, 0x101, a, 1)
	pb := r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	must(t, os.WriteFile(filepath.Join(pb, "x"), []byte("from node 2"), 0o600))
	reads(t, filepath.Join(pa, "x"), "from node 2")
	v := a.fetchStatus().Volumes[0]
	if !v.Coordinator || v.State != "direct" || v.Size == 0 || v.Used == 0 {
		t.Fatalf("volume status = %v, want coordinator, direct, and a nonzero size and usage", v)
	}

	// The same node may coordinate in a later epoch, but never in an earlier one.
	r.coordinate(a, 2)
	if _, err := a.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: 1})); err == nil {
		t.Fatal("Coordinate succeeded with an ended epoch")
	}

	// A planned move.
	_, err := a.api.Relinquish(background, connect.NewRequest(&keeperpb.RelinquishRequest{Volume: "Volume1", Epoch: 2}))
	must(t, err)
	if v := a.fetchStatus().Volumes[0]; v.Coordinator || v.ReleasedEpoch != 2 {
		t.Fatalf("volume status after Relinquish = %v, want not coordinator and ReleasedEpoch 2", v)
	}
	if _, err := a.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: 2})); err == nil {
		t.Fatal("Coordinate succeeded with an epoch that the node has relinquished")
	}
	r.coordinate(b, 3)
	r.attach(a, 0x101, b, 3)
	r.attach(b, 0x102, b, 3)
	must(t, os.WriteFile(filepath.Join(pa, "y"), []byte("after the move"), 0o600))
	wait.For(t, "the pause is counted", func() bool { return a.fetchStatus().Volumes[0].Pauses.GetLongestMs() > 0 })

	// Node 2 is cut off. Its writer blocks without an error until it is killed.
	r.expel(b)
	_, err = a.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x102, VictimNode: 2}))
	must(t, err)
	r.coordinate(a, 4, 2)
	r.attach(a, 0x101, a, 4)
	reads(t, filepath.Join(pa, "y"), "after the move")
	must(t, os.WriteFile(filepath.Join(pa, "z"), []byte("goes on"), 0o600))

	// Node 2 comes back with a new epoch and a new key.
	r.leader.set(r.leader.silent, 2, false)
	if _, err := b.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Lun: r.at(), Key: 0x102, Epoch: 4, Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{a.addr()}},
	})); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Fatalf("Attach on a fenced node = %v, want FailedPrecondition", err)
	}
	b.configure(r, 2)
	wait.For(t, "node 2 active", func() bool { return b.fetchStatus().State == string(active) })
	pb = r.attach(b, 0x202, a, 4)
	b.poll(r)
	reads(t, filepath.Join(pb, "z"), "goes on")
}

// TestLeaseLost checks that no write reaches the LUN after the lease has expired, and that the VMs of a node that is then fenced are
// killed before any pending request fails.
func TestLeaseLost(t *testing.T) {
	r := newRigWithShortLease(t)
	a := r.start(1, 1)
	r.format(a)
	p := r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	f, err := os.Create(filepath.Join(p, "x"))
	must(t, err)
	_, err = f.Write(make([]byte, 1<<20))
	must(t, err)

	answered, killed := make(chan error, 1), make(chan bool)
	var dead atomic.Bool
	a.kills = func() {
		if dead.CompareAndSwap(false, true) {
			select {
			case err := <-answered:
				t.Errorf("a write completed before the VMs were killed: %v", err)
			default:
			}
			close(killed)
		}
	}
	// From now on writes are held before they reach the LUN.
	hold := make(chan struct{})
	var late atomic.Int32
	a.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpWrite && !op.Done {
			select {
			case <-hold:
			case <-op.Context.Done():
				return op.Context.Err()
			}
			if a.permit() != nil {
				// The LUN would refuse the write because of the key, but it must not even be sent.
				late.Add(1)
			}
		}
		return nil
	})
	go func() { _, err := f.WriteAt([]byte("pending"), 4096); answered <- err }()
	r.leader.set(r.leader.refused, 1, true)
	wait.For(t, "the VMs are frozen", a.isFrozen.Load)
	go a.loseEpoch(1, "the test has fenced it")
	<-killed
	if err := <-answered; !errors.Is(err, syscall.EIO) {
		t.Errorf("the pending write: %v, want EIO", err)
	}
	close(hold)
	wait.For(t, "fenced", func() bool { return a.fetchStatus().State == string(fenced) })
	if _, err := f.WriteAt([]byte("new"), 0); err == nil {
		t.Error("a write succeeded after the node was fenced")
	}
	_ = f.Close()
	if n := late.Load(); n != 0 {
		t.Errorf("%d writes reached the LUN after the lease expired, want none", n)
	}
	if s := a.fetchStatus(); len(s.Volumes) != 0 || s.Lease.Valid {
		t.Errorf("status after the lease expired = %v, want no volumes and no valid lease", s)
	}
	wait.For(t, "unmounted", func() bool {
		b, err := os.ReadFile("/proc/self/mounts")
		return err == nil && !bytes.Contains(b, []byte(p))
	})
}

// TestRelease checks that a node that reports that it has stopped leaves nothing behind.
func TestRelease(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 1)
	r.format(a)
	p := r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	must(t, os.WriteFile(filepath.Join(p, "x"), []byte("kept"), 0o600))
	_, err := a.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{}))
	must(t, err)
	if s := a.fetchStatus(); s.State != string(released) || s.Lease.Valid {
		t.Fatalf("status after Release = %v, want released and no valid lease", s)
	}
	res, err := r.lun.Nexus("look").Reservations(background)
	must(t, err)
	if len(res.Keys) != 0 {
		t.Fatalf("keys on the LUN after Release = %v, want none", res.Keys)
	}
	a.configure(r, 2)
	wait.For(t, "active", func() bool { return a.fetchStatus().State == string(active) })
	p = r.attach(a, 0x201, a, 2)
	r.coordinate(a, 2)
	got, err := os.ReadFile(filepath.Join(p, "x"))
	must(t, err)
	if string(got) != "kept" {
		t.Fatalf("file after Release and a new Attach = %q, want \"kept\"", got)
	}
}

// TestUncleanRelease checks that a node with an unanswered write reports that it has stopped only after a LUN
// reset has ended that write.
func TestUncleanRelease(t *testing.T) {
	r := newRigWithShortLease(t)
	a := r.start(1, 1)
	r.format(a)
	p := r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	f, err := os.Create(filepath.Join(p, "x"))
	must(t, err)
	defer f.Close()
	_, err = f.Write(make([]byte, 1<<20))
	must(t, err)
	a.onLUN(func(op disk.Op) error {
		switch {
		case op.Kind == disk.OpWrite && !op.Done:
			<-op.Context.Done() // this write never completes
			return op.Context.Err()
		case op.Kind == disk.OpReset:
			return disk.ErrPathLost
		}
		return nil
	})
	go func() { _, _ = f.WriteAt([]byte("pending"), 4096) }()
	r.expel(a)
	if _, err := a.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{})); err == nil {
		t.Fatal("Release succeeded while a write was in progress")
	}
	before := r.lun.Resets()
	a.onLUN(func(disk.Op) error { return nil })
	_, err = a.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{}))
	must(t, err)
	if r.lun.Resets() != before+1 {
		t.Fatalf("LUN resets during Release with an unanswered write = %d, want 1", r.lun.Resets()-before)
	}
}

// TestKillMachines checks that only the VM processes of this run directory are killed.
func TestKillMachines(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to run a process as another user")
	}
	dir := t.TempDir()
	start := func(arg string) *exec.Cmd {
		c := exec.Command("/bin/sh", "-c", "read x", arg)
		in, err := c.StdinPipe()
		must(t, err)
		t.Cleanup(func() { _ = in.Close() })
		must(t, c.Start())
		return c
	}
	// A VM that an older version started as root, under any program name.
	mine := start(filepath.Join(dir, "machines/vm1/qmp.sock"))
	// A reused PID in a pid file, and a process that merely names a VM's directory, are not VMs.
	other := start("/somewhere/machines/vm3/qmp.sock")
	shell := start(filepath.Join(dir, "machines/vm1/qmp.sock"))
	for name, c := range map[string]*exec.Cmd{"vm1": mine, "vm3": other} {
		folder := filepath.Join(dir, "machines", name)
		must(t, os.MkdirAll(folder, 0o700))
		must(t, os.WriteFile(filepath.Join(folder, "qemu.pid"), fmt.Appendln(nil, c.Process.Pid), 0o600))
	}
	// A process that runs as a VM's user under a different program name.
	const user = 2_100_012_345
	hidden := exec.Command("/bin/sleep", "1000")
	hidden.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	must(t, hidden.Start())
	t.Cleanup(func() { _ = hidden.Process.Kill() })
	must(t, os.MkdirAll(filepath.Join(dir, "machines", "vm2"), 0o700))
	must(t, os.Chown(filepath.Join(dir, "machines", "vm2"), 0, user))
	if n := killMachines(dir); n != 2 {
		t.Fatalf("killMachines = %d, want 2", n)
	}
	wait.For(t, "those that have ended count no more, though nobody has asked for them", func() bool { return signalMachines(dir, 0) == 0 })
	for _, c := range []*exec.Cmd{mine, hidden} {
		_ = c.Wait()
		if ws, ok := c.ProcessState.Sys().(syscall.WaitStatus); !ok || ws.Signal() != syscall.SIGKILL {
			t.Fatalf("the process ended with %v, want SIGKILL", c.ProcessState)
		}
	}
	for _, c := range []*exec.Cmd{other, shell} {
		must(t, c.Process.Signal(syscall.Signal(0)))
		must(t, c.Process.Kill())
		_ = c.Wait()
	}
}

// TestConfigure checks that invalid configurations and ended epochs are refused.
func TestConfigure(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 5)
	for _, m := range []*keeperpb.ConfigureRequest{
		{},
		{ClusterId: "cluster1", NodeId: 1, LeasePeers: []string{"nonsense"}, LeaseMs: 600, HeartbeatMs: 50},
		{ClusterId: "cluster1", NodeId: 1, LeasePeers: []string{r.peer}, LeaseMs: 60, HeartbeatMs: 50},
	} {
		if _, err := a.api.Configure(background, connect.NewRequest(m)); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("Configure(%v) = %v, want InvalidArgument", m, err)
		}
	}
	old := &keeperpb.ConfigureRequest{
		ClusterId: "cluster1", NodeId: 1, NodeEpoch: 4, LeasePeers: []string{r.peer}, LeaseMs: leaseMs, HeartbeatMs: heartbeatMs,
	}
	if _, err := a.api.Configure(background, connect.NewRequest(old)); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("Configure with an ended epoch = %v, want FailedPrecondition", err)
	}
	old.NodeId, old.NodeEpoch = 2, 9
	if _, err := a.api.Configure(background, connect.NewRequest(old)); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("Configure with another node ID = %v, want FailedPrecondition", err)
	}
	begin := time.Now()
	c, err := loadConfig(a.o.StateDir)
	if err != nil || c == nil || c.NodeEpoch != 5 {
		t.Errorf("loadConfig = %v, %v after %v, want node epoch 5", c, err, time.Since(begin))
	}
}

// TestKeyRemoved checks that a node whose key was removed during a valid lease stops and kills its VMs at its
// first write.
func TestKeyRemoved(t *testing.T) {
	r := newRig(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	p := r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	f, err := os.Create(filepath.Join(p, "x"))
	must(t, err)
	defer f.Close()
	_, err = f.Write(make([]byte, 1<<20))
	must(t, err)
	killed := make(chan struct{})
	var once sync.Once
	b.kills = func() { once.Do(func() { close(killed) }) }
	_, err = a.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x102, VictimNode: 2}))
	must(t, err)
	// The keeper may already have noticed, and removed the mount.
	if _, err := f.WriteAt([]byte("late"), 0); !errors.Is(err, syscall.EIO) && !errors.Is(err, syscall.ECONNABORTED) &&
		!errors.Is(err, syscall.ENOTCONN) {
		t.Errorf("a write after the fence: %v, want it refused", err)
	}
	<-killed
	if s := b.fetchStatus(); s.State != string(fenced) {
		t.Errorf("status after the key was removed = %v, want fenced", s)
	}
}

// TestPathLost checks that writers wait and see no error when the path to the LUN is lost and returns, even
// during checkpoints.
func TestPathLost(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 1)
	r.format(a)
	p := r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	var writes, broken atomic.Int64
	a.onLUN(func(op disk.Op) error {
		// Every 97th write and every 5th root write fail, before or after taking effect.
		root := op.Off == 65536 || op.Off == 131072
		if op.Kind != disk.OpWrite || writes.Add(1)%97 != 0 && (!root || writes.Load()%5 != 0) {
			return nil
		}
		broken.Add(1)
		return disk.ErrPathLost
	})
	want := map[string][]byte{}
	for n := range 500 {
		name := filepath.Join(p, fmt.Sprintf("f%04d", n))
		b := bytes.Repeat([]byte{byte(n + 1)}, 1000)
		must(t, os.WriteFile(name, b, 0o600))
		want[name] = b
	}
	for name, b := range want {
		got, err := os.ReadFile(name)
		must(t, err)
		if !bytes.Equal(got, b) {
			t.Fatalf("the contents of %s differ from what was written", name)
		}
	}
	a.onLUN(func(disk.Op) error { return nil })
	if broken.Load() == 0 {
		t.Fatal("no write failure was injected, want at least one")
	}
	t.Logf("%d writes failed", broken.Load())
}

// TestIdleNodeNoticesItsLostPath checks that a node without I/O reports both the loss and the return of its
// path to the LUN.
func TestIdleNodeNoticesItsLostPath(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	reason := func() string { return a.fetchStatus().Volumes[0].Reason }
	a.onLUN(func(disk.Op) error { return disk.ErrPathLost })
	wait.For(t, "the path is lost", func() bool { return reason() == string(csv.ReasonPathLost) })
	a.onLUN(func(disk.Op) error { return nil })
	wait.For(t, "the path is back", func() bool { return reason() == "" })
}

// TestIdleNodeFencesAfterTheLossOfItsSession checks that a node without I/O registers its key again on a target
// that ties keys to sessions. Otherwise the target would refuse its PREEMPT.
func TestIdleNodeFencesAfterTheLossOfItsSession(t *testing.T) {
	r := newRig(t)
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	r.lun.Relogin(b.nexus, false)
	request := &keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x101, VictimNode: 1}
	must(t, wait.Poll(t.Context(), time.Minute, func() error { // the agent repeats this call too
		_, err := b.api.FenceKey(background, connect.NewRequest(request))
		return err
	}))
}

// TestCoordinatorOnAnotherNetwork checks that a coordinator is reached at its second address when the first
// does not respond.
func TestCoordinatorOnAnotherNetwork(t *testing.T) {
	if got := coordinatorName(&keeperpb.Coordinator{NodeId: 2, Addrs: []string{"a:1", "b:2"}}); got != "2@a:1,b:2" {
		t.Fatalf("coordinatorName = %q, want 2@a:1,b:2", got)
	}
	r := newRig(t)
	a, b := r.start(1, 1), r.start(2, 1)
	conn, err := b.dial(t.Context(), coordinatorName(&keeperpb.Coordinator{NodeId: 1, Addrs: []string{"127.0.0.1:1", a.addr()}}))
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestWritesOfANodedThatWasKilledAreSettled checks that after a power failure noded reports that it has
// stopped only when its predecessor's writes have ended, even on LUNs that it has not attached itself.
func TestWritesOfANodedThatWasKilledAreSettled(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	name := filepath.Join(r.base, "1", "state", configFile)
	asItWas, err := os.ReadFile(name)
	must(t, err)
	must(t, a.Stop(background))
	must(t, os.WriteFile(name, asItWas, 0o600)) // simulates a power failure instead of a clean stop
	b := r.start(1, 1)
	b.onLUN(func(op disk.Op) error {
		if op.Kind == disk.OpReset {
			return disk.ErrPathLost
		}
		return nil
	})
	if _, err := b.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{})); err == nil {
		t.Fatal("Release succeeded although the LUN does not respond")
	}
	b.onLUN(func(disk.Op) error { return nil })
	before := r.lun.Resets()
	for range 2 { // only the first release needs to settle
		_, err = b.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{}))
		must(t, err)
		if n := r.lun.Resets() - before; n != 1 {
			t.Fatalf("LUN resets after Release = %d, want 1 in total", n)
		}
	}
}
