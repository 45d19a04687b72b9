package scenarios

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"quorate/test/stage"
)

// Serial numbers of the SAN's LUNs: the witness that create chooses, and another
// that can be one.
const (
	firstWitness  = "LABQ0001"
	secondWitness = "LABS0004"
)

// witnessScenarios covers a witness that is lost, is replaced, belongs to another cluster, or is the only voter.
func witnessScenarios() []scenario {
	return []scenario{
		{
			name: "modes", story: "the quorum mode is changed between every pair of modes while the VM writes", nodes: 2,
			play: modes,
		},
		{
			name: "disk-only-host-dies", story: "only the witness votes, and its host dies: the other node takes over the witness and has quorum",
			nodes: 2, fresh: true,
			play: diskOnlyHostDies,
		},
		{
			name:  "disk-only-host-stops",
			story: "only the witness votes, and clusterd on its host is stopped; the VM on the other node is unaffected", nodes: 2,
			play: diskOnlyHostStops,
		},
		{
			name:  "witness-replaced",
			story: "another LUN becomes the witness while the VM writes; then a node dies, and the new witness arbitrates", nodes: 2,
			play: witnessReplaced,
		},
		{
			name: "witness-lost", story: "the witness's LUN is lost permanently: the cluster continues, and another LUN replaces it", nodes: 2,
			play: witnessLost,
		},
		{
			name: "witness-foreign", story: "a LUN that holds something is no witness, unless that is forced; one with a volume never is", nodes: 2,
			play: witnessForeign,
		},
	}
}

func modes(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		const disk, node, both = "disk-only", "node-majority", "node-and-disk-majority"
		for _, mode := range []string{disk, node, disk, both, node, both} {
			s.Must("s1", "quorum", "set", mode)
			s.Tell("quorum is %s", mode)
			s.Counts()
			switch mode {
			case disk:
				s.Voting("s2", "the witness")
			case both:
				s.Voting("s2", "s1", "s2", "the witness")
			case node:
				if q, err := s.QuorumOf("s2"); err != nil || !slices.Equal(q.Voters(), []string{q.Leader}) {
					s.Fatalf("voters = %v, %v, want only the leader", q.Voters(), err)
				}
			}
		}
	})
}

func diskOnlyHostDies(s *stage.Stage) {
	s.Create("--quorum", "disk-only")
	s.Voting("s1", "the witness")
	q, err := s.QuorumOf("s1")
	s.Check(err)
	host := q.Witness.Host
	s.Kill(host)
	other := s.Other(host)
	s.Eventually(other+" has quorum", func() error {
		if _, errs, code := s.Ctl(other, "csv", "enable"); code != 0 {
			return fmt.Errorf("%s", errs)
		}
		return nil
	})
	s.Start(host)
	s.Eventually(host+" is up", func() error {
		st, err := s.StatusOf(host)
		if err == nil && slices.ContainsFunc(st.Nodes, func(n struct{ Name, State string }) bool { return n.State != "up" }) {
			err = fmt.Errorf("%v", st.Nodes)
		}
		return err
	})
}

// diskOnlyHostStops stops a leader that has no voter to hand over to.
func diskOnlyHostStops(s *stage.Stage) {
	s.Must("s1", "quorum", "set", "disk-only")
	s.Voting("s1", "the witness")
	q, err := s.QuorumOf("s1")
	s.Check(err)
	host := q.Witness.Host
	other := s.Other(host)
	checkVMUnaffected(s, other, func() {
		s.Signal(host, "clusterd", syscall.SIGTERM)
		s.AwaitLeader(other)
		s.Counts()
		s.StartDaemon(host, "clusterd")
		s.Must(other, "quorum", "set", "node-and-disk-majority")
		s.Voting(other, "s1", "s2", "the witness")
	})
}

// useSecondWitness overwrites the LUN, because an earlier scenario may have left a volume on it.
func useSecondWitness(s *stage.Stage) {
	s.Must("s1", "quorum", "set", "--witness", secondWitness, "--force")
}

func witnessReplaced(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		useSecondWitness(s)
		s.Tell("the witness is on another LUN")
		s.Voting("s2", "s1", "s2", "the witness")
		s.Kill("s2")
		s.Counts()
		s.Start("s2")
		s.Healthy()
		s.Must("s2", "quorum", "set", "--witness", firstWitness)
		s.Tell("the witness is on the first LUN again")
	})
}

func witnessLost(s *stage.Stage) {
	checkVMUnaffected(s, "s2", func() {
		s.TakeLUN("Q")
		s.Eventually("the witness is missed", func() error {
			q, err := s.QuorumOf("s1")
			if err == nil && (q.State != "at-risk" || q.Have != 2) {
				err = fmt.Errorf("quorum is %s, with %d votes", q.State, q.Have)
			}
			return err
		})
		s.Counts()
		useSecondWitness(s)
		s.Tell("another LUN is the witness")
		s.Voting("s1", "s1", "s2", "the witness")
		s.GiveLUN("Q")
		s.Healthy()
		s.Must("s1", "quorum", "set", "--witness", firstWitness)
	})
}

func witnessForeign(s *stage.Stage) {
	checkVMUnaffected(s, "s1", func() {
		f, err := os.OpenFile(s.Lab.LUNFile("S"), os.O_WRONLY, 0)
		s.Check(err)
		_, err = f.WriteAt([]byte("someone's books"), 0) // overwrites any remains of a witness
		s.Check(err)
		s.Check(f.Close())
		_, errs, code := s.Ctl("s1", "quorum", "set", "--witness", secondWitness)
		if code != 4 || !strings.Contains(errs, "contains data of an unknown kind") {
			s.Fatalf("witness on a LUN with unknown data: status %d, stderr %q, want 4 and a refusal about the data", code, errs)
		}
		_, errs, code = s.Ctl("s1", "quorum", "set", "--witness", "LABV0002", "--force")
		if code != 4 || !strings.Contains(errs, ", as volume") {
			s.Fatalf("witness on a volume's LUN with --force: status %d, stderr %q, want 4 and a refusal about the volume", code, errs)
		}
		s.Must("s1", "quorum", "set", "--witness", secondWitness, "--force")
		s.Must("s1", "quorum", "set", "--witness", firstWitness)
	})
}
