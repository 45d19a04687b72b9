package scenarios

import (
	"fmt"
	"strings"
	"sync"
	"syscall"

	"quorate/test/lab"
	"quorate/test/stage"
)

// duringMigration requests a migration from s1 to s2 at a node, runs an action meanwhile, and waits until the
// migration ends with any result.
func duringMigration(s *stage.Stage, at string, do func()) {
	s.Home("s1")
	var wg sync.WaitGroup
	began := make(chan struct{})
	wg.Go(func() {
		close(began)
		out, errs, code := s.Ctl(at, "live-migrate", stage.Machine, "--to", "s2")
		s.Tell("the migration ended with exit status %d: %s%s", code, outputTail(out), outputTail(errs))
	})
	<-began
	s.Eventually("the migration is in progress", func() error {
		if n := s.Processes("s2"); n == 0 {
			return fmt.Errorf("no process waits on s2")
		}
		return nil
	})
	do()
	wg.Wait()
}

// outputTail returns the end of a command's output.
func outputTail(out string) string {
	const most = 200
	if len(out) > most {
		return out[len(out)-most:]
	}
	return out
}

// alone covers migrations during which one process dies or hangs, or a conflicting command arrives. The VM
// must never be affected.
func alone() []scenario {
	var out []scenario
	for _, f := range []struct {
		name, story string
		asked       string // the node that receives the migration request
		do, after   func(s *stage.Stage)
		event       string // the expected event
	}{
		{
			name: "move-source-clusterd-hangs", story: "clusterd on the source hangs during a migration until the target times out; then it resumes",
			asked: "s2", do: func(s *stage.Stage) {
				s.Freeze("s1", "clusterd")
				nothingOn(s, "s2")
			}, after: func(s *stage.Stage) { s.Thaw("s1", "clusterd") }, event: "migration-ended",
		},
		{
			name:  "move-source-clusterd-dies",
			story: "clusterd on the source is killed during a migration, restarts, and begins the migration again",
			asked: "s2", do: func(s *stage.Stage) {
				s.Signal("s1", "clusterd", syscall.SIGKILL)
				nothingOn(s, "s2")
			}, after: func(s *stage.Stage) { s.StartDaemon("s1", "clusterd"); nothingOn(s, "s1") }, event: "migration-switched",
		},
		{
			name: "move-target-clusterd-hangs", story: "clusterd on the target hangs during a migration until the source times out; then it resumes",
			asked: "s1", do: func(s *stage.Stage) {
				s.Freeze("s2", "clusterd")
			}, after: func(s *stage.Stage) { s.Thaw("s2", "clusterd"); nothingOn(s, "s2") }, event: "migration-ended",
		},
		{
			name: "move-target-clusterd-dies", story: "clusterd on the target is killed during a migration, and restarts",
			asked: "s1", do: func(s *stage.Stage) {
				s.Signal("s2", "clusterd", syscall.SIGKILL)
			}, after: func(s *stage.Stage) { s.StartDaemon("s2", "clusterd"); nothingOn(s, "s2") }, event: "migration-ended",
		},
		{
			name: "move-stopped", story: "a request to stop the VM during a migration is refused; the migration continues",
			asked: "s1", do: func(s *stage.Stage) {
				if _, errs, code := s.Ctl("s2", "vm", "stop", stage.Machine); code != 4 || !strings.Contains(errs, "to s2 is in progress (task ") {
					s.Fatalf("vm stop during a migration: status %d, stderr %q, want 4 and the migration's task", code, errs)
				}
			}, after: func(s *stage.Stage) { nothingOn(s, "s1") }, event: "migration-switched",
		},
	} {
		out = append(out, scenario{name: f.name, story: f.story, nodes: 2, play: func(s *stage.Stage) {
			s.Home("s1")
			boots, told := len(s.Console().Boots), len(eventsOf(s, f.event))
			s.Must("s1", "migration", "set", "--bandwidth", "8MiB")
			duringMigration(s, f.asked, func() { f.do(s) })
			f.after(s)
			s.Counts()
			s.Eventually("the expected event is recorded", func() error {
				if all := eventsOf(s, f.event); len(all) <= told {
					return fmt.Errorf("%s: %q", f.event, all)
				}
				return nil
			})
			s.Tell("%s", eventsOf(s, f.event)[told])
			if n := len(s.Console().Boots); n != boots {
				s.Fatalf("the VM restarted %d times, want 0", n-boots)
			}
			s.Must("s1", "migration", "set", "--bandwidth", "0")
		}})
	}
	return out
}

// nothingOn waits until a node has no process of the VM.
func nothingOn(s *stage.Stage, node string) {
	s.Eventually("nothing of the VM is left on "+node, func() error {
		if n := s.Processes(node); n > 0 {
			return fmt.Errorf("%d processes", n)
		}
		return nil
	})
}

// eventsOf returns the texts of all events of a kind, in order, or none while s2 does not respond.
func eventsOf(s *stage.Stage, kind string) []string { return s.Events("s2", kind) }

// migrationScenarios covers faults during a migration. The VM must always keep running on exactly one node.
func migrationScenarios() []scenario {
	return append(alone(), []scenario{
		{
			name:  "move-cancelled",
			story: "a migration in progress is cancelled: the VM keeps running unaffected, and migrates at the next request", nodes: 2,
			play: func(s *stage.Stage) {
				s.Home("s1")
				s.Must("s1", "migration", "set", "--bandwidth", "8MiB")
				defer s.Must("s1", "migration", "set", "--bandwidth", "0")
				duringMigration(s, "s1", func() { s.Must("s2", "migration", "cancel", stage.Machine) })
				nothingOn(s, "s2")
				if owner, state, _ := s.MustStatus("s1").Owner(); owner != "s1" || state != "online" {
					s.Fatalf("after the canceled migration the VM is %s on %s, want online on s1", state, owner)
				}
				s.Counts()
				s.Must("s1", "live-migrate", stage.Machine, "--to", "s2", "--bandwidth", "0", "--streams", "2", "--compress", "on")
				s.Counts()
			},
		},
		{
			name: "node-emptied", story: "twenty VMs migrate, two at a time, off the node that coordinates their volume", nodes: 2, fresh: true,
			crowded: true, play: migrateTwentyVMs,
		},
		{
			name: "move-target-dies", story: "the target loses power during a migration; the VM stays on the source", nodes: 2,
			play: func(s *stage.Stage) {
				duringMigration(s, "s1", func() { s.Kill("s2") })
				s.Counts()
				s.Start("s2")
			},
		},
		{
			name: "move-source-dies", story: "the source loses power during a migration; the VM continues or restarts on the target", nodes: 2,
			play: func(s *stage.Stage) {
				_, _, before := s.MustStatus("s1").Owner()
				duringMigration(s, "s2", func() { s.Kill("s1") })
				s.MovedTo("s2", before)
				s.Counts()
				s.Start("s1")
			},
		},
		{
			name: "move-network-cut", story: "the migration network is cut during a migration", nodes: 2,
			play: func(s *stage.Stage) {
				duringMigration(s, "s2", func() { s.Cut("s1", lab.Migration) })
				s.Counts()
				s.Heal("s1", lab.Migration)
			},
		},
		{
			name: "there-and-back", story: "the VM migrates back and forth five times", nodes: 2,
			play: func(s *stage.Stage) {
				boots := len(s.Console().Boots)
				for range 5 {
					s.Home("s2")
					s.Home("s1")
				}
				if n := len(s.Console().Boots); n != boots {
					s.Fatalf("the VM restarted %d times during the migrations", n-boots)
				}
			},
		},
	}...)
}
