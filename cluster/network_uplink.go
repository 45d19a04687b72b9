package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// A node whose bridge has lost its uplinks can still run VMs, but nobody reaches them. So a lost uplink is weaker than a
// missing device: it never keeps a VM from starting, and it is no obstacle between two nodes that have both lost it.
// Apply also places groups, so lost uplinks are ignored until the database has OutageFormat.

// isCutOff reports whether a bridge should reach other servers, and does not.
func isCutOff(b *pb.Bridge) bool {
	state := b.GetUplinkState()
	return state != pb.UplinkState_UPLINK_STATE_UNSPECIFIED && (state != pb.UplinkState_UPLINK_STATE_UP || !b.Up)
}

// hasWorkingUplink is not the opposite of isCutOff: both are false for a host-only bridge.
func hasWorkingUplink(b *pb.Bridge) bool {
	return b.GetUp() && b.UplinkState == pb.UplinkState_UPLINK_STATE_UP
}

func bridgeNamed(have *pb.Bridges, name string) *pb.Bridge {
	for _, b := range have.GetBridges() {
		if b.Name == name {
			return b
		}
	}
	return nil
}

// bridgeOfNetwork returns a node's bridge for a network, or nil if the node has not reported it.
func bridgeOfNetwork(s *pb.State, n *pb.Node, network string) *pb.Bridge {
	have := n.GetFacts().GetBridges()
	return bridgeNamed(have, BridgeFor(s, n.GetId(), have, network))
}

// cutOffBridges returns the names of a node's bridges that have lost their uplinks, whether or not VMs use them.
func cutOffBridges(n *pb.Node) (names []string) {
	for _, b := range n.GetFacts().GetBridges().GetBridges() {
		if isCutOff(b) {
			names = append(names, b.Name)
		}
	}
	return names
}

// anyBridgeCutOff is the cheap test that spares a healthy cluster all other work on uplinks.
func anyBridgeCutOff(s *pb.State) bool {
	if FormatOf(s) < OutageFormat {
		return false
	}
	for _, n := range s.Nodes {
		if n.State == pb.NodeState_NODE_STATE_UP && slices.ContainsFunc(n.Facts.GetBridges().GetBridges(), isCutOff) {
			return true
		}
	}
	return false
}

// UplinkFault describes why a node's bridge for a network no longer reaches other servers, or returns an empty text.
func UplinkFault(s *pb.State, n *pb.Node, network string) message.Text {
	b := bridgeOfNetwork(s, n, network)
	if FormatOf(s) < OutageFormat || !isCutOff(b) {
		return message.Text{}
	}
	uplinks := cmp.Or(strings.Join(b.Uplinks, ", "), "veth") // nodes do not report the names of veths
	switch {
	case !b.Up:
		return catalog.BridgeDown.With(b.Name, n.Name, network)
	case b.UplinkState == pb.UplinkState_UPLINK_STATE_REMOVED:
		return catalog.UplinkRemoved.With(b.Name, n.Name, network, uplinks)
	case b.UplinkState == pb.UplinkState_UPLINK_STATE_FLAPPING:
		return catalog.UplinkFlaps.With(b.Name, n.Name, network, uplinks)
	}
	return catalog.UplinkWithoutCarrier.With(b.Name, n.Name, network, uplinks)
}

// LostNetworks returns the sorted VM networks whose uplinks a node has lost. A bridge that is neither in a virtual
// network nor named by a VM is not the cluster's concern.
func LostNetworks(s *pb.State, n *pb.Node) []string {
	if len(cutOffBridges(n)) == 0 {
		return nil
	}
	networks := slices.Collect(maps.Keys(s.VirtualNetworks))
	for _, g := range s.Groups {
		networks = append(networks, g.Cards.GetNetworks()...)
	}
	slices.Sort(networks)
	return slices.DeleteFunc(slices.Compact(networks), func(network string) bool { return UplinkFault(s, n, network).IsZero() })
}

// UplinksLacking describes a network of a VM whose uplinks a node has lost, or returns an empty text.
func UplinksLacking(s *pb.State, g *pb.Group, n *pb.Node) message.Text {
	for _, network := range g.Cards.GetNetworks() {
		if fault := UplinkFault(s, n, network); !fault.IsZero() {
			return fault
		}
	}
	return message.Text{}
}

// UplinkLostByMove describes a network that a VM reaches on its owner and would not reach on another node, or returns an
// empty text.
func UplinkLostByMove(s *pb.State, g *pb.Group, to *pb.Node) message.Text {
	for _, network := range g.Cards.GetNetworks() {
		if fault := UplinkFault(s, to, network); !fault.IsZero() && UplinkFault(s, s.Nodes[g.Owner], network).IsZero() {
			return fault
		}
	}
	return message.Text{}
}

