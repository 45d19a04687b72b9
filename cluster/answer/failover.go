package answer

import (
	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message/messagepb"
)

// Failover describes a failover record with its parts. named is the profile to use if the database specifies
// none.
func Failover(s *pb.State, r *pb.FailoverRecord, named cluster.Profile) *apipb.FailoverInfo {
	if p, err := cluster.ProfileOf(s); err == nil {
		named = p
	}
	out := &apipb.FailoverInfo{
		Id: r.Id, Node: r.Name, Reason: r.Reason, CodedReason: r.CodedReason, Profile: cluster.FailoverProfile(r, named).Name,
		FoundMs: r.Found.GetAtMs(), FencedMs: r.Fenced.GetAtMs(), Count: r.Count,
	}
	if r.SilentMs > 0 {
		out.HeardMs = r.Found.GetAtMs() - r.SilentMs
	}
	for _, p := range r.Proofs {
		text := cluster.DescribeProof(p.Kind, p.Disk)
		out.Proofs = append(out.Proofs, &apipb.FailoverProofInfo{AtMs: p.At.GetAtMs(), Text: text.String(), CodedText: messagepb.Of(text)})
	}
	for _, g := range r.Groups {
		out.Groups = append(out.Groups, &apipb.FailoverGroupInfo{
			Name: g.Name, To: cluster.NodeName(s, g.To), PlacedMs: g.Placed.GetAtMs(), StartingMs: g.Starting.GetAtMs(),
			OnlineMs: g.Online.GetAtMs(),
			Standing: cluster.FailoverStanding(s, g),
		})
	}
	for _, p := range cluster.FailoverParts(r, named) {
		out.Parts = append(out.Parts, &apipb.FailoverPartInfo{
			Part: p.What, Group: p.Group, TookMs: p.Took.Milliseconds(), TargetMs: p.Target.Milliseconds(), TwoClocks: p.Clocks,
		})
	}
	return out
}
