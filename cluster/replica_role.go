package cluster

import (
	"maps"
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
)

// A machine that is replicated has a record in both clusters. It may run only where that is primary, and
// only a person makes a standby primary. That raises the generation, by which the former primary knows
// that it is one no more.
//
// The two clusters share no quorum, and a cut line must not keep machines from failing over between the
// nodes of their site. So a cluster asks its peer before a start only if it was down itself: its leader
// records every few seconds that it is alive, and a gap in these records is an outage.

const (
	// aliveEvery is how often the leader of a cluster with replicated machines records that it is alive.
	aliveEvery = 5 * time.Second
	// OutageAfter is the gap between two such records from which the cluster counts as having been down.
	// It is longer than the election of a leader takes with the slowest timings.
	OutageAfter = 30 * time.Second
	// replicaRetry is how long the next point waits at most after one has failed.
	replicaRetry = 15 * time.Second
	// replicaOffEvery is how often a machine that stays off is compared with its replica at most.
	replicaOffEvery = time.Hour
	// replicaSlack is added to the lag from which a replica is late.
	replicaSlack = time.Minute
)

// The roles of a cluster for a replicated machine.
const (
	primary = pb.ReplicaRole_REPLICA_ROLE_PRIMARY
	leaving = pb.ReplicaRole_REPLICA_ROLE_LEAVING
	standby = pb.ReplicaRole_REPLICA_ROLE_STANDBY
	ended   = pb.ReplicaRole_REPLICA_ROLE_ENDED
)

// replicaPrefix begins the target of the backup jobs that send a point to a peer. No name of a target has a slash.
const replicaPrefix = "replica/"

// IsReplicaTarget reports whether the jobs with this target send points to a peer.
func IsReplicaTarget(target string) bool { return strings.HasPrefix(target, replicaPrefix) }

// Sends reports whether this cluster sends the points of a machine.
func Sends(r *pb.Replica) bool { return r.GetRole() == primary || r.GetRole() == leaving }

// replicaHolds returns why a machine may not start in this cluster, or an empty string.
func replicaHolds(s *pb.State, name string) string {
	r := s.Replicas[name]
	switch p := s.Peers[r.GetPeer()]; {
	case r.GetRole() == standby:
		return "it belongs to the cluster " + r.Peer + " now: bring it here with `clusterctl replica failover " + shell.Quote(name) + "`"
	case r.GetRole() == leaving:
		return "it is being handed over to the cluster " + r.Peer
	case r.GetRole() == primary && p.GetUnconfirmed() != 0 && p.Unconfirmed != r.Decided:
		return "this cluster was down, and " + r.Peer + " has not yet said whether it runs the machine: if you know that it does not, run `clusterctl replica peer confirm " + shell.Quote(r.Peer) + "`"
	}
	return ""
}

// Standings returns what a cluster tells a peer about the machines that they share, sorted by name.
func Standings(s *pb.State, peer string) (out []*pb.ReplicaStanding) {
	for _, name := range slices.Sorted(maps.Keys(s.Replicas)) {
		if r := s.Replicas[name]; r.Peer == peer {
			out = append(out, StandingOf(s, r))
		}
	}
	return out
}

// StandingOf returns what a cluster tells its peer about one machine.
func StandingOf(s *pb.State, r *pb.Replica) *pb.ReplicaStanding {
	g := s.Groups[r.Machine]
	return &pb.ReplicaStanding{
		Machine: r.Machine, Role: r.Role, Generation: r.Generation, EveryMs: r.EveryMs, KeepMs: r.KeepMs, Running: g != nil && !isStopped(g),
		Scheduled: FormatOf(s) >= IdentityFormat && isScheduled(s, r.Machine),
	}
}

// ReplicaLag returns how old the newest point of a replicated machine is, and from which age on it is late.
// Before the first point, the time counts from when it was enabled.
func ReplicaLag(r *pb.Replica, nowMS int64) (lag, limit time.Duration) {
	every := time.Duration(r.EveryMs) * time.Millisecond
	if r.Off {
		every = max(every, replicaOffEvery)
	}
	return time.Duration(max(0, nowMS-max(r.Point.GetAtMs(), r.SinceMs))) * time.Millisecond, 2*every + replicaSlack
}

// replicaDue reports whether the next point of a machine is to be sent.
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

// replicas returns what the leader must commit for replicated machines.
func replicas(in Input) (out []*pb.Command) {
	s, alive := in.State, false
	for _, name := range slices.Sorted(maps.Keys(s.Replicas)) {
		r := s.Replicas[name]
		alive = alive || Sends(r)
		if replicaDue(s, r, in.WallMS) {
			out = append(out, &pb.Command{Kind: &pb.Command_ReplicaDue{ReplicaDue: &pb.ReplicaDue{Machine: name}}})
		}
		if lag, limit := ReplicaLag(r, in.WallMS); lag > limit && !r.Late && r.Role != ended && !r.Abandoned {
			out = append(out, &pb.Command{Kind: &pb.Command_ReplicaLate{ReplicaLate: &pb.ReplicaLate{Machine: name}}})
		}
	}
	if since := in.WallMS - s.Alive.GetAtMs(); alive && (s.Alive.GetTerm() != in.Term || since < 0 || since >= aliveEvery.Milliseconds()) {
		out = append(out, &pb.Command{Kind: &pb.Command_SiteAlive{SiteAlive: &pb.SiteAlive{}}})
	}
	return out
}

// ReplicaPointsKept is how many of the newest points of a replica stay, as far as they are within its time.
const ReplicaPointsKept = 12

// ExpiredPoints returns which points of a replica are to be removed, by their times in the order in which
// they arrived. Within keep before the newest one, the newest ones stay, and the first one of each hour.
func ExpiredPoints(times []time.Time, keep time.Duration) (expired []int) {
	for i, at := range times[:max(len(times)-1, 0)] {
		firstOfHour := i == 0 || !at.Truncate(time.Hour).Equal(times[i-1].Truncate(time.Hour))
		if times[len(times)-1].Sub(at) > keep || !firstOfHour && i < len(times)-ReplicaPointsKept {
			expired = append(expired, i)
		}
	}
	return expired
}
