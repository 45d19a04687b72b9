package stage

import (
	"bytes"
	"context"
	"strings"
	"syscall"
	"time"

	"quorate/test/lab/box"
)

// Kill cuts a node's power.
func (s *Stage) Kill(node string) {
	s.t.Helper()
	s.Tell("%s: the power is cut", node)
	s.Check(s.Lab.Kill(context.Background(), node))
}

// Start powers a node on.
func (s *Stage) Start(node string) {
	s.t.Helper()
	s.Tell("%s: is switched on", node)
	s.Check(s.Lab.Start(context.Background(), node))
	s.watch(node)
}

// Hang freezes all processes on a node.
func (s *Stage) Hang(node string) {
	s.t.Helper()
	s.Tell("%s: hangs", node)
	s.Check(s.Lab.Hang(context.Background(), node))
}

// Wake undoes Hang.
func (s *Stage) Wake(node string) {
	s.t.Helper()
	s.Tell("%s: wakes", node)
	s.Check(s.Lab.Wake(context.Background(), node))
}

// Cut pulls a node's cables of some networks, "all" for all.
func (s *Stage) Cut(node string, networks ...string) {
	s.t.Helper()
	s.Tell("%s: is cut off: %s", node, strings.Join(networks, ", "))
	for _, n := range networks {
		s.Check(s.Lab.Cut(context.Background(), node, n))
	}
}

// Heal undoes Cut.
func (s *Stage) Heal(node string, networks ...string) {
	s.t.Helper()
	s.Tell("%s: is connected again: %s", node, strings.Join(networks, ", "))
	for _, n := range networks {
		s.Check(s.Lab.Heal(context.Background(), node, n))
	}
}

// DropPort makes a node silently drop its outgoing packets to a TCP port on all networks, by a routing rule,
// so that connections stay open but stall.
func (s *Stage) DropPort(node, port string) {
	s.t.Helper()
	s.Tell("%s: its outgoing packets to port %s are dropped", node, port)
	s.run(node, "ip", "rule", "add", "pref", "10", "ipproto", "tcp", "dport", port, "blackhole")
}

// PassPort undoes DropPort.
func (s *Stage) PassPort(node, port string) {
	s.t.Helper()
	s.Tell("%s: reaches port %s again", node, port)
	s.run(node, "ip", "rule", "del", "pref", "10")
}

// Signal sends a daemon a signal.
func (s *Stage) Signal(node, daemon string, sig syscall.Signal) {
	s.t.Helper()
	s.Tell("%s: %s gets %v", node, daemon, sig)
	s.Check(s.Lab.SignalDaemon(context.Background(), node, daemon, sig))
}

// Freeze suspends a daemon until Thaw.
func (s *Stage) Freeze(node, daemon string) {
	s.t.Helper()
	s.Tell("%s: %s hangs", node, daemon)
	s.run(node, "pkill", "-STOP", "-x", daemon)
}

// Thaw resumes a frozen daemon.
func (s *Stage) Thaw(node, daemon string) {
	s.t.Helper()
	s.Tell("%s: %s wakes", node, daemon)
	s.run(node, "pkill", "-CONT", "-x", daemon)
}

// Replace replaces noded with the installed program while the VMs keep running.
func (s *Stage) Replace(node string) {
	s.t.Helper()
	s.Tell("%s: noded is replaced", node)
	s.run(node, "pkill", "-HUP", "-f", Keeper)
}

// KillHolder kills the process that holds a node's mounts.
func (s *Stage) KillHolder(node string) {
	s.t.Helper()
	s.Tell("%s: the holder is killed", node)
	s.run(node, "pkill", "-KILL", "-f", Holder)
}

// The two processes of noded, by their command lines.
const (
	Keeper = "noded --config"
	Holder = "noded hold"
)

