package answer

import (
	"cmp"
	"maps"
	"slices"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/message/messagepb"
)

// VirtualNetworks describes all virtual networks, sorted by name.
func VirtualNetworks(s *pb.State) (out []*apipb.VirtualNetworkInfo) {
	for _, name := range slices.Sorted(maps.Keys(s.VirtualNetworks)) {
		out = append(out, VirtualNetworkInfo(s, s.VirtualNetworks[name]))
	}
	return out
}

// VirtualNetworkInfo describes a virtual network, with its bridge on each node.
func VirtualNetworkInfo(s *pb.State, v *pb.VirtualNetwork) *apipb.VirtualNetworkInfo {
	out := &apipb.VirtualNetworkInfo{Name: v.Name, Bridge: v.Bridge, Machines: cluster.MachinesOn(s, v.Name)}
	out.Vlan, out.Trunk = v.Vlan, quantity.VLANText(v.Trunk)
	for _, n := range cluster.SortedNodes(s) {
		have := n.GetFacts().GetBridges()
		at := &apipb.VirtualNetworkNode{Node: n.Name, Bridge: cluster.BridgeFor(s, n.Id, have, v.Name), Own: v.Nodes[n.Id] != ""}
		lacks := catalog.BridgesUnreported.With()
		if have != nil {
			_, lacks = cluster.NetworkAt(s, n, have, v.Name)
			lacks = cmp.Or(lacks, cluster.UplinkFault(s, n, v.Name))
		}
		at.Lacks, at.CodedLacks = messagepb.Split(lacks)
		out.Nodes = append(out.Nodes, at)
	}
	return out
}

// Bridges converts a node's bridges to their API form, for another node.
func Bridges(b *pb.Bridges) *apipb.Bridges {
	if b == nil {
		return nil
	}
	out := &apipb.Bridges{}
	for _, br := range b.Bridges {
		out.Bridges = append(out.Bridges, &apipb.Bridge{Name: br.Name, Up: br.Up})
	}
	return out
}
