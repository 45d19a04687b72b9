package answer

import (
	"slices"

	pb "quorate/cluster/clusterpb"
)

// bridgeNames returns the names, other than those of virtual networks, by which a NIC can be connected on a node.
func bridgeNames(have *pb.Bridges) (names []string) {
	for _, b := range have.GetBridges() {
		names = append(names, b.Name)
	}
	for network, bridge := range have.GetNetworks() {
		if slices.ContainsFunc(have.Bridges, func(b *pb.Bridge) bool { return b.Name == bridge }) {
			names = append(names, network)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
