package cluster

import (
	"cmp"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
)

type (
	// RunBackup commits that an attempt at a job begins, makes a point of the machine, and reports
	// what came of it. Attempts is how many the job has had. Off: the machine has no process.
	RunBackup struct {
		Group      string
		Job, Epoch uint64
		Attempts   uint32
		Off        bool
	}
	// CleanBackup removes from a machine's QEMU what an attempt has left that no one continues, and
	// reports that. Off: the attempt read the machine's files, and has nothing in any QEMU.
	CleanBackup struct {
		Group          string
		Attempt, Epoch uint64
		Off            bool
	}
)

// Lane implements Action. It is not that of a storage move, beside which a backup can run: the database keeps apart what conflicts.
func (a RunBackup) Lane() string { return storageLane(a.Group) + "/backup" }

// Lane implements Action. It is the lane of RunBackup: if an attempt has begun and no action of the
// lane is in progress, no one on this node continues it.
func (a CleanBackup) Lane() string { return RunBackup{Group: a.Group}.Lane() }

// CaptureOpen reports whether a backup may have something in the QEMU of a machine, or may be reading
// its files. No migration, save, move between volumes or work on checkpoints begins until that has ended.
func CaptureOpen(g *pb.Group) bool {
	return g.GetBackups().GetAttempt() != nil && !mutant.On("moves with an open capture")
}

// BackupWaits returns why a machine cannot be backed up now, or an empty string. A backup in progress
// is interrupted by the command after which this is not empty. So this is a rule of Apply.
func BackupWaits(s *pb.State, g *pb.Group) string {
	if claim, held := claimHolding(s, g.Name, opBackup); held {
		return claim.title() + " comes first"
	}
	switch v := s.Volumes[g.Volume]; {
	case s.Nodes[g.Owner].GetState() != pb.NodeState_NODE_STATE_UP:
		return "its node is down"
	case g.Migration != nil && !yieldsInQueue(s, g.Migration.Begun), g.Saved.GetTo() != 0:
		return "it is being moved to another node"
	case g.Saving != nil:
		return "it is being saved"
	case activeStorageMove(g) != nil && !sharesDisks(g) && !yieldsInQueue(s, g.StorageMove.Begun):
		return "it is being moved to another volume"
	case checkpointsBusy(g), CheckpointsUnsettled(g) && !deletionWaitsForMove(g):
		return "its checkpoints are being changed"
	case v == nil || wantsClosed(v):
		return "its volume is in maintenance"
	case staysOff(s, g):
		return ""
	case g.Desire != pb.Desire_DESIRE_STARTED:
		return "it is being stopped"
	case g.Status.GetState() == pb.GroupState_GROUP_STATE_PAUSED:
		return "it is paused"
	case g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE || g.Status.Epoch != g.Epoch:
		return "it is being started"
	}
	return ""
}

// deletionWaitsForMove reports whether the directory of a VM lacks only the deletion of checkpoints, which is written after a move that
// may take days. The layers that a backup reads are the same with and without it.
func deletionWaitsForMove(g *pb.Group) bool {
	return g.Checkpoints.OnlyDeletions == g.Checkpoints.Revision && (g.Migration != nil || copyingStorage(g))
}

// staysOff reports whether a VM is backed up from its files: it is off, or its start is stuck and may be so for days. A replicated VM
// that waits for its peer is not, since it may run at the other site.
func staysOff(s *pb.State, g *pb.Group) bool {
	switch {
	case isStopped(g):
		return true
	case FormatOf(s) < TaskFormat || g.Status.GetEpoch() != g.Epoch || replicaHolds(s, g.Name) != "":
		return false
	case g.Status.State == pb.GroupState_GROUP_STATE_FAILED:
		return g.Restarts >= maxRestarts
	}
	_, claimed := claimHolding(s, g.Name, opStart)
	return g.Status.State == pb.GroupState_GROUP_STATE_OFFLINE && !claimed && StartHeld(s, g) != ""
}

// retryWaitsForBackup reports whether the next attempt to start a VM that keeps failing waits for its backup, which it would otherwise
// interrupt every 30 seconds. A start by an administrator does not wait.
func retryWaitsForBackup(g *pb.Group) bool {
	a := g.Backups.GetAttempt()
	return g.Restarts >= maxRestarts && a.GetOff() && a.Interrupted == ""
}

// The number of backups from one node to one target at once: defaultBackups if nothing is set, and at
// most MaxBackupsAtOnce.
const (
	defaultBackups   = 2
	MaxBackupsAtOnce = 16
)

