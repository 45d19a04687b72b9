package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

// A group with its own LUN can only run on a node with a path to it, because no coordinator does
// I/O for other nodes there. So each node checks the LUNs that it may get, and reports in its facts
// those that it does not reach. A node that has not reported a LUN may have the group.

// LUNsFor returns the LUNs of the groups that a node has or may have.
func LUNsFor(s *pb.State, node uint64) (out []*pb.Disk) {
	for _, g := range s.Groups {
		for _, r := range g.Resources {
			if d := LUNOf(s, r); d != nil && (g.Owner == node || notPossible(g, node).IsZero()) {
				out = append(out, d)
			}
		}
	}
	return out
}

// unreachedLUN returns a text if a node has no path to a LUN of a group, or an empty string.
func unreachedLUN(s *pb.State, g *pb.Group, node uint64) message.Text {
	unreached := s.Nodes[node].GetFacts().GetUnreachedDisks()
	if len(unreached) == 0 || mutant.On("LUN out of reach") {
		return message.Text{}
	}
	for _, r := range g.Resources {
		if d := LUNOf(s, r); d != nil && slices.Contains(unreached, d.Id) {
			return catalog.NoPathToDisk.With(d.Name)
		}
	}
	return message.Text{}
}

// OnlyElsewhere reports whether the owner of a group has no path to its LUN, and another possible
// owner has one. Then failed resources need not be restarted on the current owner.
func OnlyElsewhere(s *pb.State, g *pb.Group) bool {
	return disarmed(s) == nil && !unreachedLUN(s, g, g.Owner).IsZero() && slices.ContainsFunc(PossibleOwners(s, g), func(n *pb.Node) bool {
		return n.Id != g.Owner && accepting(n) && roleLacks(s, g, n.Id).IsZero()
	})
}
