package scenarios

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"time"

	"quorate/test/stage"
)

// balanceScenarios covers load balancing and rolling updates under running VMs.
func balanceScenarios() []scenario {
	return []scenario{
		{
			name: "balance", story: "s1 is overloaded: the plan is shown but not executed; then load balancing is enabled, " +
				"and the VM is migrated away automatically, once", nodes: 2,
			play: balanced,
		},
		{
			name: "update", story: "a command runs on three nodes in turn while the VM writes; clusterd on the first node is killed meanwhile",
			nodes: 3,
			play: func(s *stage.Stage) {
				s.Home("s1")
				s.Must("s1", "update", "run", "--no-wait", "--node", "s2,s3,s1", "--patience", "3m",
					"sleep 5; echo updated >>/var/lib/quorate/mark; hostname")
				s.Eventually("the command runs on s2", func() error { return atStep(s, "s1", "s2", "command") })
				s.Signal("s2", "clusterd", syscall.SIGKILL)
				s.StartDaemon("s2", "clusterd")
				awaitUpdateResult(s, "s1", "done")
				for _, n := range s.Lab.Nodes() {
					if got, _ := s.Sh(n, "cat /var/lib/quorate/mark"); got != "updated" {
						s.Fatalf("the update command wrote %q on %s, want \"updated\"", got, n)
					}
				}
				s.Tell("%s", s.Must("s1", "update", "show"))
				backHome(s, "s2", "s1")
				s.Counts()
			},
		},
		{
			name: "update-stops", story: "the command fails on the second node, so the third is not touched; then the fault is repaired, " +
				"and the update resumes there", nodes: 3,
			play: func(s *stage.Stage) {
				s.Home("s2")
				command := "echo no room; test -e /var/lib/quorate/room || test $(hostname) != s2; s=$?; echo tried >>/var/lib/quorate/tried; exit $s"
				out, errs, code := s.Ctl("s1", "update", "run", "--node", "s1,s2,s3", "--patience", "3m", command)
				s.Tell("%s%s", out, errs)
				if code != 1 || !strings.Contains(errs, "exit status 1: no room") {
					s.Fatalf("update with a failing command: status %d, stderr %q, want 1 and the command's output", code, errs)
				}
				if state, _ := drainOf(s, "s1", "s2"); state != "drained" {
					s.Fatalf("state of s2 after its command failed = %s, want drained", state)
				}
				if _, code := s.Sh("s3", "test -e /var/lib/quorate/tried"); code == 0 {
					s.Fatalf("the command ran on s3 after it failed on s2")
				}
				s.Counts()
				s.Sh("s2", "touch /var/lib/quorate/room")
				s.Tell("%s", s.Must("s1", "update", "run", "--resume"))
				if got, _ := s.Sh("s2", "cat /var/lib/quorate/tried"); got != "tried\ntried" {
					s.Fatalf("runs of the command on s2 = %q, want two", got)
				}
				backHome(s, "s1", "s2")
				s.Counts()
			},
		},
	}
}

func balanced(s *stage.Stage) {
	s.Home("s1")
	defer s.Busy("s1", 95)()
	defer s.Busy("s2", 5)()
	plan := func() (moves []struct{ VM, From, To, Why string }) {
		var p struct {
			Moves []struct{ VM, From, To, Why string }
		}
		s.Check(json.Unmarshal([]byte(s.Must("s2", "balance", "run", "-o", "json")), &p))
		return p.Moves
	}
	end := time.Now().Add(4 * time.Minute) // lets the earlier load average out
	for len(plan()) == 0 {
		if time.Now().After(end) {
			s.Fatalf("the plan has no worthwhile migration:\n%s", s.Must("s2", "balance", "show"))
		}
		time.Sleep(time.Second)
	}
	s.Tell("%s%s", s.Must("s2", "balance", "show"), s.Must("s2", "balance", "run"))
	if owner, _, _ := s.MustStatus("s2").Owner(); owner != "s1" {
		s.Fatalf("showing the plan migrated the VM to %s", owner)
	}
	_, _, before := s.MustStatus("s2").Owner()
	s.Must("s2", "balance", "set", "--level", "high", "--after", "10s")
	defer s.Must("s2", "balance", "set", "--level", "off", "--after", "0s")
	s.MovedTo("s2", before)
	s.Counts()
	if moves := plan(); len(moves) != 0 {
		s.Fatalf("the VM would be migrated again immediately: %v", moves)
	}
	s.Tell("%s", s.Must("s2", "events"))
}

// atStep returns an error unless an update has reached the given step on a node.
func atStep(s *stage.Stage, at, node, step string) error {
	var u struct {
		State, Why, Waits string
		Nodes             []struct{ Node, Step string }
	}
	out, errs, code := s.Ctl(at, "update", "show", "-o", "json")
	if code != 0 {
		return fmt.Errorf("exit status %d: %s", code, errs)
	}
	s.Check(json.Unmarshal([]byte(out), &u))
	for _, n := range u.Nodes {
		if n.Node == node && n.Step == step {
			return nil
		}
	}
	return fmt.Errorf("the update %s%s, %s: %v", u.State, u.Why, u.Waits, u.Nodes)
}

// awaitUpdateResult waits until an update has ended with the given result.
func awaitUpdateResult(s *stage.Stage, at, want string) {
	for end := time.Now().Add(8 * time.Minute); ; time.Sleep(time.Second) {
		var u struct{ State, Why string }
		out, errs, code := s.Ctl(at, "update", "show", "-o", "json")
		if code == 0 {
			s.Check(json.Unmarshal([]byte(out), &u))
		}
		switch {
		case u.State == want:
			return
		case code == 0 && u.State != "goes on", time.Now().After(end):
			s.Fatalf("the update is %s, %s%s, and not %s", u.State, u.Why, errs, want)
		}
	}
}
