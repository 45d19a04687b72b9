package scenarios

import (
	"encoding/json"
	"fmt"
	"syscall"
	"time"

	"quorate/test/stage"
)

// checkVMUnaffected runs a fault that must not affect the VM.
func checkVMUnaffected(s *stage.Stage, node string, play func()) {
	s.Home(node)
	_, _, before := s.MustStatus(node).Owner()
	boots := len(s.Console().Boots)
	play()
	s.Healthy()
	if owner, _, epoch := s.MustStatus(node).Owner(); owner != node || epoch != before || len(s.Console().Boots) != boots {
		s.Fatalf("the VM is on %s, epoch %d, with %d boots; it was on %s, epoch %d, with %d",
			owner, epoch, len(s.Console().Boots), node, before, boots)
	}
}

// daemonScenarios covers crashes and hangs of Quorate's own processes.
func daemonScenarios() []scenario {
	var out []scenario
	for _, node := range []string{"s1", "s2"} {
		out = append(out, scenario{
			name: "clusterd-killed-" + node, story: "clusterd on the VM's node is killed and restarts; the VM is unaffected", nodes: 2,
			quick: node == "s1",
			play: func(s *stage.Stage) {
				checkVMUnaffected(s, node, func() {
					s.Signal(node, "clusterd", syscall.SIGKILL)
					s.Counts()
					s.StartDaemon(node, "clusterd")
				})
			},
		})
	}
	for _, node := range []string{"s1", "s2"} {
		out = append(out, scenario{
			name: "noded-killed-" + node, story: "noded on the VM's node is killed and restarts; the VM's I/O stalls briefly", nodes: 2,
			play: func(s *stage.Stage) {
				checkVMUnaffected(s, node, func() {
					s.Signal(node, "noded", syscall.SIGKILL)
					s.StartDaemon(node, "noded")
					s.Counts()
				})
			},
		})
	}
	out = append(out, hangScenarios()...)
	return append(out,
		scenario{
			name: "clusterd-hangs", story: "clusterd on the VM's node hangs for a while; noded renews the lease, and the VM stays", nodes: 2,
			play: clusterdHangs,
		},
		scenario{
			name: "leader-stops", story: "the leader's clusterd is stopped, on each node in turn; the VM on the other node is unaffected", nodes: 2,
			play: leaderStops,
		},
		scenario{
			name: "noded-upgraded", story: "noded on the VM's node is replaced by a new process; the VM's I/O stalls briefly", nodes: 2,
			play: nodedUpgraded,
		},
		scenario{
			name: "noded-away", story: "noded on the VM's node is down for longer than its lease; the VM is held there, and starts elsewhere",
			nodes: 2,
			play:  nodedAway,
		},
		scenario{
			name: "noded-and-holder-killed", story: "noded and the mount holder on the VM's node die; the VM restarts", nodes: 2,
			play: nodedAndHolderKilled,
		},
		scenario{
			name: "machine-crashes", story: "the VM's process dies; the VM restarts on the same node", nodes: 2,
			play: machineCrashes,
		},
	)
}

func leaderStops(s *stage.Stage) {
	for range 2 {
		q, err := s.QuorumOf("s1")
		s.Check(err)
		other := s.Other(q.Leader)
		checkVMUnaffected(s, other, func() {
			s.Signal(q.Leader, "clusterd", syscall.SIGTERM)
			s.AwaitLeader(other)
			s.Counts()
			s.StartDaemon(q.Leader, "clusterd")
		})
	}
}

func clusterdHangs(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		s.Freeze("s1", "clusterd")
		s.Eventually("s2 reports itself as the leader", func() error { return unmonitored(s, "s1") })
		s.Counts()
		s.Thaw("s1", "clusterd")
	})
}

func nodedUpgraded(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		s.Replace("s1")
		s.Counts()
	})
}

