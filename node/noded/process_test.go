package noded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/csv/directory"
	"quorate/host/disk"
	"quorate/node/noded/holder"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/noded/lease/storagelease"
	"quorate/resources/vm/process"
	"quorate/test/kit/wait"
)

// daemon is the real noded of node 1, run as a separate process.
type daemon struct {
	*testNode
	r    *rig
	bin  string
	self string
	dir  string
	cmd  *exec.Cmd
}

func newDaemon(t *testing.T) *daemon {
	t.Helper()
	r := newRig(t)
	r.identity(1)
	r.leader.lease.Store(8000) // a busy test host may start noded slowly
	self, err := os.Executable()
	must(t, err)
	p := &daemon{r: r, bin: filepath.Join(r.base, "noded"), dir: filepath.Join(r.base, "1"), self: self}
	r.url = "file://" + filepath.Join(r.base, "lun")
	p.upgrade()
	p.testNode = &testNode{id: 1, api: keeperpbconnect.NewKeeperServiceClient(
		keeperpb.SocketClient(filepath.Join(p.run(), SocketName)), "http://noded")}
	t.Cleanup(p.end)
	return p
}

func (p *daemon) run() string { return filepath.Join(p.dir, "run") }

// upgrade replaces the program file.
func (p *daemon) upgrade() {
	p.r.t.Helper()
	must(p.r.t, os.Symlink(p.self, p.bin+".new"))
	must(p.r.t, os.Rename(p.bin+".new", p.bin))
}

func (p *daemon) start() {
	p.r.t.Helper()
	p.cmd = exec.Command(p.bin)
	p.cmd.Env = append(os.Environ(), asNoded+"="+p.dir)
	if p.r.urls != nil {
		p.cmd.Env = append(p.cmd.Env, withRealLUNs+"=1")
	}
	p.cmd.Stderr = os.Stderr
	must(p.r.t, p.cmd.Start())
	p.answers()
}

func (p *daemon) answers() {
	p.r.t.Helper()
	wait.For(p.r.t, "noded answers", func() bool { return p.fetchStatus().State != "" })
}

func (p *daemon) kill() {
	p.r.t.Helper()
	must(p.r.t, p.cmd.Process.Kill())
	_ = p.cmd.Wait()
}

// askToReload replaces noded as an upgrade does. isReplaced reports whether the new one responds, and an error if none does.
func (p *daemon) askToReload() (isReplaced func() (bool, error)) {
	p.r.t.Helper()
	asked := time.Now()
	p.upgrade()
	must(p.r.t, p.cmd.Process.Signal(syscall.SIGHUP))
	return func() (bool, error) {
		ctx, cancel := context.WithTimeout(background, 5*time.Second)
		defer cancel()
		since := time.Since(asked)
		s, err := p.api.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
		return err == nil && s.Msg.UptimeMs < since.Milliseconds(), err
	}
}

func (p *daemon) reload() {
	p.r.t.Helper()
	isReplaced := p.askToReload()
	wait.For(p.r.t, "noded is another, and coordinates", func() bool { is, _ := isReplaced(); return is && p.tryCoordinate(1) == nil })
}

func (p *daemon) end() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
	if h, err := holder.Dial(p.run()); err == nil {
		if names, _, err := h.List(); err == nil {
			for _, n := range names {
				_ = h.Drop(n)
			}
		}
		_, _ = h.Lease(holder.Lease{})
		_ = h.Close()
	}
	_ = syscall.Unmount(filepath.Join(p.dir, "storage", "Volume1"), syscall.MNT_DETACH|syscall.MNT_FORCE)
}

func (p *daemon) attach(epoch uint64) string {
	p.r.t.Helper()
	wait.For(p.r.t, "active", func() bool { return p.fetchStatus().State == string(active) })
	resp, err := p.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Lun: p.r.from(p.testNode), Key: 0x101, Epoch: epoch,
		Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{"127.0.0.1:1"}},
	}))
	must(p.r.t, err)
	p.coordinate(epoch)
	pollOnce(p.r.t, resp.Msg.Path) // otherwise Go's runtime would block polling the mount while noded is gone
	return resp.Msg.Path
}

