package member

import (
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// RoleWait is the timeout for a resource group to start or move. A single resource's timeout is shorter by
// default, but can be set longer.
const RoleWait = 200 * time.Second

// NodeName returns the name of a node.
func (m *Member) NodeName(id uint64) (name string) {
	m.DB.View(func(s *pb.State) { name = cluster.NodeName(s, id) })
	return name
}

// ResourcesOf returns the named resource of a group, or all of them if name is empty.
func (m *Member) ResourcesOf(group, name string) (out []*pb.Resource) {
	m.DB.View(func(s *pb.State) {
		for _, r := range s.Groups[group].GetResources() {
			if name == "" || r.Name == name {
				out = append(out, proto.CloneOf(r))
			}
		}
	})
	return out
}

// ResourceOf returns the named resource of a group, or nil.
func ResourceOf(g *pb.Group, name string) *pb.Resource {
	for _, r := range g.GetResources() {
		if r.Name == name {
			return r
		}
	}
	return nil
}
