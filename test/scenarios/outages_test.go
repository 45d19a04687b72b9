package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/test/lab"
	"quorate/test/stage"
)

// slowest is the highest SAN latency. The election timeout is at least ten times longer.
const slowest = 100 * time.Millisecond

// storageScenarios covers a SAN that fails or is slow, and node disks that fill up.
func storageScenarios() []scenario {
	return []scenario{
		{
			name: "slow-san", story: "every SAN response takes 100 ms, for the witness too: no node is declared dead, " +
				"and the witness still arbitrates a real failure",
			nodes: 2,
			play:  slowSan,
		},
		{
			name: "san-path-of-host", story: "one node hosts the witness, coordinates the volume and runs the VM; its path to the SAN is cut: " +
				"the other node takes over witness and volume, and the VM continues with redirected I/O", nodes: 2,
			play: sanPathOfHost,
		},
		{
			name: "san-path-of-coordinator", story: "one node coordinates the volume, the other hosts the witness and runs the VM; " +
				"the coordinator's path to the SAN is cut", nodes: 2,
			play: sanPathOfCoordinator,
		},
		{
			name: "san-path-of-leader", story: "the leader's path to the SAN is cut, and then the VM's node loses power: " +
				"the third node fences it, and the VM restarts", nodes: 3,
			play: sanPathOfLeader,
		},
		{
			name: "system-disk", story: "the system disk of the VM's node is full, and later read-only, while its daemons are restarted",
			nodes: 2, fresh: true, play: systemDisk,
		},
		{
			name: "log-disk-full", story: "the log disk of a follower fills up, and then the leader's: the node reports it and stops voting, " +
				"the others continue, and it rejoins when space is freed",
			nodes: 3, fresh: true,
			play: logDiskFull,
		},
		{
			name: "san-restarts", story: "the SAN's target restarts and loses its reservations; the VM waits and resumes", nodes: 2,
			play: sanRestarts,
		},
		{
			name: "san-away", story: "the SAN is unreachable from all nodes until the cluster has noticed; the VM waits and resumes", nodes: 2,
			play: sanAway,
		},
		{
			name: "san-network-blinks", story: "the SAN's network is out for 1 to 5 s, as when a switch reconverges: the VM keeps running",
			nodes: 2, play: sanNetworkBlinks,
		},
	}
}

func slowSan(s *stage.Stage) {
	s.WhileSANIsSlow(slowest, func() {
		checkVMUnaffected(s, "s1", func() {
			for i := range 20 {
				s.Must("s1", "events", "add", fmt.Sprintf("note %d", i))
			}
			s.Counts()
		})
		_, _, before := s.MustStatus("s2").Owner()
		s.Kill("s1")
		s.MovedTo("s2", before)
		s.Counts()
	})
	s.Start("s1")
}

// witnessHost waits until a node hosts the witness: a healthy cluster may be between two hosts.
func witnessHost(s *stage.Stage) (host string) {
	s.Eventually("a node hosts the witness", func() error {
		if host = s.MustStatus("s1").Quorum.Witness.Host; host == "" {
			return errors.New("none does")
		}
		return nil
	})
	return host
}

func sanPathOfHost(s *stage.Stage) {
	host := witnessHost(s)
	other := s.Other(host)
	s.Home(host)
	makeCoordinator(s, host)
	checkVMUnaffected(s, host, func() {
		s.Cut(host, lab.Storage)
		awaitCoordinator(s, other)
		s.Eventually(other+" hosts the witness", func() error { return checkWitnessHost(s, other) })
		s.Counts()
		s.Heal(host, lab.Storage)
	})
}

func sanPathOfCoordinator(s *stage.Stage) {
	host := witnessHost(s)
	other := s.Other(host)
	checkVMUnaffected(s, host, func() {
		makeCoordinator(s, other)
		s.Cut(other, lab.Storage)
		awaitCoordinator(s, host)
		s.Counts()
		if err := checkWitnessHost(s, host); err != nil {
			s.Fatalf("check the witness host: %v", err)
		}
		s.Heal(other, lab.Storage)
	})
}

