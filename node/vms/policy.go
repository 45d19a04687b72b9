package vms

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
)

// GroupSet implements the service.
func (h *Handlers) GroupSet(
	ctx context.Context, r *connect.Request[apipb.GroupSetRequest],
) (*connect.Response[apipb.GroupSetResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	set, err := m.PolicySet(r.Msg)
	if err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupPolicySet{GroupPolicySet: set}}); err != nil {
		return nil, err
	}
	g, err := m.GroupInfo(r.Msg.Name)
	return connect.NewResponse(&apipb.GroupSetResponse{Group: g}), err
}

// RuleSet implements the service.
func (h *Handlers) RuleSet(
	ctx context.Context, r *connect.Request[apipb.RuleSetRequest],
) (*connect.Response[apipb.RuleSetResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	rule := r.Msg.GetRule()
	a := &pb.Affinity{Name: rule.GetName(), Hard: rule.GetStrict(), Groups: rule.GetGroups()}
	switch rule.GetKind() {
	case "apart":
		a.Kind = pb.AffinityKind_AFFINITY_KIND_APART
	case "together":
		a.Kind = pb.AffinityKind_AFFINITY_KIND_TOGETHER
	default:
		return nil, rpcerr.Invalid(catalog.RuleKindInvalid.Err(rule.GetKind()))
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AffinitySet{AffinitySet: &pb.AffinitySet{Affinity: a}}}); err != nil {
		return nil, err
	}
	res := &apipb.RuleSetResponse{}
	m.DB.View(func(s *pb.State) {
		if have := s.Affinities[a.Name]; have != nil {
			res.Rule = answer.Rule(s, have)
		}
	})
	return connect.NewResponse(res), nil
}

// RuleRemove implements the service.
func (h *Handlers) RuleRemove(
	ctx context.Context, r *connect.Request[apipb.RuleRemoveRequest],
) (*connect.Response[apipb.RuleRemoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	_, err = m.Propose(ctx, &pb.Command{Kind: &pb.Command_AffinityRemove{AffinityRemove: &pb.AffinityRemove{Name: r.Msg.Name}}})
	return connect.NewResponse(&apipb.RuleRemoveResponse{}), err
}

// Explain implements the service.
func (h *Handlers) Explain(
	ctx context.Context, r *connect.Request[apipb.ExplainRequest],
) (*connect.Response[apipb.ExplainResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	s := m.DB.Clone()
	g := s.Groups[r.Msg.Group]
	if g == nil {
		return nil, rpcerr.NotFound(catalog.NotHighlyAvailable.Err(r.Msg.Group))
	}
	p := cluster.ExplainGroup(s, g, time.Now())
	why := p.CodedWhy.Or(p.Why)
	notes := cluster.Notes(s, g, time.Now())
	res := &apipb.ExplainResponse{
		Group: answer.Group(s, g), Best: p.Name, Why: why.String(), CodedWhy: messagepb.Of(why),
		Notes: message.Strings(notes), CodedNotes: messagepb.AllOf(notes),
	}
	for _, n := range p.Rejected {
		why := n.CodedWhy.Or(n.Why)
		res.Nodes = append(res.Nodes, &apipb.NodeVerdict{Node: n.Node, Why: why.String(), CodedWhy: messagepb.Of(why)})
	}
	return connect.NewResponse(res), nil
}

// Plan implements the service.
func (h *Handlers) Plan(ctx context.Context, r *connect.Request[apipb.PlanRequest]) (*connect.Response[apipb.PlanResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	if r.Msg.AllNetworks || len(r.Msg.Networks) > 0 {
		return planOutage(m, r.Msg)
	}
	var lost []uint64
	for _, name := range r.Msg.Lost {
		id, err := m.NodeNamed(name)
		if err != nil {
			return nil, err
		}
		lost = append(lost, id)
	}
	s := m.DB.Clone()
	plan, err := cluster.PlanLoss(s, lost, time.Now())
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	quorum := m.QuorumWithout(s, lost)
	res := &apipb.PlanResponse{Quorum: quorum.String(), CodedQuorum: messagepb.Of(quorum)}
	res.FailoverWait, res.CodedFailoverWait = messagepb.Split(m.FailoverWait(s, lost))
	for _, l := range plan {
		why := l.CodedWhy.Or(l.Why)
		item := &apipb.PlanItem{
			Name: l.Group, Kind: answer.PlanKind(s.Groups[l.Group]), From: cluster.NodeName(s, l.From), To: cluster.NodeName(s, l.To),
			Why: why.String(), CodedWhy: messagepb.Of(why), Off: !l.Starts && l.Volume == "",
		}
		if l.Volume != "" {
			item.Name, item.Kind = l.Volume, "volume"
		}
		res.Items = append(res.Items, item)
	}
	return connect.NewResponse(res), nil
}
