package cluster

import (
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/depend"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const maxFormerNodes = 64

// rememberNode keeps the settings of a node that is being removed.
func (d *Database) rememberNode(n *pb.Node) {
	if FormatOf(d.s) < OutsideFormat {
		return
	}
	former := &pb.FormerNode{Id: n.Id, Name: n.Name, Site: n.Site, Classes: n.Classes, FenceAgent: n.Power.GetAgent()}
	former.Bridges = map[string]string{}
	for name, v := range d.s.VirtualNetworks {
		if bridge := v.Nodes[n.Id]; bridge != "" {
			former.Bridges[name] = bridge
		}
	}
	d.s.FormerNodes = append(d.s.FormerNodes[max(0, len(d.s.FormerNodes)+1-maxFormerNodes):], former)
}

// FormerNodeNamed returns the removed node whose place a server with this name would take, or nil.
func FormerNodeNamed(s *pb.State, name string) *pb.FormerNode {
	if at := slices.IndexFunc(s.FormerNodes, func(f *pb.FormerNode) bool { return strings.EqualFold(f.Name, name) }); at >= 0 {
		return s.FormerNodes[at]
	}
	return nil
}

// succeedFormerNode gives a new node what was set for the removed one with its name. It has another ID, because the keys and the
// certificate of the old one must stay void. It gets no fence agent: the old hardware would report "off" while the new one runs.
func (d *Database) succeedFormerNode(n *pb.Node) {
	former := FormerNodeNamed(d.s, n.Name)
	if former == nil {
		return
	}
	d.s.FormerNodes = slices.DeleteFunc(d.s.FormerNodes, func(f *pb.FormerNode) bool { return f == former })
	n.Site, n.Classes = former.Site, former.Classes
	for name, bridge := range former.Bridges {
		if v := d.s.VirtualNetworks[name]; v != nil && v.Nodes == nil {
			v.Nodes = map[uint64]string{n.Id: bridge}
		} else if v != nil {
			v.Nodes[n.Id] = bridge
		}
	}
	for _, v := range d.s.Volumes {
		if v.LocalNode == former.Name {
			v.LocalNode = n.Name // the names may differ in case
		}
	}
	for _, g := range d.s.Groups {
		for _, owners := range [][]uint64{g.Policy.GetPreferred(), g.Policy.GetPossible()} {
			if at := slices.Index(owners, former.Id); at >= 0 {
				owners[at] = n.Id
			}
		}
	}
}

// isPinned reports whether a group may run on no node of the cluster but this one, by its policy or because its files are there.
func isPinned(s *pb.State, g *pb.Group, node uint64) bool {
	if v := LocalVolumeOf(s, g); v != nil {
		return IsMeantFor(v, s.Nodes[node])
	}
	possible := g.Policy.GetPossible()
	return len(possible) > 0 && !slices.ContainsFunc(possible, func(id uint64) bool { return id != node && s.Nodes[id] != nil })
}

// PinnedTo returns the names of the groups that can run nowhere without a node, sorted.
func PinnedTo(s *pb.State, node uint64) (names []string) {
	for name, g := range s.Groups {
		if (LocalVolumeOf(s, g) != nil || slices.Contains(g.Policy.GetPossible(), node)) && isPinned(s, g, node) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// RemovalWaits says why a node that is leaving has not been removed yet.
func RemovalWaits(s *pb.State, n *pb.Node) message.Text {
	switch users := (&Database{s: s}).usersOfNode(n); {
	case n.State == pb.NodeState_NODE_STATE_UP:
		return catalog.RemovalWaitsForStop.With(n.Name)
	case !fencedWhereReached(s, n):
		return catalog.NodeNotStopped.With(n.Name)
	case len(users) > 0:
		return catalog.RemovalWaitsForUsers.With(depend.Refusal(depend.Object{Kind: depend.Node, Name: n.Name}, users))
	}
	return catalog.RemovalWaitsForVote.With(n.Name)
}
