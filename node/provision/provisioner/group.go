package provisioner

import (
	"context"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/resources/vm"
)

// CreateGroup adds an empty group for resources, unless its name is reserved for a VM.
func CreateGroup(ctx context.Context, m *member.Member, r *apipb.GroupCreateRequest) (_ *apipb.GroupCreateResponse, err error) {
	if err := (&Node{Member: m}).CheckReserved(ctx, r.Name, ""); err != nil {
		return nil, err
	}
	owner := m.OwnerOfNew("")
	if r.Node != "" {
		if owner, err = m.NodeNamed(r.Node); err != nil {
			return nil, err
		}
	}
	if _, err := m.Propose(ctx, &pb.Command{
		Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: r.Name, Type: cluster.TypeRole, Owner: owner}}},
	}); err != nil {
		return nil, err
	}
	g, err := m.GroupInfo(r.Name)
	return &apipb.GroupCreateResponse{Group: g}, err
}

// lastSettings returns the settings of a VM that is being removed, or empty ones: a volume that hangs must not prevent the removal.
func lastSettings(ctx context.Context, m *member.Member, name string) vm.Settings {
	folder := ""
	m.DB.View(func(s *pb.State) {
		if g := s.Groups[name]; g.GetType() == cluster.TypeVM {
			folder = m.Agent.Folder(g.Volume, g.Folder)
		}
	})
	if folder == "" {
		return vm.Settings{}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	settings, err := agent.Awaited(ctx, func() (vm.Settings, error) { return vm.Load(folder) })
	if err != nil {
		return vm.Settings{}
	}
	return settings
}

// RemoveGroup removes a VM or a group from the cluster. Its files stay.
func RemoveGroup(ctx context.Context, m *member.Member, name string, discardState bool) error {
	gone := m.ResourcesOf(name, "")
	remove := &pb.GroupRemove{Name: name, DiscardState: discardState, Uuid: lastSettings(ctx, m, name).UUID}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: remove}}); err != nil {
		return err
	}
	if discardState {
		m.RemoveStates(name)
	}
	return m.ClearLUNs(ctx, name, gone)
}
