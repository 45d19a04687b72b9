package member

import (
	"slices"
	"time"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/quorum"
)

// Status returns the status of the whole cluster as this node sees it.
func (m *Member) Status() *apipb.StatusResponse { return m.statusOf(m.DB.Clone()) }

// StatusWithVerdict is Status with the problems and the verdict. stale means that the replica may be outdated.
func (m *Member) StatusWithVerdict(stale bool) *apipb.StatusResponse {
	s := m.DB.Clone()
	res := m.statusOf(s)
	res.Stale = stale
	if stale {
		answer.AddOwnOutage(res, LapseOf(m.NodedStatus()))
	}
	answer.AddVerdict(res, s, time.Now())
	return res
}

func (m *Member) statusOf(s *pb.State) *apipb.StatusResponse {
	if s.Cluster == nil {
		return &apipb.StatusResponse{
			Cluster: &apipb.ClusterInfo{Id: m.ID.ClusterID}, Quorum: &apipb.QuorumInfo{State: "lost"}, AnsweredBy: m.ID.NodeName,
		}
	}
	p, err := cluster.ProfileOf(s)
	if err != nil {
		p = m.Agent.Profile
	}
	res := &apipb.StatusResponse{
		Cluster:    answer.Cluster(s),
		Quorum:     m.QuorumInfo(s),
		AnsweredBy: m.ID.NodeName, Portals: s.Portals,
		Profile: &apipb.Profile{
			Name: p.Name, RaftHeartbeatMs: p.Tick.Milliseconds(), ElectionMs: p.Election.Milliseconds(),
			WitnessHeartbeatMs: p.WitnessBeat.Milliseconds(), ChallengeMs: p.Challenge.Milliseconds(),
			LeaseHeartbeatMs: p.LeaseBeat.Milliseconds(), LeaseMs: p.Lease.Milliseconds(),
			Pending: cluster.Unsettled(s),
		},
	}
	answer.AddObjects(res, s, m.Raft.Status().Voters, time.Now())
	return res
}

// QuorumInfo returns the status of the quorum and the votes.
func (m *Member) QuorumInfo(s *pb.State) *apipb.QuorumInfo {
	v, standing := m.Votes(), m.Standing()
	q := &apipb.QuorumInfo{
		Mode: cluster.ModeOf(s.Quorum.Mode), Have: int32(v.Have), Needed: int32(v.Needed), Total: int32(v.Total), Why: s.Quorum.Why,
		CodedWhy: s.Quorum.CodedWhy,
		Survives: int32(standing.Survives()), Leader: cluster.NodeName(s, m.LeaderNode()),
		Witness: &apipb.Witness{State: "none"}, Votes: m.voteInfo(s, standing),
	}
	for _, id := range standing.Fatal() {
		q.NotSurvived = append(q.NotSurvived, answer.VoterName(s, id))
	}
	switch {
	case !standing.Stands():
		q.State = "lost"
	case v.Have < v.Total || len(s.Nodes) > 1 && q.Survives == 0:
		q.State = "at-risk"
	default:
		q.State = "ok"
	}
	if cluster.HasWitness(s.Quorum) {
		q.Witness = m.witnessInfo(s)
		host := m.WitnessHost(s.Quorum.WitnessVoter)
		q.FailoverWait, q.CodedFailoverWait = messagepb.Split(failoverWait(s, standing, host, []uint64{host}))
	}
	return q
}

// witnessInfo returns the location and the host of the witness.
func (m *Member) witnessInfo(s *pb.State) *apipb.Witness {
	host := m.WitnessHost(s.Quorum.WitnessVoter)
	w := &apipb.Witness{
		Disk: s.Disks[s.Quorum.WitnessDisk].GetName(), Share: s.Quorum.WitnessShare, State: "offline", Host: cluster.NodeName(s, host),
	}
	if host != 0 {
		w.State = "online"
	}
	return w
}

// voteInfo reports for every member whether it has a vote, and why.
func (m *Member) voteInfo(s *pb.State, standing quorum.Standing) []*apipb.Vote {
	e := cluster.ElectorateOf(s, standing.Now, func(id uint64) bool { return standing.Here[id] })
	e.Leader = m.LeaderNode()
	want := quorum.Assign(e)
	var out []*apipb.Vote
	tell := func(id uint64, site string) {
		v := &apipb.Vote{
			Name: answer.VoterName(s, id), Witness: id >= cluster.FirstWitness, Vote: slices.Contains(standing.Now.Voters, id),
			Here: standing.Here[id], Why: string(want.Why[id]), Site: site,
		}
		switch wanted := slices.Contains(want.Voters, id); {
		case !standing.Stands():
			v.Why, v.CodedWhy = messagepb.Split(catalog.VotesNeedMajority.With())
		case wanted && !v.Vote:
			v.Why, v.CodedWhy = messagepb.Split(catalog.VoteAfterCatchingUp.With())
		case !wanted && v.Vote:
			v.Why, v.CodedWhy = messagepb.Split(catalog.AboutToLoseVote.With(v.CodedWhy.Text(v.Why)))
		}
		out = append(out, v)
	}
	for _, n := range e.Nodes {
		tell(n.ID, n.Site)
	}
	if e.Witness != 0 {
		tell(e.Witness, "")
	}
	return out
}
