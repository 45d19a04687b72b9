package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// queued returns a database with a queued migration or storage move of sql.
func queued(t *testing.T, op pb.Operation) *db {
	d := withTarget(t)
	d.checkpoint("first")
	d.must(players[op].ask(d))
	return d
}

func (d *db) endClaimOf(op pb.Operation) {
	d.must(&pb.Command{Kind: &pb.Command_TaskEnd{TaskEnd: &pb.TaskEnd{Id: d.taskOf(op).Id}}})
}

// actsWhileMoving returns the actions of the owner of sql while a migration has the VM's lane.
func (d *db) actsWhileMoving(wallMS int64) []Action {
	return Act(d.s, Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, WallMS: wallMS, Moving: map[string]bool{"sql": true},
		Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}, "Volume2": {State: "direct"}},
	})
}

func TestQueuedMoveHoldsUpNoBackupAndNoChange(t *testing.T) {
	for _, move := range []pb.Operation{opMigration, opStorageMove} {
		for _, change := range []pb.Operation{opSettingsChange, opDiskChange} {
			d := queued(t, move)
			task := d.must(claimOf(change, "sql")).Number
			if d.taskOf(change).Waiting {
				t.Errorf("a %v waits for a queued %v, want it granted", change, move)
			}
			d.refused(leaveQueue(d), fmt.Sprintf("task %d", task))
			d.endClaimOf(change)
			d.must(leaveQueue(d))
		}
		for _, job := range []pb.Operation{opBackup, opReplication} {
			d := queued(t, move)
			d.must(players[job].ask(d))
			runs := slices.DeleteFunc(d.ownerActs(true), func(a Action) bool { return !is[RunBackup](a) })
			attempt := d.must(beginBackup(only[RunBackup](t, runs)))
			g := d.s.Groups["sql"]
			if why := BackupInterrupted(g, attempt.Number).String(); why != "" {
				t.Errorf("BackupInterrupted of a %v beside a queued %v = %q, want empty", job, move, why)
			}
			d.must(leaveQueue(d))
			if copies, _ := MigrationTurn(d.s, "sql", g.Migration.GetId()); copies || BackupInterrupted(g, attempt.Number).String() == "" {
				t.Errorf("a %v that has its turn copies (%v) beside the attempt %v, want it to interrupt that first",
					move, copies, g.Backups.Attempt)
			}
		}
	}
}

func TestMoveStaysQueuedForAChangeThatWaitsForABackup(t *testing.T) {
	for _, move := range []pb.Operation{opMigration, opStorageMove} {
		d := queued(t, move)
		d.must(askBackup("sql"))
		beginAttempt(d)
		d.must(claimOf(opDiskChange, "sql"))
		d.refused(leaveQueue(d), "the change of the disks of sql")
		d.endAttempt(&pb.BackupEnd{})
		if d.taskOf(opDiskChange).Waiting {
			t.Errorf("the change still waits after the backup has ended, beside a queued %v", move)
		}
	}
}

func TestDeletedCheckpointDoesNotHoldUpBackupsUntilAMoveEnds(t *testing.T) {
	d, _ := during(t, opStorageMove, true)
	d.must(deleteCheckpoints(1))
	d.must(deleteCheckpoints(3))
	g := d.s.Groups["sql"]
	if why := BackupWaits(d.s, g).String(); why != "" || !CheckpointsUnsettled(g) {
		t.Errorf("the backup waits with %q, want it to run although the deletion is not written yet", why)
	}
	g.Checkpoints.Revision++ // any other change, after which the directory may name the wrong layers
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_ONLINE))
	if BackupWaits(d.s, g).String() == "" {
		t.Error("the backup does not wait for another change of the checkpoints")
	}
}

func TestPreparedMigrationReleasesItsVM(t *testing.T) {
	for _, op := range []pb.Operation{opBackup, opSettingsChange} {
		d := queued(t, opMigration)
		d.s.Cluster.Migration = &pb.MigrationSettings{Out: 1}
		d.s.Groups["web"] = &pb.Group{Name: "web", Type: TypeVM, Owner: 2, Migration: &pb.Migration{Id: 99, From: 2, To: 1, Begun: true}}
		d.s.Tasks["web"] = &pb.Tasks{List: []*pb.Task{{Id: 1000, Operation: opMigration, Machine: "web", Ref: 99}}}
		if why := TaskWaits(d.s, d.s.Tasks["sql"].List[0]).String(); !strings.Contains(why, "the migration of web") {
			t.Errorf("the queued migration waits with %q, want it to name that of web", why)
		}
		if !slices.ContainsFunc(d.ownerActs(true), is[MoveMachine]) || slices.ContainsFunc(d.actsWhileMoving(0), is[CancelMove]) {
			t.Fatal("the next migration in the queue is not prepared, or does not stay so")
		}
		d.must(players[op].ask(d))
		if !slices.Contains(d.actsWhileMoving(0), Action(CancelMove{Group: "sql", Yield: true})) {
			t.Errorf("the prepared migration does not yield to a %v", op)
		}
		if slices.ContainsFunc(d.ownerActs(true), is[MoveMachine]) {
			t.Errorf("the migration is prepared again before the %v has ended", op)
		}
	}
}

func TestSlowMigrationYieldsToABackup(t *testing.T) {
	for _, c := range []struct {
		seconds, percent int64
		yields           bool
	}{{5, 1, false}, {11, 1, true}, {11, 40, false}, {600, 40, true}, {600, 60, false}} {
		d, task := during(t, opMigration, true)
		task.Done, task.Total = c.percent, 100
		if slices.ContainsFunc(d.actsWhileMoving(c.seconds*1000), is[CancelMove]) {
			t.Errorf("%+v: the migration yields although no backup waits", c)
		}
		job := d.must(askBackup("sql")).Number
		yield := Action(CancelMove{Group: "sql", Yield: true, Backup: job})
		if got := slices.Contains(d.actsWhileMoving(c.seconds*1000), yield); got != c.yields {
			t.Errorf("%+v: the migration yields to the backup = %v, want %v", c, got, c.yields)
		}
	}
}

func TestMigrationThatHasYieldedContinuesAfterTheBackup(t *testing.T) {
	d, task := during(t, opMigration, true)
	job := d.must(askBackup("sql")).Number
	d.must(&pb.Command{Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{Group: "sql", Id: task.Ref, YieldsTo: job}}})
	late := &pb.MigrationSwitch{Group: "sql", Id: task.Ref, Epoch: 1}
	d.refused(&pb.Command{Kind: &pb.Command_MigrationSwitch{MigrationSwitch: late}}, "queue")
	d.refused(leaveQueue(d), "the backup of sql")
	beginAttempt(d)
	d.refused(leaveQueue(d), "the backup of sql")
	d.endAttempt(&pb.BackupEnd{Point: &pb.BackupPoint{Id: "p"}})
	d.must(leaveQueue(d))
	if d.taskOf(opMigration) != task {
		t.Errorf("the migration has the task %v, want its first one", d.taskOf(opMigration))
	}
	task.Done, task.Total = 1, 100
	d.must(askBackup("sql"))
	d.s.Groups["sql"].Backups.Jobs[0].Schedule = "hourly"
	if slices.ContainsFunc(d.actsWhileMoving(60_000), is[CancelMove]) {
		t.Error("the migration yields a second time, to a scheduled backup")
	}
}
