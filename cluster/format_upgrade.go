package cluster

import (
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// absentAfter is how long the leader must not have heard a node before it upgrades the database without that node. It is several times
// the longest time after which a silent node is considered dead.
const absentAfter = 20 * time.Second

// AwaitsUpgrade reports whether a database is older than PreviousFormat. Until the leader has raised it (UpgradeToPrevious), nodes only
// vote, renew leases and answer queries.
func AwaitsUpgrade(s *pb.State) bool { return s.GetCluster() != nil && FormatOf(s) < PreviousFormat }

// PrecedesUpgrade reports whether a command may be proposed while the database awaits its upgrade.
func PrecedesUpgrade(c *pb.Command) bool {
	return c.GetClusterUpgrade() != nil || c.GetNodeReport() != nil || c.GetWitnessHosted() != nil
}

// UpgradeWaitsFor names the nodes that may hold up the upgrade of a database that awaits it.
func UpgradeWaitsFor(s *pb.State) message.Text {
	var names []string
	for _, n := range SortedNodes(s) {
		if FormatOfNode(n) < Format {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return catalog.UpgradeWaitsForLeader.With()
	}
	return catalog.UpgradeWaitsForNodes.With(message.ListOf(names, ", "))
}

// UpgradeToPrevious returns the command that raises a database that awaits its upgrade, or nil if the leader must wait. It uses the
// fields Now, Self, State, Term, LeaderSince and Heard.
//
// A node that is off may never return, so it does not hold up the upgrade. But that form of the command stops the replica of every
// earlier release, which could cost the quorum, and so the VMs of such a node. It is used only if all nodes that run have this version.
func UpgradeToPrevious(in Input) *pb.Command {
	var hasOlderNode, earlierReleaseMayRun bool
	for id, n := range in.State.Nodes {
		heard := later(in.LeaderSince, later(in.Heard[id].Raft, in.Heard[id].Renewed))
		isAbsent := id != in.Self && in.Now.Sub(heard) >= absentAfter
		hasOlderNode = hasOlderNode || FormatOfNode(n) < PreviousFormat
		earlierReleaseMayRun = earlierReleaseMayRun || FormatOfNode(n) < Format && !isAbsent
	}
	if hasOlderNode && earlierReleaseMayRun {
		return nil
	}
	upgrade := &pb.ClusterUpgrade{Format: PreviousFormat, DespiteAbsentNodes: hasOlderNode}
	return &pb.Command{Term: in.Term, Kind: &pb.Command_ClusterUpgrade{ClusterUpgrade: upgrade}}
}
