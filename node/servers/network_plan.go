package servers

import (
	"cmp"
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/netproof"
	"quorate/host/network/netplan"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/servers/networks"
)

// NetworkPlanService implements apipb's NetworkPlanService. Local has the calls between servers.
type NetworkPlanService struct {
	*networks.Local
	h *Handlers
}

// NetworkPlans returns the handlers of the network plan.
func (h *Handlers) NetworkPlans() NetworkPlanService { return NetworkPlanService{h.Networks, h} }

// planScope is the servers of a request. Without a cluster, m is nil and state is empty.
type planScope struct {
	networks.Servers
	m     *member.Member
	state *pb.State
}

// open returns the nodes of the cluster, or else this server and the named ones. Only root can call a server that is in no cluster.
func (s NetworkPlanService) open(ctx context.Context, specs []string) (planScope, error) {
	m, err := s.Joined()
	switch {
	case err != nil:
		return planScope{}, err
	case m != nil && len(specs) > 0:
		return planScope{}, rpcerr.Invalid(catalog.PlanCoversAllNodes.Err())
	case m != nil:
		return planScope{s.WithNodes(), m, m.DB.Clone()}, nil
	}
	others, err := s.h.openAll(ctx, specs, nil)
	scope := planScope{Servers: s.WithNodes(), state: &pb.State{}}
	for _, other := range others {
		scope.Servers = scope.With(other.Node)
	}
	return scope, err
}

// openToChange is like open, with a current database.
func (s NetworkPlanService) openToChange(ctx context.Context, specs []string) (planScope, error) {
	if m := s.h.member.Current(); m != nil {
		if err := m.Barrier(ctx); err != nil {
			return planScope{}, err
		}
	}
	scope, err := s.open(ctx, specs)
	if err == nil && netproof.IsChanging(scope.state) {
		err = rpcerr.Refused(catalog.NetworksAreChanging.Err())
	}
	return scope, err
}

func (s NetworkPlanService) planOf(scope planScope) (*netplan.Plan, error) {
	if scope.m != nil {
		return scope.state.NetworkPlan, nil
	}
	plan, _, err := s.Kept()
	return plan, err
}

func (s NetworkPlanService) show(ctx context.Context, specs []string, detect bool) (*connect.Response[apipb.NetworkPlanInfo], error) {
	scope, err := s.open(ctx, specs)
	if err != nil {
		return nil, err
	}
	defer scope.Close()
	info := &apipb.NetworkPlanInfo{Servers: scope.Survey(ctx, networks.QuickSurvey, detect)}
	if info.Plan, err = s.planOf(scope); err != nil {
		return nil, err
	}
	if change := scope.state.Cluster.GetUpdate().GetNetwork(); change.GetFailure() != "" {
		info.Undone = change.Plan
	}
	slices.SortFunc(info.Servers, func(a, b *netplan.Survey) int { return cmp.Compare(a.Name, b.Name) })
	info.Proposal = netplan.Propose(info.Servers, networks.Portals(scope.state))
	return connect.NewResponse(info), nil
}

// NetworkPlanShow implements the service.
func (s NetworkPlanService) NetworkPlanShow(
	ctx context.Context, r *connect.Request[apipb.NetworkPlanShowRequest],
) (*connect.Response[apipb.NetworkPlanInfo], error) {
	return s.show(ctx, r.Msg.Nodes, false)
}

// NetworkPlanDetect implements the service.
func (s NetworkPlanService) NetworkPlanDetect(
	ctx context.Context, r *connect.Request[apipb.NetworkPlanShowRequest],
) (*connect.Response[apipb.NetworkPlanInfo], error) {
	return s.show(ctx, r.Msg.Nodes, true)
}

func describeChange(c *networks.Change) *apipb.NetworkPlanResponse {
	res := &apipb.NetworkPlanResponse{Plan: c.Plan, Changed: c.Servers}
	res.Warnings, res.CodedWarnings = messagepb.SplitAll(c.Warnings)
	res.Faults, res.CodedFaults = messagepb.SplitAll(c.Faults)
	return res
}

