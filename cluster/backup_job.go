package cluster

import (
	"cmp"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

type (
	// RunBackup commits the start of a backup attempt, creates a restore point of the VM, and reports the
	// result. Attempts is the number of attempts so far. Off is true if the VM has no process.
	RunBackup struct {
		Group      string
		Job, Epoch uint64
		Attempts   uint32
		Off        bool
	}
	// CleanBackup removes the remains of an abandoned backup attempt from a VM's QEMU, and reports that. Off
	// is true if the attempt read the VM's files and left nothing in QEMU.
	CleanBackup struct {
		Group          string
		Attempt, Epoch uint64
		Off            bool
	}
)

// Lane implements Action. The lane differs from that of a storage move, which can run concurrently. The
// database prevents conflicts.
func (a RunBackup) Lane() string { return storageLane(a.Group) + "/backup" }

// Lane implements Action. It is the lane of RunBackup: if an attempt has begun and no action of the lane is
// in progress, the attempt was abandoned.
func (a CleanBackup) Lane() string { return RunBackup{Group: a.Group}.Lane() }

// CaptureOpen reports whether a backup may have state in a VM's QEMU or be reading its files. No migration,
// save, storage move or checkpoint operation begins until it has ended.
func CaptureOpen(g *pb.Group) bool {
	return g.GetBackups().GetAttempt() != nil && !mutant.On("moves with an open capture")
}

// BackupWaits returns why a VM cannot be backed up now, or an empty text. A command that makes the result
// non-empty interrupts a backup in progress, so this function is part of Apply's rules.
func BackupWaits(s *pb.State, g *pb.Group) message.Text {
	if claim, held := blockingClaim(s, g.Name, opBackup); held {
		return catalog.TaskComesFirst.With(claim.title())
	}
	switch v := s.Volumes[g.Volume]; {
	case s.Nodes[g.Owner].GetState() != pb.NodeState_NODE_STATE_UP:
		return catalog.ItsNodeIsDown.With()
	case g.Migration != nil && !yieldsInQueue(s, g.Migration.Begun), g.Saved.GetTo() != 0:
		return catalog.MovingToAnotherNode.With()
	case shuttingDown(s):
		return catalog.BecauseShutDown.With()
	case g.Control != nil:
		return catalog.ControlInProgress.With(controlState(g.Control))
	case g.Saving != nil:
		return catalog.BeingSaved.With()
	case filling(g):
		return catalog.DisksBeingCopied.With()
	case activeStorageMove(g) != nil && !sharesDisks(g) && !yieldsInQueue(s, g.StorageMove.Begun):
		return catalog.MovingToAnotherVolume.With()
	case checkpointsBusy(g), CheckpointsUnsettled(g) && !deletionWaitsForMove(g):
		return catalog.CheckpointsBeingChanged.With()
	case v == nil || ClosedVolume(s, g) != "":
		return catalog.ItsVolumeInMaintenance.With()
	case staysOff(s, g):
		return message.Text{}
	case g.Desire != pb.Desire_DESIRE_STARTED:
		return catalog.BeingStopped.With()
	case g.Status.GetState() == pb.GroupState_GROUP_STATE_PAUSED:
		return catalog.IsPaused.With()
	case g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE || g.Status.Epoch != g.Epoch:
		return catalog.BeingStarted.With()
	}
	return message.Text{}
}

// deletionWaitsForMove reports whether the only unwritten change to a VM's checkpoint list is a deletion that
// waits for a storage move, which may take days. A backup reads the same layers either way.
func deletionWaitsForMove(g *pb.Group) bool {
	return g.Checkpoints.OnlyDeletions == g.Checkpoints.Revision && (g.Migration != nil || copyingStorage(g))
}

// staysOff reports whether a VM is backed up from its files: it is off, or its start is stuck and may be so for days. A replicated VM
// that waits for its peer is not, since it may run at the other site.
func staysOff(s *pb.State, g *pb.Group) bool {
	switch {
	case isStopped(g):
		return true
	case FormatOf(s) < TaskFormat || g.Status.GetEpoch() != g.Epoch || !replicaHolds(s, g.Name).IsZero():
		return false
	case g.Status.State == pb.GroupState_GROUP_STATE_FAILED:
		return g.Restarts >= maxRestarts
	}
	_, claimed := blockingClaim(s, g.Name, opStart)
	return g.Status.State == pb.GroupState_GROUP_STATE_OFFLINE && !claimed && !StartHeld(s, g).IsZero()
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

// BackupsAtOnce returns how many VMs a node backs up to a target at once.
func BackupsAtOnce(t *pb.BackupTarget) int { return int(cmp.Or(t.GetAtOnce(), defaultBackups)) }

// attemptsOn counts the attempts of a node's VMs, by target.
func attemptsOn(node uint64, groups []*pb.Group) map[string]int {
	count := map[string]int{}
	for _, g := range groups {
		if a := g.Backups.GetAttempt(); a != nil && g.Owner == node {
			count[a.Target]++
		}
	}
	return count
}

// backupActions returns the actions of a node for the backups of its VMs. The oldest jobs begin first.
func backupActions(s *pb.State, l Local, groups []*pb.Group) (out []Action) {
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
		case l.Lease && volumesUsable(l, g) && BackupWaits(s, g).IsZero() && here != staysOff(s, g) && here == m.Running:
			for _, j := range g.Backups.Jobs {
				if firstFor(g, j.Target) == j && !BackupDelayed(j, l.WallMS) && BackupWaitsForPeer(s, g, j).IsZero() {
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

// firstFor returns the oldest job of a VM for a target.
func firstFor(g *pb.Group, target string) *pb.BackupJob {
	return findJob(g, func(j *pb.BackupJob) bool { return j.Target == target })
}

func findJob(g *pb.Group, is func(*pb.BackupJob) bool) *pb.BackupJob {
	if i := slices.IndexFunc(g.GetBackups().GetJobs(), is); i >= 0 {
		return g.Backups.Jobs[i]
	}
	return nil
}

// BackupJobOf returns a job of a VM that has not ended, or nil.
func BackupJobOf(g *pb.Group, id uint64) *pb.BackupJob {
	return findJob(g, func(j *pb.BackupJob) bool { return j.Id == id })
}

// retryDelays returns the delay after each failure of a job; one more failure fails the job. A user is
// waiting for a manual job, whereas a scheduled job should survive a target that is down for some minutes.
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

// BackupInterrupted returns why an attempt must end without a restore point, or an empty text.
func BackupInterrupted(g *pb.Group, attempt uint64) message.Text {
	if a := g.GetBackups().GetAttempt(); a.GetId() == attempt {
		return a.GetCodedInterrupted().Text(a.GetInterrupted())
	}
	return catalog.AttemptHasEnded.With()
}

// NeedsFullBackup reports whether a VM's next backup to a target must be a full one.
func NeedsFullBackup(g *pb.Group, target string) bool {
	return slices.Contains(g.Backups.GetDamaged(), target)
}
