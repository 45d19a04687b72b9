package keeper

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/keeper/holder"
	"quorate/cluster/keeper/keeperpb"
	"quorate/cluster/keeper/keeperpb/keeperpbconnect"
	"quorate/csv/directory"
	"quorate/internal/testkit/wait"
)

// process is the real noded of node 1, run as a separate process.
type process struct {
	*testNode
	r    *rig
	bin  string
	self string
	dir  string
	cmd  *exec.Cmd
}

func newProcess(t *testing.T) *process {
	t.Helper()
	r := newRig(t)
	r.identity(1)
	r.leader.lease.Store(8000) // a busy test host may start noded slowly
	self, err := os.Executable()
	must(t, err)
	p := &process{r: r, bin: filepath.Join(r.base, "noded"), dir: filepath.Join(r.base, "1"), self: self}
	r.url = "file://" + filepath.Join(r.base, "lun")
	p.upgrade()
	p.testNode = &testNode{id: 1, api: keeperpbconnect.NewKeeperServiceClient(
		keeperpb.SocketClient(filepath.Join(p.run(), SocketName)), "http://noded")}
	t.Cleanup(p.end)
	return p
}

func (p *process) run() string { return filepath.Join(p.dir, "run") }

// upgrade replaces the program file.
func (p *process) upgrade() {
	p.r.t.Helper()
	must(p.r.t, os.Symlink(p.self, p.bin+".new"))
	must(p.r.t, os.Rename(p.bin+".new", p.bin))
}

func (p *process) start() {
	p.r.t.Helper()
	p.cmd = exec.Command(p.bin)
	p.cmd.Env = append(os.Environ(), asNoded+"="+p.dir)
	p.cmd.Stderr = os.Stderr
	must(p.r.t, p.cmd.Start())
	p.answers()
}

func (p *process) answers() {
	p.r.t.Helper()
	wait.For(p.r.t, "noded answers", func() bool { return p.fetchStatus().State != "" })
}

func (p *process) kill() {
	p.r.t.Helper()
	must(p.r.t, p.cmd.Process.Kill())
	_ = p.cmd.Wait()
}

func (p *process) end() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
	if h, err := holder.Dial(p.run()); err == nil {
		if names, _, err := h.List(); err == nil {
			for _, n := range names {
				_ = h.Drop(n)
			}
		}
		_ = h.Lease(0)
		_ = h.Close()
	}
	_ = syscall.Unmount(filepath.Join(p.dir, "storage", "Volume1"), syscall.MNT_DETACH|syscall.MNT_FORCE)
}

func (p *process) attach(epoch uint64) string {
	p.r.t.Helper()
	wait.For(p.r.t, "active", func() bool { return p.fetchStatus().State == string(active) })
	resp, err := p.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Lun: p.r.at(), Key: 0x101, Epoch: epoch, Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{"127.0.0.1:1"}},
	}))
	must(p.r.t, err)
	p.coordinate(epoch)
	pollOnce(p.r.t, resp.Msg.Path) // otherwise Go's runtime would block polling the mount while noded is gone
	return resp.Msg.Path
}

func (p *process) coordinate(epoch uint64) {
	p.r.t.Helper()
	must(p.r.t, p.tryCoordinate(epoch))
}

func (p *process) tryCoordinate(epoch uint64) error {
	_, err := p.api.Coordinate(background, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: epoch}))
	return err
}

// attached reports whether the volume is attached, and whether this node coordinates it.
func (p *process) attached() (attached, coordinated bool) {
	for _, v := range p.fetchStatus().Volumes {
		return true, v.Coordinator
	}
	return false, false
}

