package member

import (
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// PolicySet converts a request into the command that sets a group's policy.
func (m *Member) PolicySet(r *apipb.GroupSetRequest) (*pb.GroupPolicySet, error) {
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
		m.afterSet(r, set.Policy)
	}
	if err := m.watchSet(r, set); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if r.MaxFailovers != nil || r.FailoverPeriodMs != nil || r.FailoversDefault {
		set.Fields = append(set.Fields, "failovers")
		m.failoversSet(r, set.Policy)
	}
	return set, nil
}

// afterSet fills in the groups after which a group starts. Values that the request omits are kept.
func (m *Member) afterSet(r *apipb.GroupSetRequest, p *pb.GroupPolicy) {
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
func (m *Member) failoversSet(r *apipb.GroupSetRequest, p *pb.GroupPolicy) {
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

// QuorumWithout returns a warning if losing these nodes at once would lose the quorum, and "" otherwise.
func (m *Member) QuorumWithout(s *pb.State, lost []uint64) message.Text {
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
