package cluster

import (
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// TestStoppedGroupOfALostNode checks that a stopping VM is shown as offline, not in its last state, if its
// node is lost and no other node can own it.
func TestStoppedGroupOfALostNode(t *testing.T) {
	for _, last := range []pb.GroupState{pb.GroupState_GROUP_STATE_ONLINE, pb.GroupState_GROUP_STATE_FAILED} {
		d := newDB(t)
		d.must(&pb.Command{
			Kind: &pb.Command_GroupPolicySet{
				GroupPolicySet: &pb.GroupPolicySet{Name: "sql", Fields: []string{"possible"}, Policy: &pb.GroupPolicy{Possible: []uint64{2}}},
			},
		})
		d.must(status(2, 1, last))
		d.must(down(2, 1))
		d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
		c, now := NewController(normal), t0.Add(time.Hour)
		step := func() {
			for _, cmd := range c.Step(input(d, now, Heard{})).Commands {
				if cmd.GetGroupReport() != nil {
					d.must(cmd)
				}
			}
		}
		step()
		if got := d.State().Groups["sql"].Status.State; got != last {
			t.Fatalf("group state before the node is fenced = %v, want still %v", got, last)
		}
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
		step()
		if got := d.State().Groups["sql"].Status; got.State != pb.GroupState_GROUP_STATE_OFFLINE {
			t.Fatalf("the group's state changed from %v to %v, want offline", last, got)
		}
		if got := kinds(c.Step(input(d, now, Heard{}))); strings.Contains(got, "GroupReport") {
			t.Fatalf("decisions after the group was reported offline = %q, want no second GroupReport", got)
		}
	}
}
