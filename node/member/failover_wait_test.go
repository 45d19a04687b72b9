package member

import (
	"fmt"
	"strings"
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/quorum"
)

func TestFailoverWaitsOnlyIfTheWitnessOfALostHostDecides(t *testing.T) {
	const host = 1
	for _, c := range []struct {
		name, share string
		leases      []uint32 // as each node reports it
		lost        []uint64
		want        string
	}{
		{"the host of two nodes", "/mnt/w", []uint32{15, 15}, []uint64{host}, "if s1 fails, a failover waits for about 15 s"},
		{"one report", "/mnt/w", []uint32{0, 45}, []uint64{host}, "about 45 s"},
		{"no report", "/mnt/w", []uint32{0, 0}, []uint64{host}, "lease time is not known"},
		{"the other of two nodes", "/mnt/w", []uint32{15, 15}, []uint64{2}, ""},
		{"both nodes", "/mnt/w", []uint32{15, 15}, []uint64{host, 2}, ""},
		{"a witness on a LUN", "", []uint32{0, 0}, []uint64{host}, ""},
		{"the host of four nodes", "/mnt/w", []uint32{15, 15, 15, 15}, []uint64{host}, ""},
		{"the host and another of four nodes", "/mnt/w", []uint32{15, 15, 15, 15}, []uint64{host, 3}, "about 15 s"},
	} {
		s := &pb.State{Quorum: &pb.Quorum{WitnessShare: c.share, WitnessVoter: cluster.FirstWitness}, Nodes: map[uint64]*pb.Node{}}
		votes := quorum.Standing{
			Now: quorum.Configuration{Voters: []uint64{cluster.FirstWitness}}, Here: map[uint64]bool{cluster.FirstWitness: true},
		}
		for i, seconds := range c.leases {
			id := uint64(i + 1)
			s.Nodes[id] = &pb.Node{
				Id: id, Name: fmt.Sprint("s", id), State: pb.NodeState_NODE_STATE_UP,
				Checks: &pb.NodeChecks{Found: &pb.NodeFindings{WitnessLeaseSeconds: seconds}},
			}
			votes.Now.Voters, votes.Here[id] = append(votes.Now.Voters, id), true
		}
		if got := failoverWait(s, votes, host, c.lost).String(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("the wait with %s = %q, want %q", c.name, got, c.want)
		}
		if !votes.Here[host] {
			t.Errorf("the question about %s has changed the caller's votes", c.name)
		}
	}
}
