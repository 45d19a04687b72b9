package cluster

import (
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// withTarget returns the database of twoVolumes with the backup target nas.
func withTarget(t *testing.T) *db {
	d := twoVolumes(t)
	d.must(&pb.Command{
		Kind: &pb.Command_BackupTargetSet{
			BackupTargetSet: &pb.BackupTargetSet{Add: true, Target: &pb.BackupTarget{Name: "nas", Directory: "/mnt/nas"}},
		},
	})
	return d
}

func askBackup(machines ...string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_BackupRun{BackupRun: &pb.BackupRun{Machines: machines, Target: "nas"}}}
}

func beginBackup(a RunBackup) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_BackupBegin{
			BackupBegin: &pb.BackupBegin{Machine: a.Group, Job: a.Job, Epoch: a.Epoch, Attempts: a.Attempts, Off: a.Off},
		},
	}
}

// endAttempt ends the backup attempt of sql.
func (d *db) endAttempt(k *pb.BackupEnd) {
	d.t.Helper()
	g := d.s.Groups["sql"]
	k.Machine = g.Name
	k.Attempt = g.Backups.Attempt.Id
	k.Epoch = g.Epoch
	d.must(&pb.Command{Kind: &pb.Command_BackupEnd{BackupEnd: k}})
}

func (d *db) newestEvent() string {
	e := d.s.Events[len(d.s.Events)-1]
	return e.Level + " " + e.Kind + " " + e.Text
}

func TestOperationInterruptsABackupAndWaitsForItsEnd(t *testing.T) {
	for why, ask := range map[string]*pb.Command{
		"it is being moved to another node":   {Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}},
		"it is being saved":                   {Kind: &pb.Command_GroupSave{GroupSave: &pb.GroupSave{Name: "sql"}}},
		"it is being moved to another volume": storageStart("Volume2"),
		"its checkpoints are being changed":   {Kind: &pb.Command_CheckpointCreate{CheckpointCreate: &pb.CheckpointCreate{Group: "sql"}}},
	} {
		d := withTarget(t)
		if ask.GetMigrationStart() != nil || ask.GetStorageMoveStart() != nil {
			d.s.Cluster.Format = TaskFormat - 1 // later, a move interrupts a backup only when it leaves its queue
		}
		begins := func() (n int) {
			l := Local{
				Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Machines: map[string]LocalMachine{"sql": *running},
				Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}, "Volume2": {State: "direct"}},
			}
			for _, a := range d.Act(l) {
				switch a := a.(type) {
				case MoveMachine, SaveMachine, MoveStorage, TendCheckpoints:
					n++
				case Report:
					if a.Command.GetMigrationBegin() != nil {
						n++
					}
				}
			}
			return n
		}
		d.must(askBackup("sql"))
		attempt := d.must(beginBackup(only[RunBackup](t, d.storageActs(2, running)))).Number
		d.must(ask)
		if got := BackupInterrupted(d.s.Groups["sql"], attempt).String(); got != why || begins() != 0 {
			t.Errorf("%s: BackupInterrupted = %q and %d actions begin, want that reason and no action before the backup ends", why, got, begins())
		}
		only[CleanBackup](t, d.storageActs(2, running))
		d.endAttempt(&pb.BackupEnd{Failed: true, Reason: "its connection was closed"})
		if j := d.s.Groups["sql"].Backups.Jobs[0]; begins() != 1 || j.Failures != 0 || j.Reason != why {
			t.Errorf("%s: after the backup ended, %d actions begin and job = %v; want 1 action, and a job with that reason and no failures",
				why, begins(), j)
		}
	}
}

