package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func commitTask(id uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_TaskCommit{TaskCommit: &pb.TaskCommit{Id: id}}}
}

func endTask(id uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_TaskEnd{TaskEnd: &pb.TaskEnd{Id: id}}}
}

func TestRefusalNamesTheTaskWithItsProgress(t *testing.T) {
	d, move := during(t, opStorageMove, false)
	bytes := []*pb.TaskBytes{{Machine: "sql", Id: move.Id, Done: 3 << 30, Total: 8 << 30}}
	d.must(&pb.Command{Kind: &pb.Command_TaskProgress{TaskProgress: &pb.TaskProgress{Tasks: bytes}}})
	d.refused(claimOf(opRename, "sql"), "sql cannot be renamed now: the storage move of sql to Volume2 is in progress "+
		"(task 4, begun by alice, 37 % of 8 GiB done). Wait for it, or cancel it with `clusterctl task cancel 4`")
}

func TestClaimEndsWhenItsNodeIsFenced(t *testing.T) {
	d, _ := during(t, opRevert, false)
	d.must(cancelTask(d.taskOf(opRevert).Id, false))
	restore := claimOf(opRestore, "sql")
	restore.GetTaskBegin().Node = 2
	id := d.must(restore).Number
	d.must(commitTask(id))
	d.refused(cancelTask(id, true), "last step")
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.refused(claimOf(opDelete, "sql"), "the restore of sql is in progress")
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v2"))
	d.refused(commitTask(id), "its node s2 was lost")
	late := rename("sql", "web")
	late.Claim = id
	d.refused(late, "its node s2 was lost")
	d.must(claimOf(opDelete, "sql"))
}

func TestClaimWithoutAHolderIsReleased(t *testing.T) {
	d, task := during(t, opClone, false)
	if acts := abandonedClaims(d.s, Local{Node: 1, Claims: map[uint64]bool{7: true}}); len(acts) > 0 {
		t.Errorf("abandonedClaims while a request holds the claim = %v, want none", acts)
	}
	if got := only[ReleaseClaim](t, abandonedClaims(d.s, Local{Node: 1})); got.Task != task.Id {
		t.Errorf("after a restart the node releases %v, want task %d", got, task.Id)
	}
}

func TestWaitingClaimsAreGrantedInTheirOrder(t *testing.T) {
	d, _ := during(t, opBackup, true)
	first, second := d.must(claimOf(opDiskChange, "sql")).Number, d.must(claimOf(opDiskChange, "sql")).Number
	granted := func() (got []bool) {
		for _, id := range []uint64{first, second} {
			is, _ := ClaimStatus(d.s, id)
			got = append(got, is)
		}
		return got
	}
	for i, step := range []struct {
		do   func()
		want []bool
	}{
		{func() {}, []bool{false, false}},
		{func() { d.endAttempt(&pb.BackupEnd{}) }, []bool{true, false}},
		{func() { d.must(endTask(first)) }, []bool{false, true}},
	} {
		step.do()
		if !slices.Equal(granted(), step.want) || slices.ContainsFunc(d.ownerActs(true), is[RunBackup]) {
			t.Fatalf("after step %d the claims are granted: %v, want %v, and no backup", i, granted(), step.want)
		}
	}
	d.must(endTask(second))
	if !slices.ContainsFunc(d.ownerActs(true), is[RunBackup]) {
		t.Error("the backup is not repeated after the changes")
	}
}

func TestCloneReservesItsNewNameInAnyCase(t *testing.T) {
	d, _ := during(t, opBackup, false)
	clone := claimOf(opClone, "sql")
	clone.GetTaskBegin().NewName = "Web"
	d.must(clone)
	d.refused(claimOf(opImport, "web"), "the clone of sql is in progress")
	d.refused(claimOf(opDelete, "WEB"), "the clone of sql is in progress")
	d.refused(claimOf(opCreate, "sql"), "there is already a VM")
}

