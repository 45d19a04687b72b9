package sim

import "testing"

// TestBackupsSurviveFaults checks that jobs are retried after migrations, failovers and crashes, and that
// each stores at most one restore point.
func TestBackupsSurviveFaults(t *testing.T) {
	checkSeeds(t, Options{Theme: backupsTheme.name}, 4, "repeated and expired backups, migrations, storage moves and node failures",
		func(all Done) bool {
			return all.BackupsRepeated > 0 && all.BackupsExpired > 0 && all.Moves > 0 && all.StorageMoves > 0 && all.NodesDown > 0
		})
}

// TestSiteFailoverAndRetentionUnderFaults checks that the old copy neither runs nor is backed up after a site
// failover, and that retention keeps each VM's restore points even if another VM takes its name.
func TestSiteFailoverAndRetentionUnderFaults(t *testing.T) {
	checkSeeds(t, Options{Theme: replicasTheme.name}, 3, "replica restore points, site failovers, expired backups and node failures",
		func(all Done) bool {
			return all.ReplicaPoints > 0 && all.SiteFailovers > 0 && all.BackupsExpired > 0 && all.NodesDown > 0
		})
}