func TestBackupResumesAfterFailoverWithTheSameRestorePoint(t *testing.T) {
	d := withTarget(t)
	d.must(askBackup())
	d.must(askBackup("sql")) // the queued job serves both requests
	first := only[RunBackup](t, d.storageActs(2, running))
	attempt := d.must(beginBackup(first)).Number
	d.refused(beginBackup(first), "has already advanced")
	id := d.s.Groups["sql"].Backups.Jobs[0].PointId
	for _, c := range []*pb.Command{
		down(2, 1), proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""), proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"), assign(1, 1),
		status(1, 2, pb.GroupState_GROUP_STATE_ONLINE),
	} {
		d.must(c)
	}
	d.refused(&pb.Command{Kind: &pb.Command_BackupEnd{BackupEnd: &pb.BackupEnd{Machine: "sql", Attempt: attempt, Epoch: 1}}}, "epoch")
	only[CleanBackup](t, d.storageActs(1, running))
	d.endAttempt(&pb.BackupEnd{})
	again := beginBackup(only[RunBackup](t, d.storageActs(1, running)))
	again.AtMs = 99_000
	d.must(again)
	d.endAttempt(&pb.BackupEnd{Point: &pb.BackupPoint{Id: id, Stored: 3 << 20}})
	if ended := d.s.EndedBackups; len(ended) != 1 || ended[0].PointId != id || ended[0].Attempts != 2 || len(d.storageActs(1, running)) != 0 {
		t.Errorf("ended backups = %v, want one job with 2 attempts and the same restore point ID", ended)
	}
}

func TestBackupFailsAfterItsRetries(t *testing.T) {
	d := withTarget(t)
	d.must(askBackup("sql"))
	for range 3 {
		d.must(beginBackup(only[RunBackup](t, d.storageActs(2, running, func(l *Local) { l.WallMS = 5000 }))))
		d.endAttempt(&pb.BackupEnd{Failed: true, Reason: "no space left"})
		if acts := d.storageActs(2, running); len(acts) != 0 {
			t.Fatalf("actions immediately after the failure = %v, want none", acts)
		}
	}
	if e := d.newestEvent(); !strings.HasPrefix(e, "error backup-failed") || d.s.Groups["sql"].Backups.Failed["nas"] != "no space left" {
		t.Errorf("newest event = %q, want backup-failed with the reason recorded", e)
	}
}

func TestFewBackupsRunAtOnce(t *testing.T) {
	d := withTarget(t)
	for _, name := range []string{"a", "b", "c"} {
		d.must(&pb.Command{
			Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: name, Type: "vm", Volume: "Volume1", Owner: 2}}},
		})
	}
	d.must(askBackup())
	acts := d.storageActs(2, running)
	if len(acts) != 2 {
		t.Fatalf("actions = %v, want 2", acts)
	}
	for _, a := range acts {
		d.must(beginBackup(a.(RunBackup)))
	}
	d.refused(beginBackup(RunBackup{Group: "c", Job: 3, Epoch: 1, Off: true}), "waiting for other backups")
	// A backup does not delay a start, and the attempt stays interrupted after the VM has stopped again.
	d.must(desire("a", pb.Desire_DESIRE_STARTED))
	d.must(desire("a", pb.Desire_DESIRE_STOPPED))
	if a := d.s.Groups["a"].Backups.Attempt; a.Interrupted != "it is being started" {
		t.Errorf("attempt = %v, want interrupted by the start", a)
	}
	if n := d.must(&pb.Command{Kind: &pb.Command_BackupCancel{BackupCancel: &pb.BackupCancel{}}}).Number; n != 4 ||
		!CaptureOpen(d.s.Groups["b"]) {
		t.Errorf("BackupCancel cancelled %d jobs, backups of b = %v; want 4 jobs and the capture of b still open", n, d.s.Groups["b"].Backups)
	}
}

