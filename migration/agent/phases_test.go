package agent_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// phase is a moment in a migration at which a fault can be injected.
type phase struct {
	name string
	at   func(l *lab, c *agent.SourceConfig, do func())
}

var phases = []phase{
	{"prepare", func(_ *lab, c *agent.SourceConfig, do func()) {
		dial, once := c.Dial, sync.Once{}
		c.Dial = func(ctx context.Context) (net.Conn, error) {
			conn, err := dial(ctx)
			once.Do(do)
			return conn, err
		}
	}},
	{"copy", func(_ *lab, c *agent.SourceConfig, do func()) { at(halfWay, do)(c) }},
	{"settle", settling},
	{"finish", func(_ *lab, c *agent.SourceConfig, do func()) {
		c.PauseBeforeSwitchover = true
		c.Progress = reaching(migration.PhaseFinish, do)
	}},
	{"switch", func(_ *lab, c *agent.SourceConfig, do func()) {
		commit, once := c.Switch, sync.Once{}
		c.Switch = func(ctx context.Context) (migration.Answer, error) {
			once.Do(do)
			return commit(ctx)
		}
	}},
	{"announce", func(_ *lab, c *agent.SourceConfig, do func()) {
		commit := c.Switch
		c.Switch = func(ctx context.Context) (migration.Answer, error) {
			a, err := commit(ctx)
			do()
			return a, err
		}
	}},
}

func phaseNamed(t *testing.T, name string) phase {
	t.Helper()
	i := slices.IndexFunc(phases, func(p phase) bool { return p.name == name })
	if i < 0 {
		t.Fatalf("there is no phase %q", name)
	}
	return phases[i]
}

// reaching returns a progress callback that calls do when a phase is first seen.
func reaching(p migration.Phase, do func()) func(migration.Progress) {
	var once sync.Once
	return func(now migration.Progress) {
		if now.Phase == p {
			once.Do(do)
		}
	}
}

// settling is the moment at which the remaining memory can be sent within the allowed downtime.
func settling(_ *lab, c *agent.SourceConfig, do func()) {
	c.TrustQEMU = true
	c.Options.PauseLimit, c.Options.MaxPause = 15*time.Millisecond, 15*time.Millisecond
	c.Switch = refused // so a copy in which QEMU lost writes is never used
	c.Progress = reaching(migration.PhaseSettle, do)
}

// trying repeats a migration until the fault was injected, because a phase can pass between two polls of
// QEMU.
func (l *lab) trying(p phase, edit func(*agent.SourceConfig), do func(), run func(*agent.Source, *vm.Machine) agent.Result) agent.Result {
	l.t.Helper()
	for range 10 {
		fired := false
		s, mc := l.source(l.s1, func(c *agent.SourceConfig) {
			edit(c)
			p.at(l, c, func() { fired = true; do() })
		})
		r := run(s, mc)
		_ = mc.Close() // the process may have exited
		if fired {
			return r
		}
		l.t.Logf("it was not seen to %s: %v, %s", p.name, r.Outcome, r.Reason)
	}
	l.t.Fatal("the fault was never injected")
	return agent.Result{}
}

// hang is the duration of injected hangs. It exceeds the heartbeat timeout, and the time for which a fully
// loaded target waits for a silent source.
const hang = 10 * time.Second

// hung sleeps for the duration of a hang.
func (l *lab) hung() {
	select {
	case <-l.t.Context().Done():
	case <-time.After(hang):
	}
}

// moving is a migration in progress, with handles for injecting faults.
type moving struct {
	source *agent.Source
	pid    int                // of the source's QEMU
	die    context.CancelFunc // stops the source's agent
	peer   *apart             // the target's agent, if it runs as a separate process
	disk   string             // a directory on the target's small disk

	mu    sync.Mutex
	conns []net.Conn
}

// dialled records the migration's connections, so that they can be cut.
func (m *moving) dialled(c *agent.SourceConfig) {
	dial := c.Dial
	c.Dial = func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if err == nil {
			m.mu.Lock()
			m.conns = append(m.conns, conn)
			m.mu.Unlock()
		}
		return conn, err
	}
}

func (m *moving) cut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.conns {
		_ = c.Close() // errors do not matter
	}
}

// fill fills the target's disk.
func (m *moving) fill() {
	f, err := os.Create(m.filler())
	if err != nil {
		return // the disk is full, which is checked later
	}
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
}

func (m *moving) filler() string { return filepath.Join(m.disk, "someones") }

// hangQEMU freezes the source's QEMU and resumes it later.
func (m *moving) hangQEMU() {
	_ = syscall.Kill(m.pid, syscall.SIGSTOP)
	time.AfterFunc(hang, func() { _ = syscall.Kill(m.pid, syscall.SIGCONT) }) // the process may have been killed
}

// breakage is a fault that can be injected into a migration.
type breakage struct {
	name string
	do   func(m *moving)
	// ends means that QEMU is killed, so the VM may have to restart. No other fault may lose its memory.
	ends bool
	// apart means that the target's agent is a subprocess. killed means that it is killed instead of being
	// resumed.
	apart, killed bool
	// sender means that the source's agent hangs.
	sender bool
	// fills means that the target's disk is filled, and freed again afterwards.
	fills bool
	// often lists the phases that are tested even without -moves; nil means all.
	often []string
}

