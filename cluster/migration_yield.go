package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A migration or a storage move may wait in its queue for days. From TaskFormat on, the VM is backed up, replicated and changed
// meanwhile. The move interrupts a backup only when it leaves the queue, and it leaves the queue only when no change is in progress.
// A slow migration returns to the queue for a backup, since the two cannot run at the same time.

const (
	// migrationYieldsAfter is how long a migration copies before its rate is judged.
	migrationYieldsAfter = 10 * time.Second
	// slowMigration is the remaining time from which a migration is worth repeating for a backup.
	slowMigration = 30 * time.Second
)

// yieldsInQueue reports whether a move lets backups and changes pass, because it has not begun.
func yieldsInQueue(s *pb.State, begun bool) bool { return !begun && FormatOf(s) >= TaskFormat }

// keepsInQueue returns the operation that keeps a migration or storage move in its queue. That includes a
// change that is still waiting, because the move would delay it until it is refused.
func keepsInQueue(s *pb.State, g *pb.Group, op pb.Operation) (activity, bool) {
	if claim, held := blockingClaim(s, g.Name, op); held {
		return claim, true
	}
	if FormatOf(s) < TaskFormat {
		return activity{}, false
	}
	for _, a := range claimsOn(s, g.Name) {
		if a.queued && inQueue.overlaps.beside.has(a.op) {
			return a, true
		}
	}
	j := BackupJobOf(g, g.Migration.GetYieldedTo())
	if op != opMigration || j == nil || j.NotBeforeMs != 0 || draining(s.Nodes[g.Owner]) {
		return activity{}, false // a backup that has failed is retried after the migration
	}
	for _, a := range activitiesOf(s, g) {
		if a.op == opBackup && a.ref == j.Id {
			return a, true
		}
	}
	return activity{}, false
}

// staysQueued reports whether a move must not propose to leave its queue.
func staysQueued(s *pb.State, g *pb.Group, op pb.Operation) bool {
	_, kept := keepsInQueue(s, g, op)
	return kept || FormatOf(s) < TaskFormat && CaptureOpen(g)
}

// mayPrepare reports whether the target of a queued migration may be started ahead of its turn. Preparing
// occupies the VM's lane and freezes its settings.
func mayPrepare(s *pb.State, g *pb.Group) bool {
	return FormatOf(s) < TaskFormat || !CaptureOpen(g) && len(g.Backups.GetJobs()) == 0 && !staysQueued(s, g, opMigration)
}

// migrationYields returns the action that ends the current attempt of a migration from this node, if another operation needs the VM.
func migrationYields(s *pb.State, h *Holdings, l Local, g *pb.Group) []Action {
	switch {
	case FormatOf(s) < TaskFormat:
	case CaptureOpen(g), !g.Migration.Begun && !mayPrepare(s, g):
		return []Action{CancelMove{Group: g.Name, Yield: true}} // only its target is prepared
	case g.Migration.Begun && isSlowMigration(s, g, l.WallMS):
		// Scheduled backups interrupt a migration only once, so that they cannot starve it.
		j := readyBackup(s, l, g, h.of(l.Node).groups, func(j *pb.BackupJob) bool { return j.Schedule == "" || g.Migration.YieldedTo == 0 })
		if j != nil {
			return []Action{CancelMove{Group: g.Name, Yield: true, Backup: j.Id}}
		}
	}
	return nil
}

// isSlowMigration reports whether a migration is less than half done and needs long for the rest. Migrations
// for a drain are excluded, because node maintenance must not wait for a backup.
func isSlowMigration(s *pb.State, g *pb.Group, nowMS int64) bool {
	ran := time.Duration(nowMS-g.Migration.BegunMs) * time.Millisecond
	if g.Migration.BegunMs == 0 || ran < migrationYieldsAfter || draining(s.Nodes[g.Owner]) {
		return false
	}
	return slices.ContainsFunc(s.Tasks[g.Name].GetList(), func(t *pb.Task) bool {
		left := float64(t.Total - t.Done)
		return t.Operation == opMigration && left*ran.Seconds() > float64(t.Done)*max(ran, slowMigration).Seconds()
	})
}

// readyBackup returns a matching backup of a VM that only the VM's other operations keep from beginning, or nil. groups are the node's.
func readyBackup(s *pb.State, l Local, g *pb.Group, groups []*pb.Group, matches func(*pb.BackupJob) bool) *pb.BackupJob {
	running := attemptsOn(l.Node, groups)
	return findJob(g, func(j *pb.BackupJob) bool {
		return !IsReplicaTarget(j.Target) && firstFor(g, j.Target) == j && !BackupDelayed(j, l.WallMS) && matches(j) &&
			BackupWaitsForPeer(s, g, j).IsZero() && running[j.Target] < BackupsAtOnce(s.BackupTargets[j.Target])
	})
}

// requeueMigration returns a migration whose copy has ended to the queue, behind a backup.
func (d *Database) requeueMigration(c *pb.Command, g *pb.Group, job uint64) {
	g.Migration.Begun, g.Migration.YieldedTo = false, job
	if j := BackupJobOf(g, job); j != nil {
		j.NotBeforeMs = 0 // the delay after an earlier failure is over
	}
	d.event(c, g.Name, catalog.MigrationYielded.With(g.Name, d.nodeName(g.Migration.To)))
}

// queuedBehind returns why a queued migration or storage move waits: for an operation on its VM, or for
// another VM that is ahead in the queue.
func queuedBehind(s *pb.State, g *pb.Group, op pb.Operation) message.Text {
	if a, kept := keepsInQueue(s, g, op); kept {
		return a.describe()
	}
	var first *pb.Group
	for _, other := range s.Groups {
		m := other.Migration
		ahead := op == opStorageMove && other.Owner == g.Owner && copyingStorage(other) && other.StorageMove.Begun ||
			op == opMigration && m.GetBegun() && (m.From == g.Migration.From || m.To == g.Migration.To)
		if ahead && (first == nil || other.Name < first.Name) {
			first = other
		}
	}
	return describeFirst(s, first, "", op)
}
