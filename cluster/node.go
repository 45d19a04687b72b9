package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
)

// DiskURL returns the URL at which a node reaches a disk.
func DiskURL(d *pb.Disk, node uint64) string {
	if u := d.GetNodeUrls()[node]; u != "" {
		return u
	}
	return d.GetUrl()
}

// SortedNodes returns all nodes, sorted by ID.
func SortedNodes(s *pb.State) []*pb.Node {
	var out []*pb.Node
	for _, n := range s.Nodes {
		out = append(out, n)
	}
	slices.SortFunc(out, func(a, b *pb.Node) int { return int(a.Id) - int(b.Id) })
	return out
}

// NodeName returns the name of a node, or "" if there is no node with this ID.
func NodeName(s *pb.State, id uint64) string { return s.Nodes[id].GetName() }
