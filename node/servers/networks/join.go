package networks

import (
	"context"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/netproof"
	"quorate/host/network/netplan"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// Record commits a plan that its servers have, or for nil its removal.
func Record(ctx context.Context, m *member.Member, plan *netplan.Plan) error {
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NetworkPlanSet{NetworkPlanSet: &pb.NetworkPlanSet{Plan: plan}}})
	return err
}

// RecordKept makes the plan that this server has the plan of its new cluster.
func (l *Local) RecordKept(ctx context.Context, m *member.Member) error {
	plan, _, err := l.Kept()
	if plan == nil {
		return err
	}
	return Record(ctx, m, plan)
}

// Extend gives the cluster's plan to servers that are about to join. One that it does not fit keeps its networks, with a warning.
func (l *Local) Extend(ctx context.Context, m *member.Member, others []*member.Enrollee, tell member.Teller) error {
	for _, other := range others {
		state := m.DB.Clone()
		if netproof.IsChanging(state) {
			return rpcerr.Refused(catalog.NetworksAreChanging.Err())
		}
		if state.NetworkPlan == nil {
			return nil
		}
		if err := l.extendTo(ctx, m, state, other, tell); err != nil {
			return err
		}
		about, err := other.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{})) // it has new addresses
		if err != nil {
			return catalog.NodeWithCause.Err(other.Name, err)
		}
		other.About = about.Msg
	}
	return nil
}

func (l *Local) extendTo(ctx context.Context, m *member.Member, state *pb.State, other *member.Enrollee, tell member.Teller) error {
	// A replacement may have the name of a removed node, but has its own NICs and address.
	plan := state.NetworkPlan
	plan.Servers = slices.DeleteFunc(plan.Servers, func(s *netplan.Server) bool { return s.Name == other.Name })
	nodes := l.WithNodes()
	defer nodes.Close()
	testers := []string{l.Name}
	for _, n := range state.Nodes {
		if cluster.Responds(n) && netplan.Named(plan.Servers, n.Name) != nil {
			testers = append(testers, n.Name)
		}
	}
	change := nodes.named(testers).With(other.Node).Complete(ctx, state, nil)
	if change.Faults != nil {
		tell.Warn("networks", "%s keeps its networks, because the plan does not fit: %v", other.Name, change.Faults.Err())
		return Record(ctx, m, plan)
	}
	for _, warning := range change.Warnings {
		tell.Warn("networks", "%s", warning)
	}
	if added := netplan.Named(change.Plan.Servers, other.Name); added != nil {
		tell.Say("networks", "apply the network plan to %s, and test it", other.Name)
		if err := change.ApplyToNewServers(ctx, netplan.DefaultLimit); err != nil {
			return rpcerr.Refused(err)
		}
		plan.Servers = append(plan.Servers, proto.CloneOf(added))
	}
	return Record(ctx, m, plan)
}
