package scenarios

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"quorate/cluster"
	"quorate/test/lab"
	"quorate/test/stage"
)

// The lengths of outages. The shortest outlasts a lease, and the longest every limited wait of the leader.
const (
	shortOutage  = 3 * time.Second
	mediumOutage = 60 * time.Second
	longOutage   = 400 * time.Second
)

// longestStall is how long a guest that keeps running may take for a few writes and pings on a busy host.
const longestStall = 10 * time.Second

// switchScenarios covers outages of the network. A VM may lose its memory only if the cluster has given it to another node.
func switchScenarios() []scenario {
	var out []scenario
	for _, length := range []time.Duration{shortOutage, mediumOutage} {
		for _, o := range []struct {
			name, story string
			play        func(*stage.Stage, stage.Guest, lab.VMProcess, time.Duration)
		}{
			{"switch", "no node reaches another or the SAN: the VM is held, and continues", switchRestarts},
			{"quorum", "each node reaches the SAN, but no other node: the VM keeps writing", quorumLost},
			{"clusterd", "clusterd is stopped on all nodes: the VM keeps writing", clusterdStopped},
			{"isolated", "the VM's node reaches the SAN, but no other node: the VM keeps writing", nodeIsolated},
			{"one-by-one", "after a restart of the switch, the port of the VM's node returns last: the VM continues", portReturnsLast},
			{"disarmed", "the cluster is disarmed; the VM's node is cut off, and then all nodes: the VM continues", cutWhileDisarmed},
			{"noded", "noded is reloaded while the VM is held, and then crashes: the VM continues", nodedReplacedDuringHold},
		} {
			out = append(out, scenario{
				name: fmt.Sprintf("outage-%s-%.0fs", o.name, length.Seconds()), story: o.story, nodes: 3, pinged: true,
				quick: length == shortOutage && (o.name == "switch" || o.name == "isolated"),
				play:  func(s *stage.Stage) { checkSameProcess(s, length, o.play) },
			})
		}
	}
	return append(out, []scenario{
		{
			name: "outage-migration", story: "the switch restarts during a live migration: the guest continues, on one node", nodes: 3,
			pinged: true, play: switchRestartsDuringMigration,
		},
		{
			name: "outage-fenced", story: "the VM's node is cut off from everything, and is fenced: its held VM neither writes nor sends again",
			nodes: 3, pinged: true, quick: true, play: fencedDuringHold,
		},
		{
			name: "outage-power-cut", story: "the VM's node loses power soon after a restart of the switch: the leader does not wait for it",
			nodes: 3, pinged: true, play: powerCutAfterOutage,
		},
		{
			name: "outage-isolated-400s", story: "the VM's node stays isolated: the VM keeps writing for the stated wait, and then starts elsewhere",
			nodes: 3, pinged: true, play: isolatedBeyondWait,
		},
		{
			name: "outage-disarmed-400s", story: "the cluster is disarmed, and the VM's node is cut off for longer than any wait: the VM continues",
			nodes: 3, pinged: true, play: func(s *stage.Stage) { checkSameProcess(s, longOutage, cutWhileDisarmed) },
		},
		{
			name: "outage-all-400s", story: "nobody has a quorum; two nodes reach the SAN, and their VMs keep writing; the third holds its VM, " +
				"and returns a minute after the others", nodes: 3, fresh: true, play: longOutageOfAll,
		},
		{
			name: "outage-two-nodes", story: "the only switch of two nodes with a witness restarts for 30 s, and then each node is isolated " +
				"for 10 s: both VMs continue", nodes: 2, fresh: true, play: outagesOfTwoNodes,
		},
		{
			name: "outage-one-node", story: "clusterd of a cluster of one node is stopped for 20 s: the VM keeps writing", nodes: 1, fresh: true,
			play: func(s *stage.Stage) {
				s.CreateWithGuests(stage.Machine)
				checkSameProcess(s, 20*time.Second, clusterdStopped)
			},
		},
	}...)
}

// checkSameProcess plays an outage, after which the VM must run in the same process, and have lost no write.
func checkSameProcess(s *stage.Stage, length time.Duration, outage func(*stage.Stage, stage.Guest, lab.VMProcess, time.Duration)) {
	g := s.Guest(stage.Machine)
	p, boots := g.Process(), len(g.Console().Boots)
	outage(s, g, p, length)
	checkContinues(s, g, p, boots)
}

func checkContinues(s *stage.Stage, g stage.Guest, p lab.VMProcess, boots int) {
	s.Survives(p)
	g.Works()
	s.Healthy()
	g.LostNothing()
	if now, n := g.Process(), len(g.Console().Boots); now.PID != p.PID || n != boots {
		s.Fatalf("after the outage the VM has the process %+v and %d boots, want %+v and %d", now, n, p, boots)
	}
}

// keepWorking requires the guests to write and to reply until a time, and once more afterwards.
func keepWorking(until time.Time, guests ...stage.Guest) {
	for last := false; !last; {
		last = time.Now().After(until)
		for _, g := range guests {
			g.WorksWithin(longestStall)
		}
	}
}

