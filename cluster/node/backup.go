package node

import (
	"time"

	"quorate/cluster/agent"
	"quorate/cluster/backup"
)

const (
	// backupCheck is how often a node looks whether the backup of the day has the present settings.
	backupCheck = 10 * time.Minute
	// directoryCheck is how often a node looks whether a share was mounted on a directory of its configuration.
	directoryCheck = time.Minute
)

// backUp writes the cluster's settings to a file each day. Every node does, because any may be the last
// one whose disk can be read.
func (m *part) backUp() {
	daily := backup.Daily{Dir: m.n.opt.BackupDir, Passphrase: m.n.opt.BackupPassphrase}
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
		err := m.admin.CheckDirectory(daily.Dir)
		if err == nil {
			err = daily.Write(s, time.Now())
		}
		m.agent.ReportJob("the daily backup of the cluster's settings", "", err)
	}
}

// learnDirectory notices when a share is mounted on a directory of the configuration, so that a later write can tell
// whether it still is. That write reports a fault.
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
