package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"quorate/test/lab"
	"quorate/test/stage"
)

// fault is a failure of a node, with its repair.
type fault struct {
	name  string
	story string
	do    func(s *stage.Stage, node string)
	undo  func(s *stage.Stage, node string)
	// fatal means that a VM on that node must fail over.
	fatal bool
}

// quickFaults are the faults that `make test` plays. Each failover leaves the VM where the next fault needs it.
var quickFaults = []string{"power-cut-s1", "hang-s2", "cut-storage-s1"}

func cut(fatal bool, networks ...string) fault {
	return fault{
		name: "cut-" + strings.Join(networks, "-"), story: "its cables are pulled: " + strings.Join(networks, ", "), fatal: fatal,
		do:   func(s *stage.Stage, node string) { s.Cut(node, networks...) },
		undo: func(s *stage.Stage, node string) { s.Heal(node, networks...) },
	}
}

// faultScenarios runs each fault on each of two nodes while the VM runs there.
func faultScenarios() []scenario {
	var out []scenario
	for _, f := range []fault{
		{"power-cut", "its power is cut", (*stage.Stage).Kill, (*stage.Stage).Start, true},
		{"hang", "all of its processes are frozen", (*stage.Stage).Hang, (*stage.Stage).Wake, true},
		cut(false, lab.Clients),
		cut(false, lab.Migration),
		cut(false, lab.Storage),
		cut(true, "all"),
	} {
		for _, node := range []string{"s1", "s2"} {
			name := f.name + "-" + node
			out = append(out, scenario{
				name: name, story: fmt.Sprintf("the machine runs on %s; %s", node, f.story), nodes: 2, quick: slices.Contains(quickFaults, name),
				play: func(s *stage.Stage) { f.play(s, node) },
			})
		}
	}
	return out
}

func (f fault) play(s *stage.Stage, node string) {
	other := s.Other(node)
	s.Home(node)
	_, _, before := s.MustStatus(other).Owner()
	f.do(s, node)
	if f.fatal {
		s.MovedTo(other, before)
	}
	s.Counts()
	f.undo(s, node)
	s.Healthy()
	if owner, _, epoch := s.MustStatus(other).Owner(); !f.fatal && (owner != node || epoch != before) {
		s.Fatalf("the VM moved needlessly to %s, epoch %d", owner, epoch)
	}
}

// partitionScenarios partitions two nodes while both reach the SAN. One side keeps quorum.
func partitionScenarios() []scenario {
	var out []scenario
	for _, node := range []string{"s1", "s2"} {
		out = append(out, scenario{
			name: "split-" + node, story: "the nodes are partitioned, and both reach the SAN; the VM runs on " + node, nodes: 2,
			quick: node == "s2", play: func(s *stage.Stage) { split(s, node) },
		})
	}
	return append(out, scenario{
		name: "flapping-cable", story: "the client network link of s1 flaps; nothing moves", nodes: 2,
		play: func(s *stage.Stage) {
			owner, _, before := s.MustStatus("s1").Owner()
			for range 6 {
				s.Cut("s1", lab.Clients)
				s.Counts()
				s.Heal("s1", lab.Clients)
				s.Counts()
			}
			s.Healthy()
			if now, _, epoch := s.MustStatus("s2").Owner(); now != owner || epoch != before {
				s.Fatalf("the VM is on %s at epoch %d, want %s and %d unchanged", now, epoch, owner, before)
			}
		},
	})
}

// split checks that the VM keeps running on either side, and that it leaves the side without quorum when that is fenced.
func split(s *stage.Stage, node string) {
	s.Home(node)
	p := s.OnlyProcess(stage.Machine)
	_, _, before := s.MustStatus(node).Owner()
	s.Cut(node, lab.Clients, lab.Migration)
	winner := awaitOneSide(s)
	s.Counts()
	s.Survives(p)
	if winner != node {
		s.FenceNow(winner, node)
		s.MovedTo(winner, before)
		nothingOn(s, node)
		s.Counts()
	}
	s.Heal(node, lab.Clients, lab.Migration)
}

// awaitOneSide waits until exactly one node has quorum, and returns it.
func awaitOneSide(s *stage.Stage) string {
	var sides []string
	s.Eventually("one side has quorum", func() error {
		sides = nil
		for _, n := range s.Lab.Nodes() {
			st, err := s.StatusOf(n)
			if err != nil {
				return err
			}
			if !st.Stale {
				sides = append(sides, n)
			}
		}
		if len(sides) != 1 {
			return fmt.Errorf("%v have quorum", sides)
		}
		return nil
	})
	return sides[0]
}