func testLimit(r *apipb.NetworkPlanRequest) (time.Duration, error) {
	limit := cmp.Or(time.Duration(r.LimitMs)*time.Millisecond, netplan.DefaultLimit)
	if err := netplan.CheckLimit(limit); err != nil {
		return 0, rpcerr.Invalid(err)
	}
	return limit, nil
}

// NetworkPlanCheck implements the service.
func (s NetworkPlanService) NetworkPlanCheck(
	ctx context.Context, r *connect.Request[apipb.NetworkPlanRequest],
) (*connect.Response[apipb.NetworkPlanResponse], error) {
	if _, err := testLimit(r.Msg); err != nil {
		return nil, err
	}
	scope, err := s.openToChange(ctx, r.Msg.Nodes)
	if err != nil {
		return nil, err
	}
	defer scope.Close()
	return connect.NewResponse(describeChange(scope.Complete(ctx, scope.state, r.Msg.Plan))), nil
}

// NetworkPlanApply implements the service.
func (s NetworkPlanService) NetworkPlanApply(
	ctx context.Context, r *connect.Request[apipb.NetworkPlanRequest],
) (*connect.Response[apipb.NetworkPlanResponse], error) {
	limit, err := testLimit(r.Msg)
	if err != nil {
		return nil, err
	}
	force, known := answer.DrainForces[cmp.Or(r.Msg.Force, "wait")]
	if !known {
		return nil, rpcerr.Invalid(catalog.DrainForceInvalid.Err(r.Msg.Force))
	}
	scope, err := s.openToChange(ctx, r.Msg.Nodes)
	if err != nil {
		return nil, err
	}
	defer scope.Close()
	change := scope.Complete(ctx, scope.state, r.Msg.Plan)
	res := describeChange(change)
	switch {
	case change.Faults != nil:
		err = rpcerr.Invalid(change.Faults.Err())
	case scope.m == nil:
		err = change.ApplyToNewServers(ctx, limit)
	case change.Servers == nil:
		err = networks.Record(ctx, scope.m, change.Plan)
	default:
		res.Update, err = beginNetworkChange(ctx, scope.m, change, &pb.Update{Force: force, LimitMs: limit.Milliseconds()})
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

func beginNetworkChange(ctx context.Context, m *member.Member, change *networks.Change, u *pb.Update) (*apipb.UpdateInfo, error) {
	all, err := toUpdate(m, nil)
	if err != nil {
		return nil, err
	}
	m.DB.View(func(s *pb.State) {
		u.Nodes = slices.DeleteFunc(all, func(n *pb.UpdateNode) bool { return !slices.Contains(change.Servers, cluster.NodeName(s, n.Node)) })
	})
	u.PatienceMs = cluster.DefaultUpdatePatience.Milliseconds()
	u.Network = &pb.NetworkChange{Plan: change.Plan, Portals: change.LivePortals(ctx)}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_UpdateStart{UpdateStart: &pb.UpdateStart{Update: u}}}); err != nil {
		return nil, err
	}
	return answer.Update(m.DB.Clone()), nil
}

// NetworkPlanRemove implements the service.
func (s NetworkPlanService) NetworkPlanRemove(
	ctx context.Context, r *connect.Request[apipb.NetworkPlanShowRequest],
) (*connect.Response[apipb.NetworkPlanResponse], error) {
	scope, err := s.openToChange(ctx, r.Msg.Nodes)
	if err != nil {
		return nil, err
	}
	defer scope.Close()
	plan, err := s.planOf(scope)
	if plan == nil {
		return nil, cmp.Or(err, rpcerr.NotFound(catalog.NoNetworkPlan.Err()))
	}
	if err = scope.Release(ctx, plan); err == nil && scope.m != nil {
		err = networks.Record(ctx, scope.m, nil)
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.NetworkPlanResponse{}), nil
}