func nodedAway(s *stage.Stage) {
	s.Home("s1")
	_, _, before := s.MustStatus("s2").Owner()
	s.Signal("s1", "noded", syscall.SIGKILL)
	s.MovedTo("s2", before)
	checkNotRunningOn(s, "s1")
	s.StartDaemon("s1", "noded")
	s.Healthy()
}

// checkNotRunningOn requires that each process of the VM on a node is frozen.
func checkNotRunningOn(s *stage.Stage, node string) {
	for _, p := range s.VMProcesses(stage.Machine) {
		if p.Node == node && !p.Frozen {
			s.Fatalf("process %d of the VM runs on %s, which has no lease; want it frozen or killed", p.PID, node)
		}
	}
}

func nodedAndHolderKilled(s *stage.Stage) {
	s.Home("s1")
	boots := len(s.Console().Boots)
	s.KillHolder("s1")
	s.Signal("s1", "noded", syscall.SIGKILL)
	s.StartDaemon("s1", "noded")
	s.Eventually("the VM restarted", func() error { return booted(s, boots) })
	s.Healthy()
}

func machineCrashes(s *stage.Stage) {
	s.Home("s2")
	boots := len(s.Console().Boots)
	s.Crash("s2")
	s.Eventually("the VM restarted", func() error { return booted(s, boots) })
	if owner, _, _ := s.MustStatus("s1").Owner(); owner != "s2" {
		s.Fatalf("owner after the crash = %s, want s2", owner)
	}
}

// hangScenarios covers a hang of only the keeper, or only the holder of its mounts.
func hangScenarios() []scenario {
	return []scenario{
		{
			name: "noded-hangs-briefly", story: "noded on the VM's node hangs for less than its lease; the VM's I/O stalls briefly", nodes: 2,
			play: func(s *stage.Stage) {
				checkVMUnaffected(s, "s1", func() {
					s.FreezeOne("s1", stage.Keeper)
					s.Pass(time.Second)
					s.ThawOne("s1", stage.Keeper)
					s.Counts()
				})
			},
		},
		{
			name:  "noded-hangs",
			story: "noded on the VM's node hangs for longer than its lease; the mount holder freezes the VM, which starts elsewhere", nodes: 2,
			play: func(s *stage.Stage) {
				s.Home("s1")
				_, _, before := s.MustStatus("s2").Owner()
				s.FreezeOne("s1", stage.Keeper)
				s.MovedTo("s2", before)
				checkNotRunningOn(s, "s1")
				s.Counts()
				s.ThawOne("s1", stage.Keeper)
				s.Healthy()
			},
		},
		{
			name: "holder-hangs", story: "the mount holder on the VM's node hangs; noded replaces it, and can then be killed as usual", nodes: 2,
			play: func(s *stage.Stage) {
				checkVMUnaffected(s, "s1", func() {
					hung := s.HolderOf("s1")
					s.FreezeOne("s1", stage.Holder)
					s.Eventually("there is another holder", func() error {
						if now := s.HolderOf("s1"); now == "" || now == hung {
							return fmt.Errorf("the holder was %q, and is %q", hung, now)
						}
						return nil
					})
					s.Counts()
					s.Signal("s1", "noded", syscall.SIGKILL)
					s.StartDaemon("s1", "noded")
					s.Counts()
				})
			},
		},
	}
}

// booted reports whether the VM has booted more than the given number of times.
func booted(s *stage.Stage, before int) error {
	if n := len(s.Console().Boots); n <= before {
		return fmt.Errorf("%d starts", n)
	}
	return nil
}

// unmonitored reports whether the cluster sees a node's clusterd as silent while its noded is alive.
func unmonitored(s *stage.Stage, node string) error {
	other := s.Other(node)
	out, errs, code := s.Ctl(other, "node", "list", "-o", "json")
	if code != 0 {
		return fmt.Errorf("%s", errs)
	}
	var nodes []struct{ Name, State string }
	if err := json.Unmarshal([]byte(out), &nodes); err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Name == node && n.State == "unmonitored" {
			return nil
		}
	}
	return fmt.Errorf("nodes are %+v", nodes)
}