// withUplinks returns the candidates, marking as unfit those that have lost a network of the group. It returns nil if
// there is no such candidate.
func (p placing) withUplinks(g *pb.Group, set []resources.Candidate) (out []resources.Candidate) {
	for i, c := range set {
		if why := UplinksLacking(p.s, g, p.s.Nodes[c.ID]); c.Unfit == "" && !why.IsZero() {
			if out == nil {
				out = slices.Clone(set)
			}
			out[i].SetUnfit(why)
		}
	}
	return out
}

// placePreferringUplinks is resources.Place, with the nodes that have lost a network of the group as the last choice.
func (p placing) placePreferringUplinks(g *pb.Group, need resources.Need, set []resources.Candidate) resources.Placement {
	if best := resources.Place(need, p.withUplinks(g, set)); best.Node != 0 {
		return best
	}
	return resources.Place(need, set)
}

// bestPreferringUplinks is placePreferringUplinks without reasons: it returns the index in set, or -1.
func (p placing) bestPreferringUplinks(g *pb.Group, need resources.Need, set []resources.Candidate) int {
	best, _ := resources.Best(need, p.withUplinks(g, set))
	if best < 0 {
		best, _ = resources.Best(need, set)
	}
	return best
}

// uplinkCheck returns why the uplinks of a node make it unfit for a VM that leaves its owner in this way.
type uplinkCheck func(g *pb.Group, to *pb.Node, how string) message.Text

// toleratingLostUplinks returns a planner for VMs that must move even if no node has all their networks. It only keeps a
// running VM from losing a network that it still has. It shares its placements with p.
func (p *planner) toleratingLostUplinks() *planner {
	tolerant := *p
	tolerant.checkUplinks = func(g *pb.Group, to *pb.Node, how string) message.Text {
		if how != LeaveLive {
			return message.Text{}
		}
		return UplinkLostByMove(p.s, g, to)
	}
	return &tolerant
}

func (p *planner) uplinksUnfit(g *pb.Group, to *pb.Node, how string) message.Text {
	if p.checkUplinks != nil {
		return p.checkUplinks(g, to, how)
	}
	return UplinksLacking(p.s, g, to)
}

// avoidableUplinkFault describes a network that a VM would not reach on the node of a wish, if another node could start
// the VM with all its networks. A saved VM is exempt, because its memory may not load on that node.
func (p *planner) avoidableUplinkFault(g *pb.Group, wish StartWish) message.Text {
	fault := UplinksLacking(p.s, g, p.s.Nodes[wish.Node])
	if fault.IsZero() || wish.isLastResort || g.Saved != nil {
		return message.Text{}
	}
	best := p.s.Nodes[p.with.placed(g, needOf(g), slices.Clone(p.nodes)).Node]
	if best == nil || !cmp.Or(DevicesLacking(p.s, g, best), UplinksLacking(p.s, g, best)).IsZero() {
		return message.Text{}
	}
	return fault
}

// replaceFacts stores a node's facts, and logs the VM networks that the node has lost or regained.
func (d *Database) replaceFacts(c *pb.Command, n *pb.Node, facts *pb.NodeFacts) {
	before := &pb.Node{Id: n.Id, Name: n.Name, Facts: n.Facts}
	n.Facts = facts
	if FormatOf(d.s) < OutageFormat || slices.Equal(cutOffBridges(before), cutOffBridges(n)) {
		return
	}
	n.UplinkSetbacks = nil
	lostBefore, lostNow := LostNetworks(d.s, before), LostNetworks(d.s, n)
	for _, network := range lostNow {
		if !slices.Contains(lostBefore, network) {
			d.event(c, n.Name, catalog.UplinkLost.With(n.Name, network, UplinkFault(d.s, n, network)))
		}
	}
	for _, network := range lostBefore {
		if hasWorkingUplink(bridgeOfNetwork(d.s, n, network)) {
			d.event(c, n.Name, catalog.UplinkRestored.With(n.Name, network))
		}
	}
}

// refuseForUplinks refuses a migration that would cost the VM a network, and an automatic one that was decided just
// before the cluster was disarmed.
func (d *Database) refuseForUplinks(g *pb.Group, k *pb.MigrationStart) *pb.Result {
	if k.LostNetwork != "" && disarmed(d.s) != nil {
		return refuse(pb.Code_CODE_REFUSED, catalog.DisarmedNoBalancing.With())
	}
	if why := UplinkLostByMove(d.s, g, d.s.Nodes[k.To]); !why.IsZero() {
		return refuse(pb.Code_CODE_REFUSED, catalog.MigrationWouldLoseNetwork.With(g.Name, d.nodeName(k.To), why))
	}
	return nil
}
