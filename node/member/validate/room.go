package validate

import (
	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// checkSpareCapacity reports nodes whose VMs and groups would not fit on the other nodes, whether or not the
// placement settings require a reserve.
func (r *run) checkSpareCapacity() {
	s := r.opt.State
	if s == nil {
		return
	}
	c := &apipb.Check{
		Category: System, Name: "Room for a failure", Subject: "cluster " + s.GetCluster().GetName(),
		Advice: "Add memory or a node, or stop VMs that are not needed. `clusterctl placement set --reserve 1` warns about this from now on, " +
			"and with `--refuse-starts` no start uses the reserved capacity.",
	}
	up := 0
	for _, n := range s.Nodes {
		if n.State == pb.NodeState_NODE_STATE_UP {
			up++
		}
	}
	if up < 2 {
		c.Result, c.Text = Warning, "only one node is up: if it fails, everything stops"
		c.Advice = "Start another node, or add one with `clusterctl node add`."
		r.add(c)
		return
	}
	if s.Cluster.Placement == nil {
		s.Cluster.Placement = &pb.PlacementSettings{}
	}
	s.Cluster.Placement.Reserve = 1
	var faults []string
	for _, x := range cluster.ShortagesNow(s, r.opt.Now()) {
		faults = append(faults, cluster.DescribeShortage(s, x).String())
	}
	c.Result, c.Text = grade(Warning, faults, "if any one node fails, the others have room for its machines and groups")
	r.add(c)
}
