package metrics

import (
	"time"

	"quorate/cluster/answer"
	pb "quorate/cluster/clusterpb"
)

var (
	replicaLag   = desc("replica_lag_seconds", "Age of the newest restore point of a replicated VM.", "vm", "peer", "role")
	replicaLate  = desc("replica_late", "1 if the replication lag exceeds twice the interval plus a minute.", "vm", "peer", "role")
	replicaBytes = desc("replica_latest_bytes", "Size of the newest restore point: bytes sent at the primary, bytes stored at the standby.",
		"vm", "peer", "role")
	peerUp = desc("peer_reachable", "1 if the cluster at another site answers.", "peer")
)

// replicas collects the replication metrics. All nodes export them, because no node owns a standby's VM.
func (s *sample) replicas(db *pb.State) {
	for _, r := range answer.Replicas(db, time.Now()) {
		s.gauge(replicaLag, float64(r.LagMs)/1000, r.Machine, r.Peer, r.Role)
		s.gauge(replicaLate, boolValue(r.State == "late"), r.Machine, r.Peer, r.Role)
		s.gauge(replicaBytes, float64(r.PointBytes), r.Machine, r.Peer, r.Role)
	}
	for _, p := range db.Peers {
		s.gauge(peerUp, boolValue(p.Silent == ""), p.Name)
	}
}