// staysHeld waits until a VM is held, and requires that it still is at a time.
func staysHeld(s *stage.Stage, p lab.VMProcess, until time.Time) {
	s.AwaitHold(p)
	s.Pass(max(time.Until(until), 0).Round(time.Millisecond))
	if !s.Survives(p).Frozen {
		s.Fatalf("%s runs on %s without a lease, want it held", p.Name, p.Node)
	}
}

func switchRestarts(s *stage.Stage, _ stage.Guest, p lab.VMProcess, length time.Duration) {
	switchOffFor(s, p, length)
	s.SwitchOn()
}

func quorumLost(s *stage.Stage, g stage.Guest, p lab.VMProcess, length time.Duration) {
	for _, node := range s.Lab.Nodes() {
		s.Isolate(node)
	}
	keepWorking(time.Now().Add(length), g)
	s.AwaitNoQuorum(p.Node)
	for _, node := range s.Lab.Nodes() {
		s.Rejoin(node)
	}
}

func clusterdStopped(s *stage.Stage, g stage.Guest, _ lab.VMProcess, length time.Duration) {
	for _, node := range s.Lab.Nodes() {
		s.Signal(node, "clusterd", syscall.SIGTERM)
	}
	keepWorking(time.Now().Add(length), g)
	for _, node := range s.Lab.Nodes() {
		s.StartDaemon(node, "clusterd")
	}
}

func nodeIsolated(s *stage.Stage, g stage.Guest, p lab.VMProcess, length time.Duration) {
	other, until := s.Other(p.Node), time.Now().Add(length)
	s.AwaitEvent(other, "node-isolated", func() { s.Isolate(p.Node) })
	keepWorking(until, g)
	s.AwaitEvent(other, "node-back", func() { s.Rejoin(p.Node) })
}

func portReturnsLast(s *stage.Stage, _ stage.Guest, p lab.VMProcess, length time.Duration) {
	var until time.Time
	s.AwaitEvent(s.Other(p.Node), "node-silent", func() {
		switchOffFor(s, p, shortOutage)
		for _, node := range s.Lab.Nodes() {
			if node != p.Node {
				s.Heal(node, "all")
			}
		}
		until = time.Now().Add(length)
	})
	staysHeld(s, p, until)
	s.Heal(p.Node, "all")
}

// switchOffFor returns when the switch has been off for a time, and leaves it off.
func switchOffFor(s *stage.Stage, p lab.VMProcess, length time.Duration) {
	s.SwitchOff()
	staysHeld(s, p, time.Now().Add(length))
}

func cutWhileDisarmed(s *stage.Stage, g stage.Guest, p lab.VMProcess, length time.Duration) {
	s.Must("s1", "disarm", "--for", "30m", "--why", "a new switch")
	s.Cut(p.Node, "all")
	staysHeld(s, p, time.Now().Add(length))
	switchRestarts(s, g, p, shortOutage)
	g.Works()
	s.Eventually("the cluster is armed", func() error {
		_, errs, code := s.Ctl(p.Node, "arm")
		return status(errs, code)
	})
}

func nodedReplacedDuringHold(s *stage.Stage, _ stage.Guest, p lab.VMProcess, length time.Duration) {
	switchOffFor(s, p, length/2)
	replaceNoded(s, p)
	staysHeld(s, p, time.Now().Add(length/2))
	s.SwitchOn()
}

// replaceNoded reloads noded under a held VM, kills it, and starts it again.
func replaceNoded(s *stage.Stage, p lab.VMProcess) {
	for _, replace := range []func(){
		func() { s.Replace(p.Node) },
		func() { s.Signal(p.Node, "noded", syscall.SIGKILL); s.StartDaemon(p.Node, "noded") },
	} {
		before := s.Takeovers(p.Node)
		replace()
		s.Eventually("the new noded has taken over", func() error {
			if !s.Survives(p).Frozen {
				s.Fatalf("%s runs without a lease while noded is replaced, want it held", p.Name)
			}
			if n := s.Takeovers(p.Node); n == before {
				return fmt.Errorf("its log has %d takeovers, as before", n)
			}
			return nil
		})
	}
}

func switchRestartsDuringMigration(s *stage.Stage) {
	g := s.Guest(stage.Machine)
	source, boots := g.Process(), len(g.Console().Boots)
	target := s.Other(source.Node)
	s.Must("s1", "migration", "set", "--bandwidth", "16MiB")
	carried := func() uint64 {
		n, err := s.Lab.Carried(target, lab.Migration)
		s.Check(err)
		return n
	}
	before := carried()
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() {
		out, errs, code := s.Ctl(target, "live-migrate", stage.Machine, "--to", target)
		s.Tell("the migration ended with exit status %d: %s%s", code, outputTail(out), outputTail(errs))
	})
	s.Eventually("the VM's memory is being copied", func() error {
		if n := carried() - before; n < 2<<20 {
			return fmt.Errorf("%s has received %d bytes", target, n)
		}
		return nil
	})
	switchRestarts(s, g, source, shortOutage)
	command.Wait()
	s.Healthy()
	g.LostNothing()
	if n := len(g.Console().Boots); n != boots {
		s.Fatalf("the guest has booted %d more times, want 0", n-boots)
	}
	s.Must("s1", "migration", "set", "--bandwidth", "0")
	s.Tell("the VM continues on %s", g.Process().Node)
}