// BackupsAtOnce returns how many machines a node backs up to a target at once.
func BackupsAtOnce(t *pb.BackupTarget) int { return int(cmp.Or(t.GetAtOnce(), defaultBackups)) }

// attemptsOn counts the attempts of a node's machines, by target.
func attemptsOn(node uint64, groups []*pb.Group) map[string]int {
	count := map[string]int{}
	for _, g := range groups {
		if a := g.Backups.GetAttempt(); a != nil && g.Owner == node {
			count[a.Target]++
		}
	}
	return count
}

// backups returns the actions of a node for the backups of its machines. The oldest jobs begin first.
func backups(s *pb.State, l Local, groups []*pb.Group) (out []Action) {
	type ready struct {
		g   *pb.Group
		job *pb.BackupJob
	}
	var line []ready
	for _, g := range groups {
		if g.Backups == nil || g.Owner != l.Node {
			continue
		}
		m, here := l.Machines[g.Name]
		switch a := g.Backups.Attempt; {
		case l.Moving[g.Name] || m.Hung || m.Ending:
		case a != nil:
			out = append(out, CleanBackup{Group: g.Name, Attempt: a.Id, Epoch: g.Epoch, Off: a.Off})
		case l.Lease && Usable(l, g.Volume) && BackupWaits(s, g) == "" && here != staysOff(s, g) && here == m.Running:
			for _, j := range g.Backups.Jobs {
				if firstFor(g, j.Target) == j && !BackupDelayed(j, l.WallMS) && BackupWaitsForPeer(s, g, j) == "" {
					line = append(line, ready{g, j})
				}
			}
		}
	}
	if len(line) == 0 {
		return out
	}
	slices.SortFunc(line, func(a, b ready) int { return cmp.Compare(a.job.Id, b.job.Id) })
	running, taken := attemptsOn(l.Node, groups), map[*pb.Group]bool{}
	for _, r := range line {
		if t := r.job.Target; !taken[r.g] && running[t] < BackupsAtOnce(s.BackupTargets[t]) {
			running[t], taken[r.g] = running[t]+1, true
			out = append(out, RunBackup{Group: r.g.Name, Job: r.job.Id, Epoch: r.g.Epoch, Attempts: r.job.Attempts, Off: staysOff(s, r.g)})
		}
	}
	return out
}

// firstFor returns the oldest job of a machine for a target.
func firstFor(g *pb.Group, target string) *pb.BackupJob {
	return findJob(g, func(j *pb.BackupJob) bool { return j.Target == target })
}

func findJob(g *pb.Group, is func(*pb.BackupJob) bool) *pb.BackupJob {
	if i := slices.IndexFunc(g.GetBackups().GetJobs(), is); i >= 0 {
		return g.Backups.Jobs[i]
	}
	return nil
}

// BackupJobOf returns a job of a machine that has not ended, or nil.
func BackupJobOf(g *pb.Group, id uint64) *pb.BackupJob {
	return findJob(g, func(j *pb.BackupJob) bool { return j.Id == id })
}

// retryDelays returns how long a job waits after each failure. It has failed after one more. Somebody
// waits for a job that was asked for, and a target may be away for some minutes in the night.
func retryDelays(j *pb.BackupJob) []time.Duration {
	if j.Schedule == "" {
		return []time.Duration{2 * time.Second, 5 * time.Second}
	}
	return []time.Duration{30 * time.Second, 5 * time.Minute, longestRetryDelay}
}

const longestRetryDelay = 20 * time.Minute

// BackupDelayed reports whether a job still waits after a failure. A wait that is longer than any delay
// means that a clock was changed, and is ignored.
func BackupDelayed(j *pb.BackupJob, nowMS int64) bool {
	left := j.NotBeforeMs - nowMS
	return left > 0 && left <= slices.Max(retryDelays(j)).Milliseconds()
}

// BackupInterrupted returns why an attempt must end without a point, or an empty string.
func BackupInterrupted(g *pb.Group, attempt uint64) string {
	if a := g.GetBackups().GetAttempt(); a.GetId() == attempt {
		return a.GetInterrupted()
	}
	return "the attempt has ended"
}

// NeedsFullBackup reports whether the next point of a machine in a target must not need an earlier one.
func NeedsFullBackup(g *pb.Group, target string) bool {
	return slices.Contains(g.Backups.GetDamaged(), target)
}
