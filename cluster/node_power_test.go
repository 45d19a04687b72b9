package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

// TestNodeWaitsForAnAttemptToSwitchItOff checks that a node comes up only after a failed power-off, and not
// while another is pending.
func TestNodeWaitsForAnAttemptToSwitchItOff(t *testing.T) {
	d := newDB(t)
	agent := func(name string) *pb.Command {
		return &pb.Command{Kind: &pb.Command_PowerSet{PowerSet: &pb.PowerSet{Node: 2, Switch: &pb.PowerSwitch{Agent: name}}}}
	}
	epoch := d.State().Nodes[2].Epoch
	cut := func() *pb.Command {
		return &pb.Command{Kind: &pb.Command_PowerCut{PowerCut: &pb.PowerCut{Node: 2, Epoch: epoch, Reason: "an administrator had it fenced"}}}
	}
	waits := func(when string, want bool) {
		t.Helper()
		if poweringOff(d.State(), d.State().Nodes[2]) != want {
			t.Errorf("%s: it waits: %v", when, !want)
		}
	}
	fail := func() *pb.Command {
		return &pb.Command{
			Kind: &pb.Command_PowerFailed{
				PowerFailed: &pb.PowerFailed{Node: 2, Epoch: epoch, Why: "could not be switched off: the password is wrong"},
			},
		}
	}
	d.must(agent("fence_ipmilan"))
	d.must(cut())
	waits("it is to be switched off", true)
	d.must(fail())
	waits("that has failed", false)
	d.must(cut())
	waits("it is requested again", true)
	d.must(fail())
	d.must(agent("fence_redfish"))
	waits("another agent is set", true)
	d.must(&pb.Command{
		Kind: &pb.Command_FenceProof{
			FenceProof: &pb.FenceProof{Node: 2, Epoch: epoch, Proof: &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_POWER_OFF}},
		},
	})
	waits("it is off", false)
	events := len(d.State().Events)
	d.must(cut())
	waits("it is off, and wanted to be", false)
	if len(d.State().Events) != events {
		t.Error("the power of a node that is off is cut")
	}
}

// TestFenceAgentHasASensibleTime checks the limits of a fence agent's timeout, which is optional.
func TestFenceAgentHasASensibleTime(t *testing.T) {
	for ms, fits := range map[int64]bool{0: true, 1_000: true, 240_000: true, 3_600_000: true, -1: false, 999: false, 3_600_001: false} {
		if err := CheckPowerSwitch(&pb.PowerSwitch{Agent: "fence_azure_arm", TimeoutMs: ms}); (err == nil) != fits {
			t.Errorf("CheckPowerSwitch with a timeout of %d ms = %v, want accepted = %v", ms, err, fits)
		}
	}
}
