package clusterd

import (
	"time"

	"quorate/cluster/settingsbackup"
	"quorate/node/agent"
)

const (
	// backupCheck is how often a node checks that today's backup contains the current settings.
	backupCheck = 10 * time.Minute
	// directoryCheck is how often a node checks whether a share has been mounted on a configured directory.
	directoryCheck = time.Minute
)

// runDailyBackups writes the cluster's settings to a file each day. Every node does so, because any node may be the
// last one with a readable disk.
func (m *part) runDailyBackups() {
	daily := settingsbackup.Daily{Dir: m.n.opt.BackupDir, Passphrase: m.n.opt.BackupPassphrase}
	var copies settingsCopies
	for tick := time.NewTicker(backupCheck); ; {
		select {
		case <-m.ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
		s := m.db.Clone()
		if s.Cluster == nil {
			continue
		}
		if m.leaderStatus().IsLeader {
			copies.start(m, s)
		}
		err := m.admin.CheckDirectory(daily.Dir)
		if err == nil {
			err = daily.Write(s, time.Now())
		}
		m.agent.ReportJob("the daily backup of the cluster's settings", "", err)
	}
}

// learnDirectory records that a share is mounted on a configured directory, so that a later write can detect
// that it has been unmounted. Errors are left for that write to report.
func (m *part) learnDirectory(dir string) {
	if dir == "" || agent.IsBelow(m.n.opt.StateDir, dir) {
		return
	}
	for {
		_ = m.admin.CheckDirectory(dir)
		select {
		case <-m.ctx.Done():
			return
		case <-time.After(directoryCheck):
		}
	}
}