// machine starts a process that the node considers one of its VMs.
func (p *process) machine() *exec.Cmd {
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
	p := newProcess(t)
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
	up := p.fetchStatus().UptimeMs
	p.upgrade()
	must(t, p.cmd.Process.Signal(syscall.SIGHUP))
	wait.For(t, "noded is another, and coordinates", func() bool {
		return p.fetchStatus().UptimeMs < up && p.tryCoordinate(1) == nil
	})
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
func (p *process) checkVolume() {
	p.r.t.Helper()
	res, err := p.api.Check(background, connect.NewRequest(&keeperpb.CheckRequest{Volume: "Volume1"}))
	must(p.r.t, err)
	for _, f := range res.Msg.Findings {
		p.r.t.Errorf("Check of the volume found %q, want no findings", f.What)
	}
}

// TestNodedIsAway checks that the holder kills the VMs and closes the mounts if no noded returns before the
// lease expires, and that the next noded starts from scratch.
func TestNodedIsAway(t *testing.T) {
	p := newProcess(t)
	p.r.leader.lease.Store(3000)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	path := p.attach(1)
	must(t, os.WriteFile(filepath.Join(path, "x"), []byte("survives"), 0o600))
	f, err := os.Open(filepath.Join(path, "x"))
	must(t, err)
	must(t, f.Sync())
	m := p.machine()
	p.kill()
	killed(t, m)
	wait.For(t, "the mount is gone", func() bool { _, err := f.Stat(); return errors.Is(err, syscall.ENOTCONN) })
	_ = f.Close()
	p.start()
	p.configure(p.r, 2)
	path = p.attach(2)
	got, err := os.ReadFile(filepath.Join(path, "x"))
	must(t, err)
	if string(got) != "survives" {
		t.Fatalf("file after noded returned = %q, want \"survives\"", got)
	}
	p.checkVolume()
}

// TestNodedHangs checks that a hang shorter than the lease only stalls the VMs, and that after a longer one
// the holder kills them, because they will soon run elsewhere. The resumed noded has lost its lease and
// starts from scratch.
func TestNodedHangs(t *testing.T) {
	p := newProcess(t)
	p.r.leader.lease.Store(3000)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	path := p.attach(1)
	must(t, os.WriteFile(filepath.Join(path, "x"), []byte("survives"), 0o600))
	m := p.machine()
	must(t, p.cmd.Process.Signal(syscall.SIGSTOP))
	read := make(chan error, 1)
	go func() { _, err := os.ReadFile(filepath.Join(path, "x")); read <- err }()
	must(t, p.cmd.Process.Signal(syscall.SIGCONT))
	must(t, <-read)
	must(t, m.Process.Signal(syscall.Signal(0)))
	if s := p.fetchStatus().State; s != string(active) {
		t.Fatalf("state of noded after a short hang = %s, want active", s)
	}
	must(t, p.cmd.Process.Signal(syscall.SIGSTOP))
	killed(t, m)
	must(t, p.cmd.Process.Signal(syscall.SIGCONT))
	wait.For(t, "it has lost the lease", func() bool { return p.fetchStatus().State == string(fenced) })
	p.configure(p.r, 2)
	path = p.attach(2)
	got, err := os.ReadFile(filepath.Join(path, "x"))
	if err != nil || string(got) != "survives" {
		t.Fatalf("ReadFile after a long hang of noded = %q, %v, want \"survives\"", got, err)
	}
	p.checkVolume()
}

// TestNodedAndHolderAreKilled checks that without the holder the next noded kills the VMs, removes the dead
// mount and starts from scratch. A holder that dies alone is replaced.
func TestNodedAndHolderAreKilled(t *testing.T) {
	p := newProcess(t)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	path := p.attach(1)
	must(t, os.WriteFile(filepath.Join(path, "x"), []byte("survives"), 0o600))
	p.killHolder()
	wait.For(t, "another holder has the mount", func() bool {
		h, err := holder.Dial(p.run())
		if err != nil {
			return false
		}
		defer h.Close()
		names, until, err := h.List()
		return err == nil && len(names) == 1 && until > 0
	})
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

// killHolder kills the process at the other end of the holder's socket.
func (p *process) killHolder() {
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
	p := newProcess(t)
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
