package cluster

import (
	"maps"
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A replicated VM has a record in both clusters. It may run only in the primary cluster, and only an operator
// promotes a standby. Promotion increments the generation, which tells the former primary that it was
// replaced.
//
// The two clusters share no quorum, and a broken link must not keep VMs from failing over within their site.
// So a cluster asks its peer before a start only if it was down itself: its leader records every few seconds
// that it is alive, and a gap in these records is an outage.

const (
	// aliveEvery is how often the leader of a cluster with replicated VMs records that it is alive.
	aliveEvery = 5 * time.Second
	// OutageAfter is the gap between two liveness records from which the cluster is considered to have been
	// down. It is longer than a leader election with the slowest timings.
	OutageAfter = 30 * time.Second
	// replicaRetry is the longest delay before a failed replication is retried.
	replicaRetry = 15 * time.Second
	// replicaOffEvery is the shortest interval at which a stopped VM is compared with its replica.
	replicaOffEvery = time.Hour
	// replicaSlack is added to the lag from which a replica is late.
	replicaSlack = time.Minute
)

// The roles of a cluster for a replicated VM.
const (
	primary = pb.ReplicaRole_REPLICA_ROLE_PRIMARY
	leaving = pb.ReplicaRole_REPLICA_ROLE_LEAVING
	standby = pb.ReplicaRole_REPLICA_ROLE_STANDBY
	ended   = pb.ReplicaRole_REPLICA_ROLE_ENDED
)

// replicaPrefix is the prefix of the target of backup jobs that send a restore point to a peer. The name of a
// real backup target cannot contain a slash.
const replicaPrefix = "replica/"

// IsReplicaTarget reports whether the jobs with this target send restore points to a peer.
func IsReplicaTarget(target string) bool { return strings.HasPrefix(target, replicaPrefix) }

// Sends reports whether this cluster sends the restore points of a VM.
func Sends(r *pb.Replica) bool { return r.GetRole() == primary || r.GetRole() == leaving }

// replicaHolds returns why a VM may not start in this cluster, or an empty string.
func replicaHolds(s *pb.State, name string) message.Text {
	r := s.Replicas[name]
	switch p := s.Peers[r.GetPeer()]; {
	case r.GetRole() == standby:
		return catalog.BelongsToPeerNow.With(r.Peer, name)
	case r.GetRole() == leaving:
		return catalog.BeingHandedOver.With(r.Peer)
	case r.GetRole() == primary && p.GetUnconfirmed() != 0 && p.Unconfirmed != r.Decided:
		return catalog.PeerHasNotConfirmed.With(r.Peer)
	}
	return message.Text{}
}

// Standings returns the statuses that a cluster reports to a peer for the VMs that they share, sorted by
// name.
func Standings(s *pb.State, peer string) (out []*pb.ReplicaStanding) {
	for _, name := range slices.Sorted(maps.Keys(s.Replicas)) {
		if r := s.Replicas[name]; r.Peer == peer {
			out = append(out, StandingOf(s, r))
		}
	}
	return out
}

// StandingOf returns the status that a cluster reports to its peer for one VM.
func StandingOf(s *pb.State, r *pb.Replica) *pb.ReplicaStanding {
	g := s.Groups[r.Machine]
	return &pb.ReplicaStanding{
		Machine: r.Machine, Role: r.Role, Generation: r.Generation, EveryMs: r.EveryMs, KeepMs: r.KeepMs, Running: g != nil && !isStopped(g),
		Scheduled: FormatOf(s) >= IdentityFormat && isScheduled(s, r.Machine),
	}
}

// ReplicaLag returns the age of a replicated VM's newest restore point, and the age at which the replica is
// considered late. Before the first restore point, the age is measured from when replication was enabled.
func ReplicaLag(r *pb.Replica, nowMS int64) (lag, limit time.Duration) {
	return replicaLag(withNewestRules, r, nowMS)
}

func replicaLag(s *pb.State, r *pb.Replica, nowMS int64) (lag, limit time.Duration) {
	every := time.Duration(r.EveryMs) * time.Millisecond
	if r.Off {
		every = max(every, replicaOffEvery)
	}
	from := max(r.Point.GetAtMs(), r.SinceMs)
	if r.Point != nil && knownInFuture(s, r.SinceMs, nowMS) {
		from = r.Point.AtMs
	}
	lagMS := max(0, nowMS-from)
	if knownInFuture(s, from, nowMS) { // the age is unknown, so the replica is not current
		lagMS = from - nowMS
	}
	return time.Duration(lagMS) * time.Millisecond, 2*every + replicaSlack
}

// replicaDue reports whether the next restore point of a VM is due.
func replicaDue(s *pb.State, r *pb.Replica, nowMS int64) bool {
	g := s.Groups[r.Machine]
	if g == nil || !Sends(r) || r.Final || firstFor(g, replicaPrefix+r.Peer) != nil {
		return false
	}
	every := time.Duration(r.EveryMs) * time.Millisecond
	switch {
	case r.Fault != "":
		every = min(every, replicaRetry)
	case r.Role == leaving:
		return isStopped(g)
	case r.Off && isStopped(g):
		every = max(every, replicaOffEvery)
	}
	since := nowMS - r.DueMs
	return since >= every.Milliseconds() || since < -OutageAfter.Milliseconds() // a clock was changed
}

// replicaCommands returns the commands that the leader must commit for replicated VMs.
func replicaCommands(in Input) (out []*pb.Command) {
	s, alive := in.State, false
	for _, name := range slices.Sorted(maps.Keys(s.Replicas)) {
		r := s.Replicas[name]
		alive = alive || Sends(r)
		if replicaDue(s, r, in.WallMS) {
			out = append(out, &pb.Command{Kind: &pb.Command_ReplicaDue{ReplicaDue: &pb.ReplicaDue{Machine: name}}})
		}
		if lag, limit := replicaLag(s, r, in.WallMS); lag > limit && !r.Late && r.Role != ended && !r.Abandoned {
			out = append(out, &pb.Command{Kind: &pb.Command_ReplicaLate{ReplicaLate: &pb.ReplicaLate{Machine: name}}})
		}
	}
	if since := in.WallMS - s.Alive.GetAtMs(); alive && (s.Alive.GetTerm() != in.Term || since < 0 || since >= aliveEvery.Milliseconds()) {
		out = append(out, &pb.Command{Kind: &pb.Command_SiteAlive{SiteAlive: &pb.SiteAlive{}}})
	}
	return out
}

// ReplicaPointsKept is how many of a replica's newest restore points are kept, if they are within its
// retention time.
const ReplicaPointsKept = 12

// ExpiredPoints returns the indexes of a replica's restore points to remove, given their times in order of
// arrival. Within keep before the newest one, it retains the most recent ones and the first of each hour.
func ExpiredPoints(times []time.Time, keep time.Duration) (expired []int) {
	for i, at := range times[:max(len(times)-1, 0)] {
		firstOfHour := i == 0 || !at.Truncate(time.Hour).Equal(times[i-1].Truncate(time.Hour))
		if times[len(times)-1].Sub(at) > keep || !firstOfHour && i < len(times)-ReplicaPointsKept {
			expired = append(expired, i)
		}
	}
	return expired
}
