package scenarios

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"quorate/test/stage"
)

// drainOf returns a node's drain status as another node reports it: the state, and the groups that will fail
// back.
func drainOf(s *stage.Stage, at, node string) (state string, returning []string) {
	var n struct {
		State     string
		Returning []string
	}
	out, errs, code := s.Ctl(at, "node", "show", node, "-o", "json")
	if code != 0 {
		return errs, nil
	}
	s.Check(json.Unmarshal([]byte(out), &n))
	return n.State, n.Returning
}

func untilDrained(s *stage.Stage, at, node string) {
	s.Eventually(node+" is drained", func() error {
		if state, _ := drainOf(s, at, node); state != "drained" {
			return fmt.Errorf("the state is %s", state)
		}
		return nil
	})
}

// checkNodeEmpty checks that nothing is left on a node.
func checkNodeEmpty(s *stage.Stage, at, node string) {
	if n := s.Processes(node); n > 0 {
		s.Fatalf("%d processes of the VM run on %s, which is drained", n, node)
	}
	if c := showVolume(s, at).Coordinator; c == node {
		s.Fatalf("drained node %s still coordinates the volume", node)
	}
	for _, g := range s.MustStatus(at).Groups {
		if g.Owner == node {
			s.Fatalf("drained node %s still owns %s", node, g.Name)
		}
	}
}

// backHome waits until a node has its previous workloads back.
func backHome(s *stage.Stage, at, node string) {
	s.Eventually(node+" has back what it had", func() error {
		state, left := drainOf(s, at, node)
		if owner, is, _ := s.MustStatus(at).Owner(); owner != node || is != "online" || state != "up" || len(left) > 0 {
			return fmt.Errorf("the VM is %s on %s, %s is %s and waits for %v", is, owner, node, state, left)
		}
		return nil
	})
}

// maintenanceScenarios covers draining and resuming a node, and disarming the cluster.
func maintenanceScenarios() []scenario {
	return []scenario{
		{
			name: "node-drained", story: "the VM's node, which is the leader, is drained while the VM writes, and its clusterd dies midway; " +
				"then its groups fail back", nodes: 3,
			play: func(s *stage.Stage) { killLeaderDuringDrain(s, leaderOf(s)) },
		},
		{
			name: "node-drained-leader-dies", story: "the same with a node that does not lead; the one that leads loses power in the middle",
			nodes: 3,
			play:  nodeDrainedLeaderDies,
		},
		{
			name: "drained-for-shutdown", story: "s1 drains itself as its shutdown would, loses power, and comes back, still drained; " +
				"then it is resumed", nodes: 2,
			play: drainedForShutdown,
		},
		{
			name: "planned-actions", story: "a volume is added and moved, daemons are restarted, a node reboots, and none of it raises an alarm",
			nodes: 2, fresh: true, play: plannedActions,
		},
		{
			name: "hung-node-is-switched-off", story: "the VM's node hangs permanently: its power is cut, the VM starts elsewhere, " +
				"and the node returns by itself; then an administrator fences the VM's new node", nodes: 3,
			play: hungNodeIsSwitchedOff,
		},
		{
			name: "node-quarantined", story: "the same node loses power three times: it is quarantined and gets no groups, even manually, " +
				"until an administrator clears the quarantine", nodes: 3,
			play: nodeQuarantined,
		},
		{
			name: "drain-saves", story: "both nodes are drained: no node can take the VM, so it is saved; when its node is resumed, " +
				"the VM resumes from its saved state", nodes: 2,
			play: drainSaves,
		},
		{
			name: "cluster-shut-down", story: "a cluster with ten VMs is shut down and loses its power; afterwards all continue in their order",
			nodes: 2, fresh: true, crowded: true, play: clusterShutDown,
		},
		{
			name: "controlled-by-tag", story: "ten VMs are restarted, reset, paused, saved and migrated by their tags, and a clusterd dies",
			nodes: 2, fresh: true, crowded: true, play: controlledByTag,
		},
		{
			name: "disarmed", story: "the VM's node loses power while the cluster is disarmed: nothing is started until the cluster is rearmed, " +
				"and then the VM fails over", nodes: 2,
			play: disarmed,
		},
	}
}