func sanPathOfLeader(s *stage.Stage) {
	for _, coordinator := range []int{1, 0} {
		leader := leaderOf(s) // it passes the leadership on, since it cannot read the victim's heartbeats
		others := slices.DeleteFunc(slices.Clone(s.Lab.Nodes()), func(n string) bool { return n == leader })
		victim := others[0]
		s.Home(victim)
		makeCoordinator(s, others[coordinator])
		s.Cut(leader, lab.Storage)
		awaitAccess(s, leader, "redirected")
		boots := len(s.Console().Boots)
		s.Kill(victim)
		s.Eventually("the VM restarted", func() error { return booted(s, boots) })
		s.Counts()
		s.Heal(leader, lab.Storage)
		s.Start(victim)
		s.Healthy()
	}
}

func logDiskFull(s *stage.Stage) {
	s.Create()
	for _, n := range s.Lab.Nodes() {
		s.LittleRoom(n)
		s.Voting(n, "s1", "s2", "s3")
	}
	leader := func() string {
		q, err := s.QuorumOf("s1")
		s.Check(err)
		return q.Leader
	}
	full(s, s.Other(leader()))
	full(s, leader())
}

func sanRestarts(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		s.StopSAN()
		s.StartSAN()
		s.Counts()
	})
}

func sanAway(s *stage.Stage) {
	checkVMUnaffected(s, "s2", func() {
		s.StopSAN()
		s.Eventually("the volume is not online", func() error {
			st, err := s.StatusOf("s1")
			if err == nil && st.Well() == nil {
				err = fmt.Errorf("all is said to be well")
			}
			return err
		})
		s.StartSAN()
		s.Counts()
	})
}

// sanNetworkBlinks has outages that TCP rides out, and ones after which the initiator has given up its sessions.
func sanNetworkBlinks(s *stage.Stage) {
	pulse := s.Pulse()
	checkVMUnaffected(s, "s1", func() {
		for _, outage := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 5 * time.Second} {
			s.Counts()
			pulse.Longest()
			for _, n := range s.Lab.Nodes() {
				s.Cut(n, lab.Storage)
			}
			s.Pass(outage)
			for _, n := range s.Lab.Nodes() {
				s.Heal(n, lab.Storage)
			}
			s.Counts()
			s.Healthy()
			s.Tell("an outage of %v paused the VM's writes for %d ms", outage, pulse.Longest().Milliseconds())
		}
	})
}

// full fills the disk of a node.
func full(s *stage.Stage, node string) {
	s.FillDisk(node)
	other := s.Other(node)
	s.Eventually("the other nodes continue", func() error {
		_, errs, code := s.Ctl(other, "events", "add", "there is room")
		return status(errs, code)
	})
	s.Eventually(node+" names its log", func() error {
		_, errs, code := s.Ctl(node, "status")
		if code == 0 || !strings.Contains(errs, "raft.log: check its disk") {
			return fmt.Errorf("exit status %d: %s", code, errs)
		}
		return nil
	})
	s.FreeDisk(node)
	s.Eventually(node+" has a voice again", func() error {
		_, errs, code := s.Ctl(node, "events", "add", "there is room again")
		return status(errs, code)
	})
	s.Voting(node, "s1", "s2", "s3")
}

// status returns an error unless a command succeeded.
func status(errs string, code int) error {
	if code != 0 {
		return fmt.Errorf("exit status %d: %s", code, errs)
	}
	return nil
}

// makeCoordinator makes a node the volume's coordinator.
func makeCoordinator(s *stage.Stage, node string) {
	v := s.MustStatus(node).Volumes[0]
	if v.Coordinator != node {
		s.Must(node, "csv", "move", v.Name, "--to", node)
	}
	awaitCoordinator(s, node)
}

// awaitCoordinator waits until a node coordinates the volume.
func awaitCoordinator(s *stage.Stage, node string) {
	s.Eventually(node+" coordinates the volume", func() error {
		st, err := s.StatusOf(node)
		if err == nil && (st.Volumes[0].Coordinator != node || st.Volumes[0].State != "online") {
			err = fmt.Errorf("%+v", st.Volumes)
		}
		return err
	})
}

// checkWitnessHost returns an error unless a node hosts the witness.
func checkWitnessHost(s *stage.Stage, node string) error {
	st, err := s.StatusOf(node)
	if err == nil && st.Quorum.Witness.Host != node {
		err = fmt.Errorf("%q hosts the witness", st.Quorum.Witness.Host)
	}
	return err
}

