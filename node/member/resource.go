package member

import (
	"context"
	"maps"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/resources"
)

// RoleWait is the timeout for a resource group to start or move. A single resource's timeout is shorter by
// default, but can be set longer.
const RoleWait = 200 * time.Second

// agentTimeout is the timeout for an OCF agent to list its parameters.
const agentTimeout = 10 * time.Second

// NodeName returns the name of a node.
func (m *Member) NodeName(id uint64) (name string) {
	m.DB.View(func(s *pb.State) { name = cluster.NodeName(s, id) })
	return name
}

// resourceAfter returns a resource as it will be after a command, or nil if the database would refuse the
// settings.
func (m *Member) resourceAfter(set *pb.ResourceSet) *pb.Resource {
	next := &pb.Resource{Name: set.Resource.Name, Type: set.Resource.Type, Settings: map[string]string{}}
	m.DB.View(func(s *pb.State) {
		for _, have := range s.Groups[set.Group].GetResources() {
			if have.Name == next.Name {
				next.Type = have.Type
				maps.Copy(next.Settings, have.Settings)
			}
		}
	})
	maps.Copy(next.Settings, set.Resource.Settings)
	maps.DeleteFunc(next.Settings, func(_, value string) bool { return value == "" })
	if typ, err := resources.TypeNamed(next.Type); err != nil || typ.CheckSettings(next.Settings) != nil {
		return nil
	}
	return next
}

// CheckAgent refuses parameters that an OCF agent does not have, if the agent is installed on this node.
// Other errors are left to the database.
func (m *Member) CheckAgent(ctx context.Context, set *pb.ResourceSet) error {
	next := m.resourceAfter(set)
	if next == nil || next.Type != resources.TypeOCF || m.Agent.Roles.Err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	return agent.OcfAgent(m.Agent.Roles.Host, set.Group, next).Validate(ctx)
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
