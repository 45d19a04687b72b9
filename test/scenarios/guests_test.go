package scenarios

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"quorate/test/stage"
)

// agentOf returns the status of the VM's guest agent, as the cluster sees it.
func agentOf(s *stage.Stage, at string) string {
	var m struct {
		Group struct {
			Watch struct {
				Items []struct{ What, State string }
			}
		}
	}
	s.Check(json.Unmarshal([]byte(s.Must(at, "vm", "show", stage.Machine, "-o", "json")), &m))
	for _, i := range m.Group.Watch.Items {
		if i.What == "guest agent" {
			return i.State
		}
	}
	return "not watched"
}

func untilAgent(s *stage.Stage, at, state string) {
	s.Eventually("the guest agent is "+state, func() error {
		if is := agentOf(s, at); is != state {
			return fmt.Errorf("it is %s", is)
		}
		return nil
	})
}

// countResets counts how often the VM was reset or moved because it was unhealthy.
func countResets(s *stage.Stage) int {
	return len(eventsOf(s, "guest-reset")) + len(eventsOf(s, "guest-moved")) + len(eventsOf(s, "guest-restarted"))
}

// watch enables health monitoring of the VM, with the given action after ten seconds and no limit on repeats.
func watch(s *stage.Stage, what, action string) {
	s.Must("s1", "group", "set", stage.Machine, "--watch", what, "--watch-action", action,
		"--watch-after", "10s", "--watch-limit", "20", "--failovers", "20")
}

// awaitRestart waits until the unhealthy VM was killed and runs again on this node, as exactly one new process.
func awaitRestart(s *stage.Stage, on string, before, boots int, pid string) {
	s.Eventually("the VM was killed", func() error {
		if countResets(s) == before {
			return fmt.Errorf("the unhealthy VM was not handled: %s", s.Must("s1", "group", "show", stage.Machine))
		}
		return nil
	})
	s.Healthy() // also checks that only one instance runs
	if owner, _, _ := s.MustStatus("s1").Owner(); owner != on || pidOf(s, on) == pid || countResets(s) != before+1 ||
		len(s.Console().Boots) != boots+1 {
		s.Fatalf("the VM was not killed exactly once to restart on %s: %s", on, s.Must("s1", "events"))
	}
}

// qemuHangs covers an unresponsive QEMU process.
func qemuHangs(s *stage.Stage) {
	s.Home("s1")
	watch(s, "qemu", "reset")
	before := countResets(s)
	boots := len(s.Console().Boots)
	pid := pidOf(s, "s1")

	s.FreezeOne("s1", qemu)
	s.Pass(5 * time.Second)
	s.ThawOne("s1", qemu)
	s.Counts()
	s.StopSAN()
	s.Pass(15 * time.Second)
	s.StartSAN()
	s.Counts()
	if countResets(s) != before || pidOf(s, "s1") != pid {
		s.Fatalf("a VM that hung briefly, or waited for its disk, was killed: %s", s.Must("s1", "events"))
	}
	s.Tell("QEMU hung briefly and then waited for its disk, and was left alone")

	s.FreezeOne("s1", qemu)
	awaitRestart(s, "s1", before, boots, pid)
	s.Tell("QEMU hung, was killed, and restarted on the same node")

	watch(s, "qemu", "move")
	s.FreezeOne("s1", qemu)
	awaitRestart(s, "s2", before+1, boots+1, pid)
	s.Must("s1", "group", "set", stage.Machine, "--watch", "none")
}

// qemu matches the command line of the VM's process.
const qemu = "qemu-system.*guest=" + stage.Machine

