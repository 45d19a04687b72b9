package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"quorate/test/stage"
)

// stopDaemons sends SIGTERM to each daemon in turn, and waits for its end.
func stopDaemons(s *stage.Stage, node string, daemons ...string) {
	for _, d := range daemons {
		s.Tell("%s: %s is stopped", node, d)
		s.Check(s.Lab.StopDaemon(context.Background(), node, d))
	}
}

// awaitNodeState waits until the other node reports a state of a node.
func awaitNodeState(s *stage.Stage, node, want string) {
	s.Eventually(node+" is "+want, func() error {
		if state, _ := drainOf(s, s.Other(node), node); state != want {
			return fmt.Errorf("the state is %s", state)
		}
		return nil
	})
}

func plannedActions(s *stage.Stage) {
	s.Create()
	s.Furnish()
	s.Healthy()
	s.Must("s1", "csv", "move", volume, "--to", s.Other(showVolume(s, "s1").Coordinator))
	s.Replace("s2")
	s.Healthy()

	stopDaemons(s, "s1", "clusterd")
	awaitNodeState(s, "s1", "unmonitored")
	s.StartDaemon("s1", "clusterd")
	s.Healthy()

	for _, daemons := range [][]string{{"clusterd", "noded"}, {"noded"}} {
		s.Must("s1", "node", "drain", "--local", "--for", "shutdown", "--force", "save", "--timeout", "3m")
		stopDaemons(s, "s1", daemons...)
		awaitNodeState(s, "s1", "down")
		for _, d := range daemons {
			s.StartDaemon("s1", d)
		}
		backHome(s, "s2", "s1")
		s.Healthy()
	}

	for line := range strings.Lines(s.Must("s2", "events", "-o", "json", "--after", "0")) {
		var e struct{ Level string }
		s.Check(json.Unmarshal([]byte(line), &e))
		if e.Level != "info" {
			s.Fatalf("a planned action raised an alarm: %s", line)
		}
	}
	if out := s.Must("s2", "failover", "list"); strings.Contains(out, "s1") {
		s.Fatalf("a planned stop is listed as a failover: %s", out)
	}
	s.Verify()
}

// awaitStatusText waits until the output of status on each of the nodes contains a text, or no longer does.
func awaitStatusText(s *stage.Stage, text string, want bool, nodes ...string) {
	for _, node := range nodes {
		s.Eventually(fmt.Sprintf("status on %s has %q: %v", node, text, want), func() error {
			if out, errs, _ := s.Ctl(node, "status"); strings.Contains(out+errs, text) != want {
				return fmt.Errorf("it is: %s%s", out, errs)
			}
			return nil
		})
	}
}

func systemDisk(s *stage.Stage) {
	sh := func(line string) {
		if out, code := s.Sh("s1", line); code != 0 {
			s.Fatalf("%s: exit status %d: %s", line, code, out)
		}
	}
	stopDaemons(s, "s1", "clusterd", "noded") // in a cluster, this loss and the two below would put s1 in quarantine
	sh("mkdir /run/was && cp -a /var/lib/quorate/. /run/was/ && mount -t tmpfs -o size=96m,mode=700 tmpfs /var/lib/quorate && " +
		"cp -a --sparse=never /run/was/. /var/lib/quorate/ && rm -r /run/was")
	s.StartDaemon("s1", "noded")
	s.StartDaemon("s1", "clusterd")
	s.Answers("s1")
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	s.Must("s1", "vm", "create", stage.Machine, "--disk-size", "16MiB", "--memory", "64MiB") // no guest has to boot
	s.Must("s1", "vm", "add", stage.Machine)
	s.Must("s1", "vm", "start", stage.Machine)

	s.FillDisk("s1")
	awaitStatusText(s, "/var/lib/quorate is full", true, "s1", "s2")
	_, _, epoch := s.MustStatus("s2").Owner()
	stopDaemons(s, "s1", "clusterd", "noded")
	s.MovedTo("s2", epoch)
	s.StartDaemon("s1", "noded")
	s.StartDaemon("s1", "clusterd")
	s.Eventually("the VM fails back to s1 although its disk is full", func() error {
		_, errs, code := s.Ctl("s2", "live-migrate", stage.Machine, "--to", "s1")
		return status(errs, code)
	})
	s.FreeDisk("s1")
	awaitStatusText(s, "is full", false, "s1", "s2")

	stopDaemons(s, "s1", "clusterd") // a file system with a file open for writing cannot be remounted
	sh("mount -o remount,ro /var/lib/quorate")
	s.StartDaemon("s1", "clusterd")
	awaitStatusText(s, "read-only", true, "s1", "s2")
	s.Replace("s1")
	s.Eventually("the volume is readable on s1", func() error {
		return status(s.Sh("s1", "ls /ClusterStorage/"+volume+"/"+stage.Machine))
	})
	owner, _, epoch := s.MustStatus("s2").Owner()
	if owner != "s1" || s.Processes("s1") != 1 {
		s.Fatalf("the VM did not survive the reload of noded: its owner is %s", owner)
	}
	stopDaemons(s, "s1", "noded")
	s.StartDaemon("s1", "noded")
	s.MovedTo("s2", epoch)
	awaitStatusText(s, "read-only", true, "s1", "s2")
	sh("mount -o remount,rw /var/lib/quorate")
	awaitNodeState(s, "s1", "up")
	awaitStatusText(s, "read-only", false, "s1", "s2")
}
