package cluster

import (
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// replicaYieldsAfter is how long a transfer to a peer may hold up a backup. Most transfers have ended by then, but the first one of a
// VM may take days.
const replicaYieldsAfter = 10 * time.Second

// replicaYields returns the actions that interrupt a node's replication transfers that block a backup. The
// last transfer of a planned failover is not interrupted, because the VM is off until it completes.
func replicaYields(s *pb.State, l Local, groups []*pb.Group) (out []Action) {
	for _, g := range groups {
		a := g.GetBackups().GetAttempt()
		if a == nil || !IsReplicaTarget(a.Target) || a.Interrupted != "" || g.Owner != l.Node {
			continue
		}
		ran := time.Duration(l.WallMS-BackupJobOf(g, a.Job).GetBegunMs()) * time.Millisecond
		if ran.Abs() < replicaYieldsAfter || s.Replicas[g.Name].GetRole() == leaving || OverlapOf(opReplication, opBackup) != Interrupts {
			continue
		}
		if readyBackup(s, l, g, groups, func(*pb.BackupJob) bool { return true }) != nil {
			yield := &pb.Command_ReplicaYield{ReplicaYield: &pb.ReplicaYield{Machine: g.Name, Attempt: a.Id}}
			out = append(out, Report{What: "yield/" + g.Name, Command: &pb.Command{Kind: yield}})
		}
	}
	return out
}

func (d *Database) replicaYield(k *pb.ReplicaYield) *pb.Result {
	g := d.s.Groups[k.Machine]
	if a := g.GetBackups().GetAttempt(); a == nil || a.Id != k.Attempt || !IsReplicaTarget(a.Target) {
		return refuse(pb.Code_CODE_STALE, catalog.ReplicationAttemptEnded.With(k.Attempt, k.Machine))
	}
	d.interruptBackup(g, catalog.BackupComesFirst.With())
	return ok()
}