// FreezeOne suspends one of noded's processes until ThawOne.
func (s *Stage) FreezeOne(node, process string) {
	s.t.Helper()
	s.Tell("%s: %s hangs", node, process)
	s.run(node, "pkill", "-STOP", "-f", process)
}

// ThawOne resumes a frozen process.
func (s *Stage) ThawOne(node, process string) {
	s.t.Helper()
	s.Tell("%s: %s wakes", node, process)
	s.run(node, "pkill", "-CONT", "-f", process)
}

// HolderOf returns the PID of a node's mount holder if it is not frozen, or "".
func (s *Stage) HolderOf(node string) string {
	s.t.Helper()
	pid, _ := s.Sh(node, "for p in $(pgrep -r R,S -f 'noded hol[d]'); do ls -l /proc/$p/fd | grep -q /dev/fuse && echo $p; done")
	return pid
}

// Crash kills the VM's process on a node.
func (s *Stage) Crash(node string) {
	s.t.Helper()
	s.Tell("%s: the VM's process is killed", node)
	s.run(node, "pkill", "-KILL", "-f", "qemu-system.*guest="+Machine)
}

// run runs a command on a node, which must succeed.
func (s *Stage) run(node string, argv ...string) {
	s.t.Helper()
	code, err := s.Lab.Exec(context.Background(), node, argv, box.Stdio{})
	if err != nil || code != 0 {
		s.t.Fatalf("%s: %s: status %d, %v", node, strings.Join(argv, " "), code, err)
	}
}

// Sh runs a shell command on a node, and returns its output and exit status.
func (s *Stage) Sh(node, line string) (string, int) {
	s.t.Helper()
	var out bytes.Buffer
	code, err := s.Lab.Exec(context.Background(), node, []string{"sh", "-c", line}, box.Stdio{Out: &out, Err: &out})
	s.Check(err)
	return strings.TrimSpace(out.String()), code
}

// MustSh is like Sh, but fails the test if the command fails.
func (s *Stage) MustSh(node, line string) string {
	s.t.Helper()
	out, code := s.Sh(node, line)
	if code != 0 {
		s.Fatalf("%s on %s: exit status %d: %s", line, node, code, out)
	}
	return out
}

// Mounted reports whether a directory is mounted on a node.
func (s *Stage) Mounted(node, dir string) bool {
	s.t.Helper()
	code, err := s.Lab.Exec(context.Background(), node, []string{"mountpoint", "-q", dir}, box.Stdio{})
	s.Check(err)
	return code == 0
}

// StopSAN kills the SAN's target, which loses its reservations.
func (s *Stage) StopSAN() {
	s.t.Helper()
	s.Tell("the SAN goes down")
	s.Check(s.Lab.StopSAN(context.Background()))
}

// StartSAN starts the SAN's target again.
func (s *Stage) StartSAN() {
	s.t.Helper()
	s.Tell("the SAN is back")
	s.Check(s.Lab.StartSAN(context.Background()))
}

// serveFor is how long a slow SAN serves requests between two pauses.
const serveFor = 20 * time.Millisecond

// WhileSANIsSlow runs a function while the SAN is frozen repeatedly for the given pause, so that a response
// may take that long.
func (s *Stage) WhileSANIsSlow(pause time.Duration, play func()) {
	s.t.Helper()
	s.Tell("the SAN slows down: a response takes up to %v", pause)
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- s.slow(pause, stop) }()
	defer func() {
		close(stop)
		s.Check(<-done)
		s.Tell("the SAN is as fast as before")
	}()
	play()
}

func (s *Stage) slow(pause time.Duration, stop <-chan struct{}) error {
	for {
		if err := s.Lab.HangSAN(context.Background()); err != nil {
			return err
		}
		time.Sleep(pause)
		if err := s.Lab.WakeSAN(context.Background()); err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-time.After(serveFor):
		}
	}
}

// stateDir is where clusterd keeps its log.
const stateDir = "/var/lib/quorate"