func TestScheduleQueuesOnceAndReportsMissedBackups(t *testing.T) {
	d := withTarget(t)
	at := func(day, hour int) time.Time { return time.Date(2026, 5, day, hour, 0, 0, 0, time.UTC) }
	step := func(now time.Time) (n int) {
		for ; ; n++ {
			cmds := backupSlots(Input{State: d.s, WallMS: now.UnixMilli()})
			if len(cmds) == 0 {
				return n
			}
			cmds[0].AtMs = now.UnixMilli()
			d.must(cmds[0])
			if k := cmds[0].GetBackupSlot(); k.SlotMs != k.AfterMs {
				d.refused(cmds[0], "has already advanced") // the same command from a second leader
			}
		}
	}
	jobs := func() int { return len(d.s.Groups["sql"].GetBackups().GetJobs()) }
	d.must(&pb.Command{
		AtMs: at(1, 12).UnixMilli(), Kind: &pb.Command_BackupScheduleSet{BackupScheduleSet: &pb.BackupScheduleSet{Schedule: &pb.BackupSchedule{
			Name: "nightly", Target: "nas", EveryMs: 86_400_000, WindowFrom: 22 * 60, WindowUntil: 5 * 60,
		}}},
	})
	d.refused(&pb.Command{Kind: &pb.Command_BackupTargetRemove{BackupTargetRemove: &pb.BackupTargetRemove{Name: "nas"}}}, "remove it first")
	if step(at(1, 21)) != 0 || step(at(1, 22)) != 1 || jobs() != 1 {
		t.Fatalf("jobs in the first night = %d, want 1, queued at 22:00 and not before", jobs())
	}
	step(at(2, 5))
	if jobs() != 0 ||
		!strings.Contains(d.newestEvent(), "error backup-missed backups of the schedule nightly did not begin in time: sql") {
		t.Fatalf("newest event = %q, want backup-missed and no jobs", d.newestEvent())
	}
	if step(at(4, 23)) != 2 || jobs() != 1 || !strings.Contains(d.newestEvent(), "missed its backup of 2026-05-03 22:00 UTC") {
		t.Fatalf("newest event = %q, want the missed slot reported and one job", d.newestEvent())
	}
	if late := Overdue(d.s, at(4, 23), nil); late["sql"] != "nightly" {
		t.Errorf("Overdue after missed backups = %v, want sql with the schedule nightly", late)
	}
	d.must(beginBackup(only[RunBackup](t, d.storageActs(2, running))))
	step(at(5, 6))
	if jobs() != 1 {
		t.Fatal("the end of the window ended a backup that was in progress")
	}
	d.endAttempt(&pb.BackupEnd{Point: &pb.BackupPoint{Id: "p", AtMs: at(4, 23).UnixMilli()}})
	if late := Overdue(d.s, at(6, 12), nil); len(late) != 0 {
		t.Errorf("Overdue after a successful backup = %v, want none", late)
	}
	d.must(&pb.Command{
		Kind: &pb.Command_BackupRead{BackupRead: &pb.BackupRead{Machine: "sql", Target: "nas", Point: "p", Damage: "a checksum"}},
	})
	if late := Overdue(d.s, at(6, 12), nil); len(late) != 1 {
		t.Error("a damaged restore point is considered recent")
	}
	// A leader whose clock is a year ahead does not suspend backups for a year.
	step(at(370, 12))
	step(at(6, 23))
	if jobs() != 1 {
		t.Errorf("jobs after the clock was corrected = %d, want 1", jobs())
	}
}

func TestMachineRecordsWhenItGotItsName(t *testing.T) {
	d := newDB(t)
	g := &pb.Group{Name: "db-new"}
	d.renameInBackups(&pb.Command{AtMs: 5}, g, "db")
	if g.Backups != nil {
		t.Errorf("Backups after a rename without a backup target = %v, want nil", g.Backups)
	}
	d.State().BackupTargets = map[string]*pb.BackupTarget{"nas": {Name: "nas"}}
	d.renameInBackups(&pb.Command{AtMs: 7}, g, "db")
	if added := d.firstBackups(&pb.Command{AtMs: 9}); g.Backups.GetNamedMs() != 7 || added.GetNamedMs() != 9 {
		t.Errorf("Backups after a rename = %v, after an addition = %v; want NamedMs 7 and 9", g.Backups, added)
	}
}

func TestRenameDoesNotInheritAnExceptionFromASchedule(t *testing.T) {
	d := newDB(t)
	all, other := &pb.BackupSchedule{Except: []string{"deleted"}}, &pb.BackupSchedule{Except: []string{"deleted", "sql"}}
	d.State().BackupSchedules = map[string]*pb.BackupSchedule{"all": all, "other": other}
	d.renameInBackups(&pb.Command{}, d.State().Groups["sql"], "deleted")
	if renamed := (&pb.Group{Name: "deleted", Type: TypeVM}); !Covers(all, renamed) || Covers(other, renamed) {
		t.Errorf("after the rename the schedules leave out %q and %q, want it left out only where it was before", all.Except, other.Except)
	}
}