var breakages = []breakage{
	{name: "source QEMU killed", do: func(m *moving) { _ = syscall.Kill(m.pid, syscall.SIGKILL) }, ends: true},
	{name: "source's agent dies", do: func(m *moving) { m.die() }},
	{name: "network cut", do: (*moving).cut},
	{name: "cancelled", do: func(m *moving) { m.source.Cancel("the operator") }},
	{name: "source QEMU hangs", do: (*moving).hangQEMU, often: []string{"copy"}},
	{name: "source's agent hangs", sender: true, often: []string{"switch"}},
	{
		name: "target's agent dies", do: func(m *moving) {
			m.peer.signal(syscall.SIGKILL)
		}, apart: true, killed: true, often: []string{"copy", "announce"},
	},
	{name: "target's agent hangs", do: func(m *moving) { m.peer.signal(syscall.SIGSTOP) }, apart: true, often: []string{"announce"}},
	{name: "target's disk full", do: (*moving).fill, fills: true, often: []string{"prepare", "copy"}},
}

// TestEveryPhase injects the faults of TestFaults in every phase. The VM must keep running on one node, and
// restart only if its process was killed.
func TestEveryPhase(t *testing.T) {
	skip.Slow(t)
	l := newLab(t, guest.Options{})
	small := l.littleRoom(l.s2)
	l.start(l.s1)
	boots := 1
	for _, b := range breakages {
		for _, p := range phases {
			if *manyMoves == 0 && b.often != nil && !slices.Contains(b.often, p.name) {
				continue
			}
			t.Run(b.name+" at "+p.name, func(t *testing.T) {
				if b.fills && !small {
					t.Skip("only root can make a small disk")
				}
				l.in(t, func(t *testing.T, l *lab) {
					if l.broken(b, p) {
						boots++
					}
				})
			})
			if t.Failed() {
				return
			}
		}
	}
	if c := l.nothingLost(l.s1); len(c.Boots) != boots {
		t.Errorf("the guest booted %d times, want %d", len(c.Boots), boots)
	}
}

// broken starts a migration from s1, injects a fault and checks the outcome. Afterwards the VM runs on s1. It
// returns whether the VM had to restart.
func (l *lab) broken(b breakage, p phase) (restarted bool) {
	l.t.Helper()
	if b.sender {
		r := l.sentApart(p.name)
		l.t.Logf("%v: %s", r.Outcome, r.Reason)
	} else {
		l.breakHere(b, p)
	}
	on := l.s1
	if l.ownerFor(l.s2) == migration.OwnerSelf {
		on = l.s2
	}
	l.gone(l.other(on))
	l.tidy(l.other(on))
	if restarted = !l.left(on); restarted {
		if !b.ends {
			l.t.Errorf("the VM has lost its memory: it has no process on its owner %s", on.name)
		}
		l.start(on)
	}
	l.runs(on, 5)
	if on == l.s2 {
		l.move(l.s2, migration.Moved, nil)
		l.gone(l.s2)
		l.runs(l.s1, 5)
	}
	for _, n := range []*node{l.s1, l.s2} { // the outcomes were already checked through the remaining processes
		for len(n.outcome) > 0 {
			<-n.outcome
		}
	}
	return restarted
}

// breakHere migrates the VM with the in-process agent on s1, and injects a fault.
func (l *lab) breakHere(b breakage, p phase) {
	l.t.Helper()
	own, die := context.WithCancel(l.t.Context())
	defer die()
	m := &moving{die: die, disk: l.common.Dirs[1]}
	if b.apart {
		m.peer = l.startApart("")
		here := l.s2.addr
		l.s2.addr = <-m.peer.answers
		defer func() { l.s2.addr = here }()
	}
	r := l.trying(p, m.dialled, func() { b.do(m) }, func(s *agent.Source, mc *vm.Machine) agent.Result {
		m.source, m.pid = s, mc.PID()
		return s.Run(own)
	})
	l.t.Logf("%v: %s", r.Outcome, r.Reason)
	if b.fills {
		if info, err := os.Stat(m.filler()); err != nil || info.Size() == 0 {
			l.t.Fatalf("the disk was not filled: %v", err)
		}
		if err := os.Remove(m.filler()); err != nil {
			l.t.Fatal(err)
		}
	}
	if r.Outcome == migration.OutcomeNone {
		l.leftover(l.s1)
	}
	if !b.apart {
		return
	}
	if !b.killed {
		m.peer.signal(syscall.SIGCONT)
	}
	l.t.Logf("on s2: %q", m.peer.end(b.killed))
	l.leftover(l.s2)
}

// littleRoom puts a node's files on a small disk. It returns false if mounting is not permitted.
func (l *lab) littleRoom(n *node) bool {
	l.t.Helper()
	dir := filepath.Dir(filepath.Dir(n.host.ConsoleLog(machine)))
	err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=8m")
	if errors.Is(err, syscall.EPERM) {
		return false
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		if _, err := vm.KillAll(context.Background(), dir); err != nil {
			l.t.Error(err)
		}
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			l.t.Error(err)
		}
	})
	return true
}

// tidy checks that only the VM's logs are left on a node.
func (l *lab) tidy(n *node) {
	l.t.Helper()
	files, err := os.ReadDir(filepath.Dir(n.host.ConsoleLog(machine)))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		l.t.Fatalf("listing the VM's files on %s failed: %v", n.name, err)
	}
	for _, f := range files {
		if !slices.Contains([]string{"console.log", "lock", "qemu.log"}, f.Name()) {
			l.t.Errorf("%s still has the file %s, want only the logs and the lock", n.name, f.Name())
		}
	}
}

// left reports whether a process of the VM remains on a node.
func (l *lab) left(on *node) bool {
	l.t.Helper()
	m := l.found(on)
	if m == nil {
		return false
	}
	_ = m.Close() // the handle was only needed for the check
	return true
}
