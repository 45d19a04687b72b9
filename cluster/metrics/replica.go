package metrics

import (
	"time"

	"quorate/cluster/answer"
	pb "quorate/cluster/clusterpb"
)

var (
	replicaLag   = desc("replica_lag_seconds", "Age of the newest point of a replicated machine.", "vm", "peer", "role")
	replicaLate  = desc("replica_late", "1 if that is more than twice its interval and a minute.", "vm", "peer", "role")
	replicaBytes = desc("replica_latest_bytes", "What that point took: on the line at the primary, on the volume at the standby.", "vm", "peer", "role")
	peerUp       = desc("peer_reachable", "1 if the cluster at another site answers.", "peer")
)

// replicas are the same on all nodes: a standby has no machine on any of them.
func (s *sample) replicas(db *pb.State) {
	for _, r := range answer.Replicas(db, time.Now()) {
		s.gauge(replicaLag, float64(r.LagMs)/1000, r.Machine, r.Peer, r.Role)
		s.gauge(replicaLate, is(r.State == "late"), r.Machine, r.Peer, r.Role)
		s.gauge(replicaBytes, float64(r.PointBytes), r.Machine, r.Peer, r.Role)
	}
	for _, p := range db.Peers {
		s.gauge(peerUp, is(p.Silent == ""), p.Name)
	}
}
