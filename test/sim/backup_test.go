package sim

import "testing"

// TestBackupsGoOnWhateverFails: jobs are repeated after moves, failovers and crashes, and each stores one
// point at most.
func TestBackupsGoOnWhateverFails(t *testing.T) {
	var all Done
	for seed := range uint64(4) {
		all.add(check(t, Options{Seed: seed + 1, Theme: backupsTheme.name}).Done)
	}
	if all.BackupsRepeated == 0 || all.BackupsExpired == 0 || all.Moves == 0 || all.StorageMoves == 0 || all.NodesDown == 0 {
		t.Errorf("too little happened: %+v", all)
	}
	t.Logf("%+v", all)
}

// TestSitesAndRetentionWhateverFails: after a site failover the copy that stays behind neither runs nor is backed up, and
// retention leaves each VM its own points, whoever has its name.
func TestSitesAndRetentionWhateverFails(t *testing.T) {
	var all Done
	for seed := range uint64(3) {
		all.add(check(t, Options{Seed: seed + 1, Theme: replicasTheme.name}).Done)
	}
	if all.ReplicaPoints == 0 || all.SiteFailovers == 0 || all.BackupsExpired == 0 || all.NodesDown == 0 {
		t.Errorf("too little happened: %+v", all)
	}
}