// powerScenarios covers the loss of more than one node.
func powerScenarios() []scenario {
	both := func(s *stage.Stage, first ...string) {
		boots := len(s.Console().Boots)
		for _, n := range s.Lab.Nodes() {
			s.Kill(n)
		}
		for _, n := range first {
			s.Start(n)
		}
		s.Eventually("the VM restarted", func() error { return booted(s, boots) })
		s.Counts()
		for _, n := range s.Lab.Nodes() {
			if n != first[0] && len(first) == 1 {
				s.Start(n)
			}
		}
	}
	return []scenario{
		{
			name: "all-off-then-on", story: "both nodes lose power and get it back", nodes: 2,
			play: func(s *stage.Stage) { both(s, "s1", "s2") },
		},
		{
			name: "all-off-then-s1", story: "both nodes lose power; s1 comes back alone, through the witness", nodes: 2,
			play: func(s *stage.Stage) { both(s, "s1") },
		},
		{
			name: "all-off-then-s2", story: "both nodes lose power; s2 comes back alone, through the witness", nodes: 2,
			play: func(s *stage.Stage) { both(s, "s2") },
		},
		{
			name: "all-hang", story: "both nodes hang past their leases and resume: the VM continues", nodes: 2,
			play: func(s *stage.Stage) {
				checkVMUnaffected(s, "s1", func() {
					s.Hang("s1")
					s.Hang("s2")
					s.Pass(5 * time.Second)
					s.Wake("s2")
					s.Wake("s1")
				})
			},
		},
		{
			name: "three-one-dies", story: "of three nodes, the VM's node dies; the other two continue without a witness", nodes: 3,
			play: func(s *stage.Stage) {
				owner, _, before := s.MustStatus("s1").Owner()
				other := s.Other(owner)
				s.Kill(owner)
				s.Eventually("the VM runs elsewhere", func() error {
					st, err := s.StatusOf(other)
					if err != nil {
						return err
					}
					if now, state, epoch := st.Owner(); now == owner || state != "online" || epoch <= before {
						return fmt.Errorf("the VM is %s on %s, epoch %d", state, now, epoch)
					}
					return nil
				})
				s.Counts()
				s.Start(owner)
			},
		},
	}
}

// isolationScenarios covers the operations that an isolated node allows and refuses.
func isolationScenarios() []scenario {
	return []scenario{
		{
			name: "partition-in-time", story: "with s2 off something is changed on s1; s1 loses power and s2 starts alone: " +
				"it has the change, through the witness",
			nodes: 2, quick: true, fresh: true,
			play: func(s *stage.Stage) {
				s.Create()
				s.Kill("s2")
				s.Eventually("s1 alone enables shared volumes", func() error {
					if _, errs, code := s.Ctl("s1", "csv", "enable"); code != 0 {
						return fmt.Errorf("%s", errs)
					}
					return nil
				})
				s.Kill("s1")
				s.Start("s2")
				s.Eventually("s2 alone has quorum", func() error {
					st, err := s.StatusOf("s2")
					if err == nil && st.Stale {
						err = fmt.Errorf("%d of %d votes", st.Quorum.Have, st.Quorum.Total)
					}
					return err
				})
				if out := s.Must("s2", "events"); !strings.Contains(out, "shared volumes are enabled") {
					s.Fatalf("s2 came back without the change:\n%s", out)
				}
			},
		},
		{
			name: "no-quorum", story: "s1 is isolated, without the SAN: commands that change state explain why they fail; status still responds",
			nodes: 2, fresh: true,
			play: func(s *stage.Stage) {
				s.Create()
				s.Kill("s2")
				s.Cut("s1", lab.Storage)
				s.Eventually("s1 reports that it has no quorum", func() error {
					st, err := s.StatusOf("s1")
					if err == nil && !st.Stale {
						err = fmt.Errorf("s1 claims to have quorum")
					}
					return err
				})
				_, errs, code := s.Ctl("s1", "csv", "enable")
				if code != 5 || !strings.Contains(errs, "no quorum: 1 vote, 2 of 3 needed") {
					s.Fatalf("csv enable without quorum: status %d, stderr %q, want 5 and the vote count", code, errs)
				}
			},
		},
	}
}