func fencedDuringHold(s *stage.Stage) {
	g := s.Guest(stage.Machine)
	old := g.Process()
	frames, err := s.Lab.CountFrames(old.Node, lab.Clients, g.MAC())
	s.Check(err)
	defer func() { s.Check(frames.Close()) }()
	g.Works()
	if frames.Count() == 0 {
		s.Fatalf("the switch saw no frame of the running guest from %s, want its replies", old.Node)
	}
	s.Cut(old.Node, "all")
	awaitSuccessor(s, old)
	if !s.Survives(old).Frozen {
		s.Fatalf("the VM has started elsewhere while it runs on %s, want it held there", old.Node)
	}
	sent, written := frames.Count(), g.ConsoleOn(old.Node).Last()
	// The successor overwrites the block of the held request, so a late write would damage the disk.
	g.WorksWithin(5 * stage.Settle)
	s.Heal(old.Node, "all")
	nothingOn(s, old.Node)
	s.Healthy()
	g.LostNothing()
	if n, last := frames.Count()-sent, g.ConsoleOn(old.Node).Last(); n != 0 || last != written {
		s.Fatalf("after its fence the VM on %s sent %d frames and acknowledged %d writes, want none", old.Node, n, last-written)
	}
}

// awaitSuccessor waits until another node has a process of a VM.
func awaitSuccessor(s *stage.Stage, old lab.VMProcess) {
	s.Eventually("another node starts "+old.Name, func() error {
		if all := s.VMProcesses(old.Name); !slices.ContainsFunc(all, func(p lab.VMProcess) bool { return p.Node != old.Node }) {
			return fmt.Errorf("its processes are %+v", all)
		}
		return nil
	})
	s.Tell("%s starts on another node", old.Name)
}

func defaultProfile(s *stage.Stage) cluster.Profile {
	p, err := cluster.ProfileNamed("normal")
	s.Check(err)
	return p
}

func powerCutAfterOutage(s *stage.Stage) {
	checkSameProcess(s, shortOutage, switchRestarts)
	g := s.Guest(stage.Machine)
	old := g.Process()
	s.Kill(old.Node)
	cut := time.Now()
	awaitSuccessor(s, old)
	if took, shortestWait := time.Since(cut), defaultProfile(s).DoubtWait(); took >= shortestWait {
		s.Fatalf("the VM started %v after the power cut, want less than the leader's shortest wait of %v", took, shortestWait)
	}
	g.WorksWithin(5 * stage.Settle)
	s.Start(old.Node)
	s.Healthy()
	g.LostNothing()
}

func isolatedBeyondWait(s *stage.Stage) {
	g := s.Guest(stage.Machine)
	old, began := g.Process(), time.Now()
	s.AwaitEvent(s.Other(old.Node), "node-isolated", func() { s.Isolate(old.Node) })
	keepWorking(began.Add(defaultProfile(s).IsolationWait()-longestStall), g)
	s.Survives(old)
	s.Pass(longestStall)
	awaitSuccessor(s, old)
	nothingOn(s, old.Node)
	g.WorksWithin(5 * stage.Settle)
	keepWorking(began.Add(longOutage), g)
	s.Rejoin(old.Node)
	s.Healthy()
	g.LostNothing()
}

// checkAllContinue plays an outage, after which the guests must run in the same processes, and have lost no write.
func checkAllContinue(s *stage.Stage, guests []stage.Guest, outage func()) {
	var before []lab.VMProcess
	for _, g := range guests {
		before = append(before, g.Process())
	}
	outage()
	for i, g := range guests {
		checkContinues(s, g, before[i], 1)
	}
}

func longOutageOfAll(s *stage.Stage) {
	guests := s.CreateWithGuests(stage.Machine, "web", "mail")
	running, held := guests[:2], guests[2].Process()
	checkAllContinue(s, guests, func() {
		until := time.Now().Add(longOutage)
		s.Isolate("s1")
		s.Isolate("s2")
		s.Cut("s3", "all")
		s.AwaitHold(held)
		replaceNoded(s, held)
		keepWorking(until, running...)
		s.AwaitNoQuorum("s1")
		s.Rejoin("s1")
		s.Rejoin("s2")
		keepWorking(time.Now().Add(mediumOutage), running...)
		staysHeld(s, held, time.Now())
		s.Heal("s3", "all")
	})
}

func outagesOfTwoNodes(s *stage.Stage) {
	guests := s.CreateWithGuests(stage.Machine, "web")
	checkAllContinue(s, guests, func() { switchRestarts(s, guests[0], guests[0].Process(), 30*time.Second) })
	for _, node := range s.Lab.Nodes() {
		checkAllContinue(s, guests, func() {
			s.Isolate(node)
			keepWorking(time.Now().Add(10*time.Second), guests...)
			s.Rejoin(node)
		})
	}
}