func (p *daemon) coordinate(epoch uint64) {
	p.r.t.Helper()
	must(p.r.t, p.tryCoordinate(epoch))
}

func (p *daemon) tryCoordinate(epoch uint64) error {
	_, err := p.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: epoch}))
	return err
}

// attached reports whether the volume is attached, and whether this node coordinates it.
func (p *daemon) attached() (attached, coordinated bool) {
	for _, v := range p.fetchStatus().Volumes {
		return true, v.Coordinator
	}
	return false, false
}

// machine starts a process that the node considers one of its VMs.
func (p *daemon) machine() *exec.Cmd {
	p.r.t.Helper()
	const user = 2_100_012_346 // the process is recognized only by this user
	folder := filepath.Join(p.run(), "machines", "vm")
	must(p.r.t, os.MkdirAll(folder, 0o700))
	must(p.r.t, os.Chown(folder, 0, user))
	c := exec.Command("/bin/sh", "-c", "read x")
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	_, err := c.StdinPipe()
	must(p.r.t, err)
	must(p.r.t, c.Start())
	p.r.t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	return c
}

// killed waits until a VM has been killed.
func killed(t *testing.T, c *exec.Cmd) {
	t.Helper()
	var e *exec.ExitError
	if err := c.Wait(); !errors.As(err, &e) || e.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("the VM ended with %v, want SIGKILL", err)
	}
}

// TestNodedIsKilledUnderLoad kills and replaces noded repeatedly while processes use the volume. It checks
// that they notice only a stall, that lease, epoch and locks survive, and that resent requests are not
// executed twice.
func TestNodedIsKilledUnderLoad(t *testing.T) {
	p := newDaemon(t)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	path := p.attach(1)
	m := p.machine()
	w := loadOn(t, path)
	const kills = 8
	for n := range kills {
		w.waitForRounds(20)
		p.kill()
		if n == 3 { // no noded runs for a while
			asked := w.total()
			wait.For(t, "everything stands", func() bool { now := w.total(); same := now == asked; asked = now; return same })
		}
		p.start()
		if is, _ := p.attached(); !is {
			t.Fatal("the restarted noded did not take the volume over")
		}
		p.coordinate(1)
	}
	w.waitForRounds(20)
	p.reload()
	w.waitForRounds(20)
	w.end(kills)
	p.checkVolume()
	if err := m.Process.Signal(syscall.Signal(0)); err != nil {
		t.Errorf("the VM is not running: %v", err)
	}
	_ = m.Process.Kill()
	must(t, p.cmd.Process.Signal(syscall.SIGTERM))
	must(t, p.cmd.Wait())
	if es, err := os.ReadDir(path); err != nil || len(es) != 0 {
		t.Fatalf("ReadDir of the mount point after noded stopped = %v, %v, want an empty directory", es, err)
	}
}

// checkVolume checks the volume's consistency.
func (p *daemon) checkVolume() {
	p.r.t.Helper()
	res, err := p.api.Check(background, connect.NewRequest(&keeperpb.CheckRequest{Volume: "Volume1"}))
	must(p.r.t, err)
	for _, f := range res.Msg.Findings {
		p.r.t.Errorf("Check of the volume found %q, want no findings", f.What)
	}
}

// withVM returns a noded with a lease of 3 s, a volume with the file x, and a VM.
func withVM(t *testing.T, storageLeases bool) (p *daemon, file string, vm *exec.Cmd) {
	t.Helper()
	p = newDaemon(t)
	p.r.leader.lease.Store(3000)
	p.r.storageLeases = storageLeases
	if storageLeases {
		// Only with its own initiator does a noded without a lease know that the writes of the previous one have ended.
		p.r.url = strings.Replace(p.r.url, "file://", "iscsi://", 1)
	}
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	file = filepath.Join(p.attach(1), "x")
	f, err := os.Create(file)
	must(t, err)
	_, err = f.WriteString("survives")
	must(t, errors.Join(err, f.Sync(), f.Close()))
	return p, file, p.machine()
}