func nodeDrainedLeaderDies(s *stage.Stage) {
	node := "s1"
	if leaderOf(s) == node {
		node = "s2"
	}
	killLeaderDuringDrain(s, node)
}

func drainedForShutdown(s *stage.Stage) {
	s.Home("s1")
	s.Tell("%s", s.Must("s1", "node", "drain", "--local", "--for", "shutdown", "--force", "save", "--timeout", "3m"))
	checkNodeEmpty(s, "s2", "s1")
	s.Counts()
	if _, errs, code := s.Ctl("s2", "live-migrate", stage.Machine, "--to", "s1"); code != 4 || !strings.Contains(errs, "being drained") {
		s.Fatalf("migration to a drained node: status %d, stderr %q, want 4 and \"being drained\"", code, errs)
	}
	s.Kill("s1")
	s.Counts()
	s.Start("s1")
	untilDrained(s, "s2", "s1") // in the lab, the boot ID does not change
	s.Tell("%s", s.Must("s2", "node", "resume", "s1", "--failback"))
	backHome(s, "s2", "s1")
	s.Counts()
}

func hungNodeIsSwitchedOff(s *stage.Stage) {
	s.PowerStrip("--always")
	s.Tell("%s", s.Must("s1", "fence", "test"))
	for _, fence := range []func(owner, other string){
		func(owner, _ string) { s.Hang(owner) },
		func(owner, other string) { s.Tell("%s", s.Must(other, "fence", "now", owner)) },
	} {
		owner, _, epoch := s.MustStatus("s1").Owner()
		other := s.Other(owner)
		fence(owner, other)
		s.Eventually("the VM runs on another node", func() error {
			st, err := s.StatusOf(other)
			if now, state, at := st.Owner(); err == nil && (now == owner || state != "online" || at <= epoch) {
				err = fmt.Errorf("the VM is %s on %s", state, now)
			}
			return err
		})
		s.Eventually(owner+" is back", func() error {
			st, err := s.StatusOf(other)
			if err == nil && st.Node(owner) != "up" {
				err = fmt.Errorf("the state is %s", st.Node(owner))
			}
			return err
		})
		s.Counts()
	}
	for _, n := range s.Lab.Nodes() {
		s.Must("s1", "fence", "remove", n)
	}
}

func nodeQuarantined(s *stage.Stage) {
	const bad = "s3"
	s.Home("s1")
	is := func(wanted ...string) (state string) {
		s.Eventually(fmt.Sprintf("%s is %v", bad, wanted), func() error {
			st, err := s.StatusOf("s1")
			if state = st.Node(bad); err == nil && !slices.Contains(wanted, state) {
				err = fmt.Errorf("the state is %s", state)
			}
			return err
		})
		return state
	}
	// Earlier scenarios may be counted too.
	for lost := 1; lost == 1 || is("up", "quarantined") == "up"; lost++ {
		if lost > 3 {
			s.Fatalf("%s is not quarantined after it failed three times", bad)
		}
		s.Kill(bad)
		is("down")
		s.Start(bad)
	}
	if _, errs, code := s.Ctl("s1", "live-migrate", stage.Machine, "--to", bad); code != 4 || !strings.Contains(errs, "quarantined") {
		s.Fatalf("migration to a quarantined node: status %d, stderr %q, want 4 and \"quarantined\"", code, errs)
	}
	s.Must("s1", "node", "quarantine", "clear", bad)
	s.Home(bad)
}

