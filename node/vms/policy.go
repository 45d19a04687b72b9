package vms

import (
	"context"
	"slices"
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
	"quorate/node/member"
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
	set, err := policySet(m, r.Msg)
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
	quorum := quorumWithout(m, s, lost)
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

// policySet converts a request into the command that sets a group's policy.
func policySet(m *member.Member, r *apipb.GroupSetRequest) (*pb.GroupPolicySet, error) {
	set := &pb.GroupPolicySet{Name: r.Name, Policy: &pb.GroupPolicy{}}
	names := func(field string, of *apipb.NodeNames, to *[]uint64) error {
		if of == nil {
			return nil
		}
		set.Fields = append(set.Fields, field)
		for _, name := range of.Names {
			id, err := m.NodeNamed(name)
			if err != nil {
				return err
			}
			*to = append(*to, id)
		}
		return nil
	}
	if err := names("preferred", r.Preferred, &set.Policy.Preferred); err != nil {
		return nil, err
	}
	if err := names("possible", r.Possible, &set.Policy.Possible); err != nil {
		return nil, err
	}
	if r.Priority != nil {
		p, err := cluster.ParsePriority(*r.Priority)
		if err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
		set.Fields, set.Policy.Priority = append(set.Fields, "priority"), p
	}
	if r.Failback != nil {
		if err := cluster.ParseFailback(*r.Failback, set.Policy); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
		set.Fields = append(set.Fields, "failback")
	}
	if r.After != nil || r.AfterDelayMs != nil {
		set.Fields = append(set.Fields, "after")
		afterSet(m, r, set.Policy)
	}
	if err := watchSet(m, r, set); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if r.MaxFailovers != nil || r.FailoverPeriodMs != nil || r.FailoversDefault {
		set.Fields = append(set.Fields, "failovers")
		failoversSet(m, r, set.Policy)
	}
	return set, nil
}

// afterSet fills in the groups after which a group starts. Values that the request omits are kept.
func afterSet(m *member.Member, r *apipb.GroupSetRequest, p *pb.GroupPolicy) {
	m.DB.View(func(s *pb.State) {
		was := s.Groups[r.Name].GetPolicy()
		p.After, p.AfterDelayMs = slices.Clone(was.GetAfter()), was.GetAfterDelayMs()
	})
	if r.After != nil {
		p.After = r.After.Names
		if len(p.After) == 0 {
			p.AfterDelayMs = 0
		}
	}
	if r.AfterDelayMs != nil {
		p.AfterDelayMs = *r.AfterDelayMs
	}
}

// failoversSet fills in the failover limit. Values that the request omits are kept.
func failoversSet(m *member.Member, r *apipb.GroupSetRequest, p *pb.GroupPolicy) {
	if r.FailoversDefault {
		return
	}
	m.DB.View(func(s *pb.State) {
		was := s.Groups[r.Name].GetPolicy()
		p.MaxFailovers = was.GetMaxFailovers()
		p.FailoverPeriodMs = was.GetFailoverPeriodMs()
		p.NoFailoverLimit = was.GetNoFailoverLimit()
	})
	if r.MaxFailovers != nil {
		p.MaxFailovers, p.NoFailoverLimit = *r.MaxFailovers, *r.MaxFailovers == 0
	}
	if r.FailoverPeriodMs != nil {
		p.FailoverPeriodMs = *r.FailoverPeriodMs
	}
}

// quorumWithout returns a warning if losing these nodes at once would lose the quorum, and "" otherwise.
func quorumWithout(m *member.Member, s *pb.State, lost []uint64) message.Text {
	now := m.Standing()
	had := now.Stands()
	for _, id := range lost {
		now.Here[id] = false
	}
	if !had || now.Stands() {
		return message.Text{}
	}
	var names []string
	for _, id := range lost {
		names = append(names, cluster.NodeName(s, id))
	}
	return catalog.QuorumLostWithout.With(message.ListOf(names, " and "))
}
