package metrics

import (
	"time"

	"quorate/cluster"
	"quorate/cluster/backupjob"
	pb "quorate/cluster/clusterpb"
)

var (
	backupOverdue = desc("backup_overdue", "1 if a machine of this node lacks a point that a schedule should have made.", "vm")
	backupLatest  = desc("backup_latest_timestamp_seconds", "Time of the latest point of a machine of this node.", "vm", "target")
	backupStored  = desc("backup_latest_bytes", "What that point added to its target.", "vm", "target")
	backupFailed  = desc("backup_failed", "1 if the last job of a machine of this node failed or was missed.", "vm", "target")
	backupJobs    = desc("backup_jobs", "Backups of this node's machines that wait or run.", "state")
)

// backups has nothing in a cluster without targets.
func (s *sample) backups(self uint64, db *pb.State) {
	if len(db.BackupTargets) == 0 {
		return
	}
	overdue := cluster.Overdue(db, time.Now(), backupjob.Zone)
	var waiting, running float64
	for _, g := range db.Groups {
		if g.Owner != self || g.Type != cluster.TypeVM {
			continue
		}
		s.gauge(backupOverdue, is(overdue[g.Name] != ""), g.Name)
		for target := range db.BackupTargets {
			p, failed := g.Backups.GetLatest()[target], g.Backups.GetFailed()[target] != ""
			if p != nil {
				s.gauge(backupLatest, float64(p.AtMs)/1000, g.Name, target)
				s.gauge(backupStored, float64(p.Stored), g.Name, target)
			}
			if p != nil || failed {
				s.gauge(backupFailed, is(failed), g.Name, target)
			}
		}
		for _, j := range g.Backups.GetJobs() {
			runs := is(g.Backups.Attempt.GetJob() == j.Id)
			running, waiting = running+runs, waiting+1-runs
		}
	}
	s.gauge(backupJobs, waiting, "waiting")
	s.gauge(backupJobs, running, "running")
}
