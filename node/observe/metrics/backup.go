package metrics

import (
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/system/zone"
)

var (
	backupOverdue = desc("backup_overdue", "1 if a VM of this node lacks a restore point that a schedule should have created.", "vm")
	backupLatest  = desc("backup_latest_timestamp_seconds", "Time of the latest restore point of a VM of this node.", "vm", "target")
	backupStored  = desc("backup_latest_bytes", "Bytes that the latest restore point of a VM added to its target.", "vm", "target")
	backupFailed  = desc("backup_failed", "1 if the last backup job of a VM of this node failed or was missed.", "vm", "target")
	backupJobs    = desc("backup_jobs", "Backups of this node's VMs that are waiting or running.", "state")
)

// backups collects the backup metrics. A cluster without targets has none.
func (s *sample) backups(self uint64, db *pb.State) {
	if len(db.BackupTargets) == 0 {
		return
	}
	overdue := cluster.Overdue(db, time.Now(), zone.Named)
	var waiting, running float64
	for _, g := range db.Groups {
		if g.Owner != self || g.Type != cluster.TypeVM {
			continue
		}
		s.gauge(backupOverdue, boolValue(overdue[g.Name] != ""), g.Name)
		for target := range db.BackupTargets {
			p, failed := g.Backups.GetLatest()[target], g.Backups.GetFailed()[target] != ""
			if p != nil {
				s.gauge(backupLatest, float64(p.AtMs)/1000, g.Name, target)
				s.gauge(backupStored, float64(p.Stored), g.Name, target)
			}
			if p != nil || failed {
				s.gauge(backupFailed, boolValue(failed), g.Name, target)
			}
		}
		for _, j := range g.Backups.GetJobs() {
			runs := boolValue(g.Backups.Attempt.GetJob() == j.Id)
			running, waiting = running+runs, waiting+1-runs
		}
	}
	s.gauge(backupJobs, waiting, "waiting")
	s.gauge(backupJobs, running, "running")
}
