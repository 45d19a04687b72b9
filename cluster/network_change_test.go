package cluster

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netplan"
)

func startNetworkChange(t *testing.T) *pb.Command {
	t.Helper()
	networks, err := netplan.Check([]*netplan.Network{{Name: netplan.Management, Nics: []string{"eno0"}, Subnet: "10.0.0.0/24"}})
	if err != nil {
		t.Fatal(err)
	}
	plan := &netplan.Plan{Networks: networks}
	return &pb.Command{Kind: &pb.Command_UpdateStart{UpdateStart: &pb.UpdateStart{Update: &pb.Update{
		Network: &pb.NetworkChange{Plan: plan}, Nodes: []*pb.UpdateNode{{Node: 1}, {Node: 2}}, LimitMs: 60_000, PatienceMs: 60_000,
	}}}}
}

// TestQuarantinedNodeTriesNoNetworks checks that no trial begins that cannot be proved. Its way back would wait for the end of the
// quarantine, with two plans in the cluster.
func TestQuarantinedNodeTriesNoNetworks(t *testing.T) {
	d := newDB(t)
	d.State().Nodes[2].QuarantinedMs = 5
	d.refused(startNetworkChange(t), "node quarantine clear s2")

	d.State().Nodes[2].QuarantinedMs = 0
	d.must(startNetworkChange(t))
	d.State().Nodes[1].QuarantinedMs = 5
	for _, c := range NewController(profiles[0]).update(Input{State: d.State(), Self: 2}) {
		d.must(c)
	}
	u := d.State().Cluster.Update
	if u.State != pb.UpdateState_UPDATE_STATE_CANCELLED || !strings.Contains(u.Network.Failure, "s1 is quarantined") {
		t.Errorf("change after the quarantine of its next node = %v, want it undone for that reason", u)
	}
}