func awaitFrozen(t *testing.T, vm *exec.Cmd, want bool) {
	t.Helper()
	wait.For(t, fmt.Sprint("the VM is frozen: ", want), func() bool {
		s, exists := process.StandingOf(vm.Process.Pid)
		return exists && s.Memory && s.Stopped == want
	})
}

// TestNodedIsAway checks that the holder freezes the VMs if no noded returns before the lease expires. They continue under the next
// noded, also if that one has to wait for the leader, and a request that was sent meanwhile succeeds.
func TestNodedIsAway(t *testing.T) {
	p, file, vm := withVM(t, false)
	p.kill()
	read := make(chan error, 1)
	go func() { _, err := os.ReadFile(file); read <- err }()
	awaitFrozen(t, vm, true)
	p.r.leader.set(p.r.leader.silent, 1, true)
	p.start()
	wait.For(t, "noded reports the hold", func() bool {
		s := p.fetchStatus()
		return s.Holding && slices.Equal(s.Lapse.GetHeldMachines(), []string{"vm"}) && slices.Equal(s.UnleasedVolumes, []string{"Volume1"})
	})
	awaitFrozen(t, vm, true)
	p.r.endLapse(p.testNode)
	awaitFrozen(t, vm, false)
	wait.For(t, "the volume is adopted", func() bool { return p.tryCoordinate(1) == nil })
	must(t, <-read)
	reads(t, file, "survives")
	p.checkVolume()
}

// TestNodedRestartsWithoutALeader checks that a noded that starts during an outage takes a lease from the volume again.
func TestNodedRestartsWithoutALeader(t *testing.T) {
	p, _, vm := withVM(t, true)
	lun, err := openKeptLUN(background, p.r.at(), "")
	must(t, err)
	awaitTicketOn(t, lun, 1)
	must(t, lun.Close())
	p.r.lapse(p.testNode)
	p.kill()
	awaitFrozen(t, vm, true)
	p.start()
	awaitFrozen(t, vm, false)
	if s := p.fetchStatus(); s.Lease.Valid || !s.GroupsStopped {
		t.Errorf("status = %v, want no lease from the leader, and stopped groups", s)
	}
}

// TestHeldNodeIsFencedWhileNodedIsAway checks that the VMs never continue if the key was removed meanwhile.
func TestHeldNodeIsFencedWhileNodedIsAway(t *testing.T) {
	p, file, vm := withVM(t, false)
	p.kill()
	awaitFrozen(t, vm, true)
	lun, err := openKeptLUN(background, p.r.at(), "")
	must(t, err)
	must(t, errors.Join(lun.Reserve(background, disk.ReserveOut{Action: disk.Preempt, ServiceKey: 0x101}), lun.Close()))
	p.r.leader.set(p.r.leader.silent, 1, true)
	p.start()
	_, err = p.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{}))
	must(t, err)
	killed(t, vm)
	p.r.leader.set(p.r.leader.silent, 1, false)
	p.configure(p.r, 2)
	p.attach(2)
	reads(t, file, "survives")
}

// TestNodedHangs checks that the holder freezes the VMs if noded hangs for longer than the lease, and that they continue with it.
func TestNodedHangs(t *testing.T) {
	p, file, vm := withVM(t, false)
	must(t, p.cmd.Process.Signal(syscall.SIGSTOP))
	awaitFrozen(t, vm, true)
	must(t, p.cmd.Process.Signal(syscall.SIGCONT))
	awaitFrozen(t, vm, false)
	reads(t, file, "survives")
	p.checkVolume()
}

// TestHolderFreesTheLocksOfAFencedNode checks that frozen VMs are killed without noded once a directory volume shows the fence.
func TestHolderFreesTheLocksOfAFencedNode(t *testing.T) {
	p := newDaemon(t)
	p.r.leader.lease.Store(3000)
	p.r.storageLeases = true
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	dir := t.TempDir()
	must(t, directory.New(dir).Mark(background, "id1"))
	res, err := p.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{Volume: "Shared", Directory: dir, Id: "id1", Epoch: 1}))
	must(t, err)
	t.Cleanup(func() { _ = syscall.Unmount(res.Msg.Path, syscall.MNT_DETACH) })
	vm, leases := p.machine(), directory.NewLeases(dir)
	awaitTicketOn(t, leases, 1)
	p.kill()
	awaitFrozen(t, vm, true)
	_, err = storagelease.Revoke(background, leases, storagelease.Victims{Cluster: 7, Node: 1, Epoch: 1}, time.Second)
	must(t, err)
	killed(t, vm)
}