// LittleRoom moves the state of a node's daemons to a file system with little free space, which allocates
// nothing for blocks of zeros, like thin-provisioned storage. A power cut loses it.
func (s *Stage) LittleRoom(node string) {
	s.t.Helper()
	s.Tell("%s: its disk is nearly full", node)
	s.Signal(node, "clusterd", syscall.SIGTERM)
	s.run(node, "sh", "-ec", "mkdir -p /run/was && cp -a "+stateDir+"/. /run/was/ && mount -t tmpfs -o size=16m tmpfs "+stateDir+
		" && cp -a --sparse=always /run/was/. "+stateDir+"/ && rm -r /run/was")
	s.StartDaemon(node, "clusterd")
}

// FillDisk uses up the free space that LittleRoom left.
func (s *Stage) FillDisk(node string) {
	s.t.Helper()
	s.Tell("%s: its disk is full", node)
	s.run(node, "sh", "-c", "! dd if=/dev/zero of="+stateDir+"/someones bs=4k")
}

// FreeDisk undoes FillDisk.
func (s *Stage) FreeDisk(node string) {
	s.t.Helper()
	s.Tell("%s: its disk has free space again", node)
	s.run(node, "rm", stateDir+"/someones")
}

// TakeLUN takes one LUN away from all nodes.
func (s *Stage) TakeLUN(name string) {
	s.t.Helper()
	s.Tell("the SAN's LUN %s is gone", name)
	s.Check(s.Lab.TakeLUN(context.Background(), name))
}

// GiveLUN undoes TakeLUN.
func (s *Stage) GiveLUN(name string) {
	s.t.Helper()
	s.Tell("the SAN's LUN %s is back", name)
	s.Check(s.Lab.GiveLUN(context.Background(), name))
}

// GrowLUN enlarges a LUN, which restarts the SAN.
func (s *Stage) GrowLUN(name string, by int64) {
	s.t.Helper()
	s.Tell("the SAN's LUN %s is made larger by %d MiB, and the SAN restarts", name, by>>20)
	s.Check(s.Lab.GrowLUN(context.Background(), name, by))
}

// StartDaemon starts a stopped daemon.
func (s *Stage) StartDaemon(node, daemon string) {
	s.t.Helper()
	s.Tell("%s: %s is started", node, daemon)
	s.Check(s.Lab.StartDaemon(context.Background(), node, daemon))
}

// Upgrade stops the daemons of all the given nodes cleanly, and then starts those of this version.
func (s *Stage) Upgrade(nodes ...string) {
	s.t.Helper()
	s.StopDaemons(nodes...)
	s.InstallAndStart(nodes...)
}

// StopDaemons stops both daemons of each node cleanly.
func (s *Stage) StopDaemons(nodes ...string) {
	s.t.Helper()
	for _, node := range nodes {
		s.Tell("%s: its daemons are stopped", node)
		for _, d := range []string{"clusterd", "noded"} {
			s.Check(s.Lab.StopDaemon(context.Background(), node, d))
		}
	}
}

// InstallAndStart starts the daemons of this version on nodes whose daemons are stopped.
func (s *Stage) InstallAndStart(nodes ...string) {
	s.t.Helper()
	for _, node := range nodes {
		s.Tell("%s: is upgraded", node)
		s.Install(node)
		for _, d := range []string{"noded", "clusterd"} {
			s.Check(s.Lab.StartDaemon(context.Background(), node, d))
		}
		s.Answers(node)
	}
}

// Install gives a node the programs of this version. Its running daemons stay as they are.
func (s *Stage) Install(node string) {
	s.t.Helper()
	s.Check(s.Lab.Install(node, bin))
}

// Pass sleeps. It is for steps in which time must pass and there is no condition to wait for.
func (s *Stage) Pass(d time.Duration) {
	s.t.Helper()
	s.Tell("%v pass", d)
	time.Sleep(d)
}
