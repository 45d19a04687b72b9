package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

func (s *site) scheduleBackups() {
	s.must(&pb.Command{
		Kind: &pb.Command_BackupTargetSet{
			BackupTargetSet: &pb.BackupTargetSet{Add: true, Target: &pb.BackupTarget{Name: "nas", Directory: "/nas"}},
		},
	})
	schedule := &pb.BackupSchedule{Name: "hourly", Target: "nas", EveryMs: time.Hour.Milliseconds()}
	s.must(s.at(&pb.Command{Kind: &pb.Command_BackupScheduleSet{BackupScheduleSet: &pb.BackupScheduleSet{Schedule: schedule}}}))
}

// nextSlot lets an hour pass, and returns the jobs of the VM.
func (s *site) nextSlot() []*pb.BackupJob {
	s.now += time.Hour.Milliseconds()
	for range 2 { // the first pass may end a slot that was missed
		for _, c := range backupSlots(Input{State: s.State(), WallMS: s.now}) {
			s.must(s.at(c))
		}
	}
	return s.State().Groups["sql"].Backups.GetJobs()
}

func TestStandbyCopyIsNotBackedUpAndBothSitesWarn(t *testing.T) {
	a, b := twoSites(t)
	a.scheduleBackups()
	a.hear(b)
	if jobs := a.nextSlot(); len(jobs) != 1 {
		t.Fatalf("the primary has the jobs %v, want one", jobs)
	}
	b.take()
	a.hear(b)
	if jobs := slices.Concat(a.State().Groups["sql"].Backups.Jobs, a.nextSlot(), a.nextSlot()); len(jobs) > 0 {
		t.Errorf("the standby copy has the jobs %v, want none", jobs)
	}
	run := &pb.Command{Kind: &pb.Command_BackupRun{BackupRun: &pb.BackupRun{Machines: []string{"sql"}, Target: "nas"}}}
	if res := a.do(run); !strings.Contains(res.Message, "back it up there") {
		t.Errorf("a backup of the standby copy: got %v, want a refusal", res)
	}
	if late := Overdue(a.State(), time.UnixMilli(a.now), nil); len(late) > 0 {
		t.Errorf("%v is overdue, want nothing", late)
	}
	for _, s := range []*site{a, b} {
		warned := slices.ContainsFunc(s.State().Events, func(e *pb.Event) bool { return e.Kind == "backup-unscheduled" })
		if lacking := Unscheduled(s.State(), "sql"); !warned || lacking == "" {
			t.Errorf("the peer of %s has written an event: %v, and names %q as without a schedule; want both", s.peer, warned, lacking)
		}
	}
	b.scheduleBackups()
	a.hear(b)
	if lacking := Unscheduled(a.State(), "sql") + Unscheduled(b.State(), "sql"); lacking != "" {
		t.Errorf("Unscheduled with a schedule at both sites = %q, want empty", lacking)
	}
}

func TestBackupAfterAnOutageWaitsForThePeer(t *testing.T) {
	a, b := twoSites(t)
	a.stop()
	a.scheduleBackups()
	job := a.nextSlot()[0]
	a.alive()
	if BackupWaitsForPeer(a.State(), a.State().Groups["sql"], job).String() == "" {
		t.Error("after an outage the backup begins although the peer may have taken the VM over")
	}
	a.hear(b)
	if why := BackupWaitsForPeer(a.State(), a.State().Groups["sql"], job).String(); why != "" {
		t.Errorf("the peer has not taken the VM over, and the backup waits: %s", why)
	}
}