// TestNodedAndHolderAreKilled checks that without the holder the next noded kills the VMs, removes the dead
// mount and starts from scratch. A holder that dies alone is replaced.
func TestNodedAndHolderAreKilled(t *testing.T) {
	p := newDaemon(t)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	path := p.attach(1)
	must(t, os.WriteFile(filepath.Join(path, "x"), []byte("survives"), 0o600))
	p.killHolder()
	p.awaitHolder()
	m := p.machine()
	p.kill()
	p.start()
	if is, _ := p.attached(); !is {
		t.Fatal("noded did not take the volume over from the second holder")
	}
	p.coordinate(1)
	p.killHolder()
	p.kill()
	// On a just-aborted FUSE connection, pending requests get ECONNABORTED and later ones ENOTCONN.
	if _, err := os.Stat(filepath.Join(path, "x")); !errors.Is(err, syscall.ENOTCONN) && !errors.Is(err, syscall.ECONNABORTED) {
		t.Fatalf("Stat on the dead mount = %v, want ENOTCONN or ECONNABORTED", err)
	}
	p.start()
	killed(t, m)
	path = p.attach(2)
	if got, err := os.ReadFile(filepath.Join(path, "x")); err != nil || string(got) != "survives" {
		t.Fatalf("ReadFile after noded and the holder were killed = %q, %v, want \"survives\"", got, err)
	}
}

// awaitHolder waits until a holder has the mount and the lease.
func (p *daemon) awaitHolder() {
	p.r.t.Helper()
	wait.For(p.r.t, "a holder has the mount", func() bool {
		h, err := holder.Dial(p.run())
		if err != nil {
			return false
		}
		defer h.Close()
		names, lease, err := h.List()
		return err == nil && len(names) == 1 && lease.Until > 0
	})
}

// killHolder kills the process at the other end of the holder's socket.
func (p *daemon) killHolder() {
	p.r.t.Helper()
	who := p.holderPID()
	must(p.r.t, syscall.Kill(who, syscall.SIGKILL))
	wait.For(p.r.t, "the holder process has exited", func() bool {
		_, err := os.Stat(filepath.Join("/proc", itoa(who), "exe"))
		return errors.Is(err, fs.ErrNotExist)
	})
}

// TestDirectoryOutlivesNoded checks that a VM's open files in a directory volume survive a restart of noded,
// and that the new noded bind-mounts the directory exactly once.
func TestDirectoryOutlivesNoded(t *testing.T) {
	p := newDaemon(t)
	p.start()
	p.configure(p.r, 1)
	dir := t.TempDir()
	must(t, directory.New(dir).Mark(background, "id1"))
	attach := func() string {
		t.Helper()
		wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
		res, err := p.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{Volume: "Shared", Directory: dir, Id: "id1", Epoch: 1}))
		must(t, err)
		return res.Msg.Path
	}
	f, err := os.OpenFile(filepath.Join(attach(), "x"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(t, err)
	for n, turn := range []string{"one ", "two ", "three"} {
		_, err := f.WriteString(turn)
		must(t, err)
		if n == 2 {
			break
		}
		p.kill()
		p.start()
		path := attach()
		mounts, err := os.ReadFile("/proc/self/mounts")
		must(t, err)
		if got := strings.Count(string(mounts), " "+path+" "); got != 1 {
			t.Fatalf("mounts at the volume's path after a restart of noded = %d, want 1", got)
		}
	}
	must(t, f.Close())
	got, err := os.ReadFile(filepath.Join(dir, "x"))
	must(t, err)
	if string(got) != "one two three" {
		t.Fatalf("file written across restarts of noded = %q, want \"one two three\"", got)
	}
	_, err = p.api.Detach(background, connect.NewRequest(&keeperpb.DetachRequest{Volume: "Shared"}))
	must(t, err)
}
