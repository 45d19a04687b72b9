package sim

import "testing"

// TestBackupsSurviveFaults checks that jobs are retried after migrations, failovers and crashes, and that
// each stores at most one restore point.
func TestBackupsSurviveFaults(t *testing.T) {
	var all Done
	for seed := range uint64(4) {
		all.add(check(t, Options{Seed: seed + 1, Theme: backupsTheme.name}).Done)
	}
	if all.BackupsRepeated == 0 || all.BackupsExpired == 0 || all.Moves == 0 || all.StorageMoves == 0 || all.NodesDown == 0 {
		t.Errorf("activity = %+v, want repeated and expired backups, migrations, storage moves and node failures", all)
	}
	t.Logf("%+v", all)
}

// TestSiteFailoverAndRetentionUnderFaults checks that the old copy neither runs nor is backed up after a site
// failover, and that retention keeps each VM's restore points even if another VM takes its name.
func TestSiteFailoverAndRetentionUnderFaults(t *testing.T) {
	var all Done
	for seed := range uint64(3) {
		all.add(check(t, Options{Seed: seed + 1, Theme: replicasTheme.name}).Done)
	}
	if all.ReplicaPoints == 0 || all.SiteFailovers == 0 || all.BackupsExpired == 0 || all.NodesDown == 0 {
		t.Errorf("activity = %+v, want replica restore points, site failovers, expired backups and node failures", all)
	}
}
