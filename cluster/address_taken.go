package cluster

import (
	"fmt"
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// AddressTaken returns the event that something outside the cluster removed an address from a node the given
// number of times. lost is why the address could not be restored, or empty.
func AddressTaken(s *pb.State, address string, node uint64, times uint64, lost string) *pb.Command {
	note := &pb.Note{Level: Warning, Kind: "address-taken", Subject: groupOfAddress(s, address)}
	on := nodeNamed(s, node)
	switch {
	case lost != "":
		note.Text = fmt.Sprintf("something other than the cluster removed the address %s from %s, and it cannot be restored: %s",
			address, on, lost)
	case times > 1:
		note.Text = fmt.Sprintf("something other than the cluster removed the address %s from %s another %d times; it was restored each time",
			address, on, times)
	default:
		note.Text = fmt.Sprintf("something other than the cluster removed the address %s from %s; it was restored", address, on)
	}
	return &pb.Command{Kind: &pb.Command_Note{Note: note}}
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
