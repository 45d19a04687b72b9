package answer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
)

// Peer describes a cluster at another site.
func Peer(s *pb.State, p *pb.Peer) *apipb.PeerInfo {
	out := &apipb.PeerInfo{
		Name: p.Name, Addresses: p.Addresses, Volume: p.Volume, Bandwidth: p.Bandwidth, Silent: p.Silent, SilentMs: p.SilentMs,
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
	out := &apipb.ReplicaInfo{
		Machine: r.Machine, Peer: r.Peer, Role: "standby", State: "current", EveryMs: r.EveryMs, KeepMs: r.KeepMs, LagMs: lag.Milliseconds(),
		Point: r.Point.GetId(), PointMs: r.Point.GetAtMs(), PointBytes: r.Point.GetStored(), Detail: cmp.Or(r.Fault, s.Peers[r.Peer].GetSilent()),
	}
	if cluster.Sends(r) {
		out.Role = "primary"
	}
	switch {
	case r.Conflict:
		out.State, out.Detail = "conflict", "it was failed over in both clusters"
	case r.Role == pb.ReplicaRole_REPLICA_ROLE_LEAVING:
		out.State = "leaving"
	case r.Abandoned:
		out.State, out.Detail = "ended", r.Peer+" no longer replicates it"
	case lag > limit:
		out.State = "late"
	case r.Point == nil:
		out.State = "first-copy"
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
			add(Critical, "peer", p.Name,
				"this cluster was down, and "+p.Name+" has not confirmed whether it has taken over any VMs"+reason(p.Silent),
				"VMs that are replicated to this peer do not start.", "Repair the link. If you know that the peer runs none of them: "+
					"clusterctl replica peer confirm "+shell.Quote(p.Name))
		} else if p.Silent != "" {
			add(Weak, "peer", p.Name, "the peer "+p.Name+" cannot be reached"+reason(p.Silent), "Replicas fall behind. VMs keep running.",
				"Check the link and the other cluster: clusterctl replica peer list")
		}
	}
	for _, r := range s.Replicas {
		name := shell.Quote(r.Machine)
		switch r.State {
		case "conflict":
			add(Critical, "replica", r.Machine, r.Machine+" was failed over in both clusters", "The VM may be running twice, "+
				"and is not replicated.", "In the cluster whose data you want to keep: clusterctl replica failover "+name+" --force")
		case "leaving":
			add(Weak, "replica", r.Machine, r.Machine+" is being handed over to "+r.Peer, "The VM is stopped, and does not start here.",
				"If this persists, repeat the failover there, or keep the VM here: clusterctl replica enable "+name)
		case "late":
			add(Weak, "replica", r.Machine, fmt.Sprintf("the replica of %s is %v behind%s",
				r.Machine, (time.Duration(r.LagMs)*time.Millisecond).Round(time.Second), reason(r.Detail)),
				"A forced failover would lose the data written in that time.", "Check the link, and the volume at the other site: "+
					"clusterctl replica list")
		}
	}
}