func TestSettingsDoNotChangeInTheLastStepOfAStorageMove(t *testing.T) {
	d, move := during(t, opStorageMove, true)
	change := d.must(claimOf(opSettingsChange, "sql")).Number
	d.refused(StorageFinishing("sql", move.Ref), "are being changed")
	d.must(endTask(change))
	d.must(StorageFinishing("sql", move.Ref))
	change = d.must(claimOf(opSettingsChange, "sql")).Number
	d.must(storageSwitch(move.Ref, 1))
	if granted, _ := ClaimStatus(d.s, change); granted {
		t.Error("a change of the settings is granted before the move has ended")
	}
	d.must(StorageEnded("sql", move.Ref))
	if granted, _ := ClaimStatus(d.s, change); !granted {
		t.Error("a change of the settings still waits after the move")
	}
}

func TestFilesOnAVolumeThatDoesNotAnswerHoldUpNothing(t *testing.T) {
	d, cleanup := during(t, opStorageCleanup, true)
	end := StorageEnded("sql", cleanup.Ref)
	end.GetStorageMoveEnd().Left = true
	d.must(end)
	d.must(askBackup("sql"))
	if !slices.ContainsFunc(d.ownerActs(true), is[RunBackup]) {
		t.Error("the backup does not begin while files are left on an unresponsive volume")
	}
	l := Local{Node: 1, Lease: true, Volumes: map[string]LocalVolume{"Volume2": {State: "paused"}}}
	if acts := leftoverActions(d.s, l); len(acts) > 0 {
		t.Errorf("leftoverActions on a paused volume = %v, want none", acts)
	}
	l.Volumes["Volume2"] = LocalVolume{State: "direct"}
	if got := only[RemoveLeftover](t, leftoverActions(d.s, l)); got.Volume != "Volume2" || got.Move != cleanup.Ref {
		t.Errorf("the node removes %+v, want what move %d has left on Volume2", got, cleanup.Ref)
	}
}

func TestVMWhoseStartKeepsFailingIsBackedUp(t *testing.T) {
	d := withTarget(t)
	for range maxRestarts {
		d.must(status(2, 1, pb.GroupState_GROUP_STATE_FAILED))
	}
	d.must(askBackup("sql"))
	acts := d.ownerActs(false)
	i := slices.IndexFunc(acts, is[RunBackup])
	if i < 0 || !acts[i].(RunBackup).Off {
		t.Fatalf("the owner does %v, want a backup from the VM's files", acts)
	}
	d.must(beginBackup(acts[i].(RunBackup)))
	if slices.ContainsFunc(d.ownerActs(false), is[StartMachine]) {
		t.Error("the next attempt to start the VM does not wait for the backup")
	}
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	if !slices.ContainsFunc(d.ownerActs(false), is[StartMachine]) || d.s.Groups["sql"].Backups.Attempt.Interrupted == "" {
		t.Error("a start by an administrator does not interrupt the backup")
	}
}

func TestStuckLastStepSaysHowLongItLastsAndWhatEndsIt(t *testing.T) {
	d, task := during(t, opRestore, false)
	commit := commitTask(task.Id)
	commit.AtMs = 60_000
	d.must(commit)
	const remedy = "unless clusterd on s1 or the volume hangs: then run `systemctl restart clusterd` there"
	cancel := cancelTask(task.Id, true)
	cancel.AtMs = 660_000
	d.refused(cancel, "has been in its last step for 10m0s")
	d.refused(cancel, remedy)
	d.refused(claimOf(opDelete, "sql"), "in its last step since 1970-01-01 00:01:00 UTC")
	d.refused(claimOf(opDelete, "sql"), remedy)
	restarted := Local{Node: 1, Keeper: true, KeeperEpoch: 1, Lease: true}
	if release, found := find[ReleaseClaim](Act(d.s, restarted)); !found || release.Task != task.Id {
		t.Errorf("a restarted clusterd releases %+v, want task %d", release, task.Id)
	}
}