func drainSaves(s *stage.Stage) {
	s.Home("s1")
	boots := len(s.Console().Boots)
	s.Must("s1", "node", "drain", "s2", "--timeout", "2m")
	if out, errs, code := s.Ctl("s2", "node", "drain", "s1"); code != 4 || !strings.Contains(out, "CANNOT MOVE") ||
		!strings.Contains(errs, stage.Machine) {
		s.Fatalf("drain of the last node: status %d, want 4 and the VM listed as unable to move: %s%s", code, out, errs)
	}
	s.Tell("%s", s.Must("s2", "node", "drain", "s1", "--force", "save", "--timeout", "3m"))
	if n := s.Processes("s1") + s.Processes("s2"); n > 0 {
		s.Fatalf("%d processes of the VM run on two drained nodes", n)
	}
	if _, errs, code := s.Ctl("s1", "vm", "start", stage.Machine); code != 4 || !strings.Contains(errs, "is drained") {
		s.Fatalf("vm start with all nodes drained: status %d, stderr %q, want 4 and \"is drained\"", code, errs)
	}
	s.Tell("%s", s.Must("s2", "node", "resume", "s1"))
	s.Counts()
	if n := len(s.Console().Boots); n != boots {
		s.Fatalf("the VM restarted %d times, want 0", n-boots)
	}
	s.Must("s1", "node", "resume", "s2", "--failback")
}

func disarmed(s *stage.Stage) {
	s.Home("s1")
	_, _, before := s.MustStatus("s2").Owner()
	s.Tell("%s", s.Must("s2", "disarm", "--for", "40s", "--why", "a new switch"))
	s.Kill("s1")
	silent := false
	s.Eventually("the cluster is armed again", func() error {
		var st struct{ Disarmed *struct{ Left int64 } }
		out, errs, code := s.Ctl("s2", "status", "-o", "json")
		if code != 0 {
			return fmt.Errorf("%s", errs)
		}
		s.Check(json.Unmarshal([]byte(out), &st))
		if st.Disarmed == nil {
			return nil
		}
		if n := s.Processes("s2"); n > 0 {
			s.Fatalf("%d processes of the VM run on s2 although the cluster is disarmed", n)
		}
		silent = silent || s.MustStatus("s2").Node("s1") == "silent"
		return fmt.Errorf("the cluster is disarmed: %s", errs)
	})
	if !silent {
		s.Fatalf("status never showed s1 as silent while the cluster was disarmed")
	}
	s.MovedTo("s2", before)
	s.Counts()
	s.Start("s1")
}

// leaderOf returns the leader.
func leaderOf(s *stage.Stage) string {
	q, err := s.QuorumOf("s1")
	s.Check(err)
	return q.Leader
}

// killLeaderDuringDrain drains a node and kills the leader during the migration: only its clusterd if it is the
// drained node, and otherwise its power.
func killLeaderDuringDrain(s *stage.Stage, node string) {
	s.Home(node)
	q, err := s.QuorumOf(node)
	s.Check(err)
	var others []string
	for _, n := range s.Lab.Nodes() {
		if n != node && n != q.Leader {
			others = append(others, n)
		}
	}
	at := others[0]
	s.Must(at, "migration", "set", "--bandwidth", "16MiB")
	defer s.Must(at, "migration", "set", "--bandwidth", "0")
	s.Tell("%s", s.Must(at, "node", "drain", node, "--check"))
	s.Must(at, "node", "drain", node, "--no-wait", "--why", "new memory")
	s.Eventually("the VM is migrating", func() error {
		for _, n := range s.Lab.Nodes() {
			if n != node && s.Processes(n) > 0 {
				return nil
			}
		}
		return fmt.Errorf("no target process is waiting for the VM")
	})
	if q.Leader == node {
		s.Signal(node, "clusterd", syscall.SIGKILL)
		s.StartDaemon(node, "clusterd")
	} else {
		s.Kill(q.Leader)
	}
	s.Tell("the leader was %s", q.Leader)
	untilDrained(s, at, node)
	checkNodeEmpty(s, at, node)
	s.Counts()
	if q.Leader != node {
		s.Start(q.Leader)
	}
	s.Must(at, "migration", "set", "--bandwidth", "0")
	s.Tell("%s", s.Must(at, "node", "resume", node, "--failback"))
	backHome(s, at, node)
	s.Counts()
}
