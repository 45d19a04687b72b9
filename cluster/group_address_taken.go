package cluster

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notes"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// AddressTaken returns the event that something outside the cluster removed an address from a node the given
// number of times. lost is why the address could not be restored, or empty.
func AddressTaken(s *pb.State, address string, node uint64, times uint64, lost string) *pb.Command {
	var event message.Text
	on := nodeNamed(s, node)
	switch {
	case lost != "":
		event = catalog.AddressTakenNotRestored.With(address, on, lost)
	case times > 1:
		event = catalog.AddressTakenRepeatedly.With(address, on, times)
	default:
		event = catalog.AddressTaken.With(address, on)
	}
	return notes.Command(groupOfAddress(s, address), event)
}

// groupOfAddress returns the group that has an address, or the address itself if no group has it.
func groupOfAddress(s *pb.State, address string) string {
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		g := s.Groups[name]
		if g.Address == address || slices.ContainsFunc(g.Resources, func(r *pb.Resource) bool {
			return settingFor(r, resources.UseAddress) == address
		}) {
			return name
		}
	}
	return address
}
