package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// maxKnownDirectories allows two directories for each node, and as many again for evicted nodes.
const maxKnownDirectories = 256

func (d *Database) applyKnownDirectory(c *pb.Command) *pb.Result {
	k := c.GetDirectorySeen()
	switch {
	case k == nil:
		return nil
	case k.Node == "" || k.Path == "" || k.Id == "":
		return refuse(pb.Code_CODE_INVALID, catalog.DirectoryCommandEmpty.With())
	}
	all := slices.DeleteFunc(d.s.Directories, func(old *pb.KnownDirectory) bool { return old.Node == k.Node && old.Path == k.Path })
	all = append(all, k)
	d.s.Directories = all[max(0, len(all)-maxKnownDirectories):]
	return ok()
}

// ExpectedDirectories returns the directories that a node should find at a configured path: those that a node
// of the same name found there earlier, and the shares that other nodes have there. Other nodes' local
// directories are irrelevant.
func ExpectedDirectories(s *pb.State, node, path string) (out []*pb.KnownDirectory) {
	members, nodesWithID := map[string]bool{}, map[string]int{}
	for _, n := range s.Nodes {
		members[n.Name] = true
	}
	for _, k := range s.Directories {
		if k.Path == path {
			nodesWithID[k.Id]++
		}
	}
	for _, k := range s.Directories {
		if k.Path == path && (k.Node == node || members[k.Node] && (k.Remote || nodesWithID[k.Id] > 1)) {
			out = append(out, k)
		}
	}
	return out
}