// movesOn checks that a VM with a hung guest is moved.
func movesOn(s *stage.Stage) {
	s.Home("s1")
	watch(s, "agent", "move")
	untilAgent(s, "s1", "well")
	boots := len(s.Console().Boots)
	before := epochOf(s)
	restarts := len(eventsOf(s, "guest-restarted"))
	s.Must("s1", "group", "set", stage.Machine, "--watch-service", "/bin/busybox killall -STOP agent")
	s.Eventually("the VM migrates", func() error {
		if len(eventsOf(s, "guest-moved")) == 0 {
			return fmt.Errorf("its agent is %s", agentOf(s, "s1"))
		}
		return nil
	})
	s.Must("s1", "group", "set", stage.Machine, "--watch-service", "none") // otherwise the VM would be stopped again
	s.MovedTo("s2", before)
	if n := len(s.Console().Boots); n != boots {
		s.Fatalf("the VM restarted %d times, want a live migration without a restart", n-boots)
	}
	s.Tell("the VM was live-migrated, which did not revive its agent")
	s.Eventually("the VM is killed, to start on another node", func() error {
		if len(eventsOf(s, "guest-restarted")) == restarts {
			return fmt.Errorf("it is left as it is: %s", s.Must("s1", "group", "show", stage.Machine))
		}
		return nil
	})
	s.MovedTo("s1", before+1)
	untilAgent(s, "s1", "well")
	s.Healthy()
	if n := len(s.Console().Boots); n != boots+1 {
		s.Fatalf("the VM booted %d times, want one restart", n-boots)
	}
	s.Must("s1", "group", "set", stage.Machine, "--watch", "none")
}

func epochOf(s *stage.Stage) uint64 {
	_, _, epoch := s.MustStatus("s1").Owner()
	return epoch
}

// guestScenarios covers health monitoring through the guest agent.
func guestScenarios() []scenario {
	return []scenario{{
		name: "qemu-hangs", story: "the VM's QEMU hangs briefly, and waits for its disk, which is tolerated; then it hangs permanently, " +
			"is killed, and restarts on either node", nodes: 2,
		play: qemuHangs,
	}, {
		name:  "guest-moves",
		story: "the VM's guest agent stalls, so the VM is live-migrated; that does not help, so it is restarted on another node", nodes: 2,
		play: movesOn,
	}, {
		name: "guest-silent", story: "a VM with a monitored guest agent migrates, and stays saved for longer than the agent timeout, " +
			"which is tolerated; then the agent stalls, and the VM is reset and runs again", nodes: 2,
		play: func(s *stage.Stage) {
			const after = 10 * time.Second
			s.Home("s1")
			s.Must("s2", "group", "set", stage.Machine, "--watch", "agent,disk", "--watch-action", "reset", "--watch-after", after.String())
			untilAgent(s, "s1", "well")
			s.Eventually("vm list has what the guest agent reports", func() error {
				if out := s.Must("s2", "vm", "list"); !strings.Contains(out, "192.0.2.7") || !strings.Contains(out, "counter [2J") {
					return fmt.Errorf("it is %q", out)
				}
				return nil
			})
			before, boots := countResets(s), len(s.Console().Boots)
			s.Home("s2")
			untilAgent(s, "s1", "well")
			s.Must("s1", "vm", "save", stage.Machine)
			saved := time.Now()
			s.Eventually("the VM has been saved for longer than the agent timeout", func() error {
				if left := after + after/2 - time.Since(saved); left > 0 {
					return fmt.Errorf("that is so in %v", left)
				}
				return nil
			})
			s.Must("s1", "vm", "start", stage.Machine)
			s.Counts()
			untilAgent(s, "s1", "well")
			if countResets(s) != before || len(s.Console().Boots) != boots {
				s.Fatalf("a guest was considered dead after a migration or a save: %s", s.Must("s1", "events"))
			}
			s.Tell("the VM was migrated and saved, and the guest still runs")

			_, _, epoch := s.MustStatus("s1").Owner()
			pid := pidOf(s, "s2")
			s.Must("s1", "group", "set", stage.Machine, "--watch-service", "/bin/busybox killall -STOP agent")
			s.Eventually("the VM is reset", func() error {
				if countResets(s) == before {
					return fmt.Errorf("its agent is %s", agentOf(s, "s1"))
				}
				return nil
			})
			s.Must("s1", "group", "set", stage.Machine, "--watch-service", "none")
			untilAgent(s, "s1", "well")
			s.AfterBoot("the guest boots", func() error {
				if n := len(s.Console().Boots); n != boots+1 {
					return fmt.Errorf("the VM has booted %d times, and %d times before", n, boots)
				}
				return nil
			})
			s.Counts()
			if _, _, now := s.MustStatus("s1").Owner(); now != epoch || pidOf(s, "s2") != pid || countResets(s) != before+1 {
				s.Fatalf("the VM was not reset exactly once on its node: %s", s.Must("s1", "events"))
			}
			s.Tell("%s", s.Must("s1", "group", "show", stage.Machine))
			s.Must("s1", "group", "set", stage.Machine, "--watch", "none")
		},
	}}
}
