package answer

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/evidence"
	"quorate/cluster/rules/promise"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
)

// Peer describes a cluster at another site.
func Peer(s *pb.State, p *pb.Peer) *apipb.PeerInfo {
	out := &apipb.PeerInfo{
		Name: p.Name, Addresses: p.Addresses, Volume: p.Volume, Bandwidth: p.Bandwidth, Silent: p.Silent, CodedSilent: p.CodedSilent,
		SilentMs: p.SilentMs,
	}
	for _, r := range s.Replicas {
		switch {
		case r.Peer != p.Name:
		case cluster.Sends(r):
			out.Sent++
			out.Unconfirmed = out.Unconfirmed || p.Unconfirmed != 0 && p.Unconfirmed != r.Decided
		case r.Role == pb.ReplicaRole_REPLICA_ROLE_STANDBY:
			out.Received++
		}
	}
	return out
}

// Peers describes all peers, sorted by name.
func Peers(s *pb.State) (out []*apipb.PeerInfo) {
	for _, name := range slices.Sorted(maps.Keys(s.Peers)) {
		out = append(out, Peer(s, s.Peers[name]))
	}
	return out
}

// Replica describes a replicated VM.
func Replica(s *pb.State, r *pb.Replica, now time.Time) *apipb.ReplicaInfo {
	lag, limit := cluster.ReplicaLag(r, now.UnixMilli())
	detail := cmp.Or(r.CodedFault.Text(r.Fault), s.Peers[r.Peer].GetCodedSilent().Text(s.Peers[r.Peer].GetSilent()))
	out := &apipb.ReplicaInfo{
		Machine: r.Machine, Peer: r.Peer, Role: "standby", State: "current", EveryMs: r.EveryMs, KeepMs: r.KeepMs, LagMs: lag.Milliseconds(),
		Point: r.Point.GetId(), PointMs: r.Point.GetAtMs(), PointBytes: r.Point.GetStored(), Detail: detail.String(),
		CodedDetail: messagepb.Of(detail),
	}
	if cluster.Sends(r) {
		out.Role = "primary"
	}
	switch {
	case r.Conflict:
		detail := catalog.FailedOverTwice.With()
		out.State = "conflict"
		out.Detail, out.CodedDetail = detail.String(), messagepb.Of(detail)
	case r.Role == pb.ReplicaRole_REPLICA_ROLE_LEAVING:
		out.State = "leaving"
	case r.Abandoned:
		detail := catalog.PeerStoppedReplicating.With(r.Peer)
		out.State = "ended"
		out.Detail, out.CodedDetail = detail.String(), messagepb.Of(detail)
	case lag > limit:
		out.State = "late"
	case r.Point == nil:
		out.State = "first-copy"
	case promise.GoesUnchecked(s, r):
		if s.Groups[r.Machine].GetCheck().GetRecentSettings() {
			out.State = "unconfirmed"
			out.Detail, out.CodedDetail = messagepb.Split(catalog.PeerDoesNotCheck.With(r.Peer))
		}
	case evidence.OfReplica(r).GetFault() != "":
		out.State = "unusable"
		out.Detail, out.CodedDetail = r.Check.Fault, r.Check.CodedFault
	}
	return out
}

// Replicas describes all replicated VMs, sorted by name.
func Replicas(s *pb.State, now time.Time) (out []*apipb.ReplicaInfo) {
	for _, name := range slices.Sorted(maps.Keys(s.Replicas)) {
		if r := s.Replicas[name]; r.Role != pb.ReplicaRole_REPLICA_ROLE_ENDED {
			out = append(out, Replica(s, r, now))
		}
	}
	return out
}

func replicaProblems(s *apipb.StatusResponse, add problemAdder) {
	for _, p := range s.Peers {
		if p.Unconfirmed {
			add(p.Name, catalog.PeerUnconfirmed.With(p.Name, reason(p.CodedSilent.Text(p.Silent))))
		} else if p.Silent != "" {
			add(p.Name, catalog.PeerUnreachable.With(p.Name, reason(p.CodedSilent.Text(p.Silent))))
		}
	}
	for _, r := range s.Replicas {
		switch r.State {
		case "conflict":
			add(r.Machine, catalog.ReplicaInConflict.With(r.Machine))
		case "leaving":
			add(r.Machine, catalog.ReplicaLeaving.With(r.Machine, r.Peer))
		case "late":
			add(r.Machine, catalog.ReplicaBehind.With(r.Machine, (time.Duration(r.LagMs)*time.Millisecond).Round(time.Second),
				reason(r.CodedDetail.Text(r.Detail))))
		}
	}
}
