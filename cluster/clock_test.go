package cluster

import (
	"slices"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

var (
	rightTime = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	wrongTime = rightTime.AddDate(0, 0, 400)
)

func (d *db) setScheduleAt(at time.Time, b *pb.BackupSchedule) {
	d.must(&pb.Command{AtMs: at.UnixMilli(), Kind: &pb.Command_BackupScheduleSet{BackupScheduleSet: &pb.BackupScheduleSet{Schedule: b}}})
}

// slotsBegun runs the leader's decisions about schedules for a while, and returns how many slots have begun.
func (d *db) slotsBegun(from time.Time, length, step time.Duration) (begun int) {
	for now := from; now.Before(from.Add(length)); now = now.Add(step) {
		for _, c := range backupSlots(Input{State: d.s, WallMS: now.UnixMilli()}) {
			c.AtMs = now.UnixMilli()
			d.must(c)
			if c.GetBackupSlot().UntilMs != 0 {
				begun++
			}
		}
	}
	return begun
}

func TestScheduleThatWasSetInTheFutureRunsNow(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		every       time.Duration
		from, until uint32
	}{
		"minutes": {every: 7 * time.Minute}, "days": {every: day}, "weeks": {every: 7 * day}, "nights": {day, 22 * 60, 5 * 60},
	} {
		for _, ranThen := range []bool{false, true} {
			d := withTarget(t)
			b := &pb.BackupSchedule{Name: "s", Target: "nas", EveryMs: c.every.Milliseconds(), WindowFrom: c.from, WindowUntil: c.until}
			d.setScheduleAt(wrongTime, b)
			if ranThen {
				d.slotsBegun(wrongTime, c.every, c.every/50)
			}
			if got := d.slotsBegun(rightTime, 10*c.every, c.every/50); got != 10 && got != 11 {
				t.Errorf("%s: %d slots have begun in 10 intervals, want 10 or 11", name, got)
			}
			// The slots continue without a gap when the date comes on which the schedule was set.
			if got := d.slotsBegun(wrongTime.Add(-5*c.every), 10*c.every, c.every/50); got != 10 && got != 11 {
				t.Errorf("%s: %d slots have begun in 10 intervals around the wrong date, want 10 or 11", name, got)
			}
		}
	}
}

func TestRestorePointFromTheFutureIsNotRecent(t *testing.T) {
	d := withTarget(t)
	b := &pb.BackupSchedule{Name: "s", Target: "nas", EveryMs: time.Hour.Milliseconds()}
	d.setScheduleAt(wrongTime, b)
	for at, want := range map[time.Time]string{wrongTime: "s", rightTime: ""} {
		d.s.Groups["sql"].Backups = &pb.Backups{Latest: map[string]*pb.BackupPoint{"nas": {AtMs: at.UnixMilli()}}}
		if got := Overdue(d.s, rightTime, nil)["sql"]; got != want {
			t.Errorf("with a restore point of %v, sql is overdue in the schedule %q, want %q", at, got, want)
		}
	}
}

func TestReplicaFromTheFutureIsNotCurrent(t *testing.T) {
	for at, wantLate := range map[time.Time]bool{wrongTime: true, rightTime: false, rightTime.Add(-time.Hour): true} {
		r := &pb.Replica{EveryMs: time.Minute.Milliseconds(), SinceMs: wrongTime.UnixMilli(), Point: &pb.BackupPoint{AtMs: at.UnixMilli()}}
		if lag, limit := ReplicaLag(r, rightTime.UnixMilli()); lag > limit != wantLate {
			t.Errorf("a restore point of %v has the lag %v, and the limit is %v; want late = %v", at, lag, limit, wantLate)
		}
	}
}

func TestFailuresInTheFutureUseUpNoLimit(t *testing.T) {
	d := newDB(t)
	g := d.s.Groups["sql"]
	for _, at := range []time.Time{wrongTime, rightTime.Add(-time.Minute)} {
		g.Failovers = append(g.Failovers, &pb.Failover{AtMs: at.UnixMilli()})
		g.Answers = append(g.Answers, &pb.WatchAnswer{AtMs: at.UnixMilli()})
	}
	failovers, answers := Failovers(d.s, g, rightTime.UnixMilli()), AnswersOf(g, rightTime.UnixMilli())
	if failovers != 1 || len(answers) != 1 {
		t.Errorf("%d failovers and %d responses to health checks count, want 1 of each", failovers, len(answers))
	}
	d.s.Cluster.Format = clockFormat - 1
	if got := Failovers(d.s, g, rightTime.UnixMilli()); got != 2 {
		t.Errorf("in the previous format %d failovers count, want 2 as on older nodes", got)
	}
}

func TestUserAddedInTheFutureDropsNoOtherUser(t *testing.T) {
	d := newDB(t)
	d.s.Cluster.Trust = FirstTrust([]byte("ca"))
	d.must(user("anna", "1", pb.UserRole_USER_ROLE_ADMIN, ""))
	d.must(user("oleg", "2", pb.UserRole_USER_ROLE_ADMIN, ""))
	demote := user("oleg", "3", pb.UserRole_USER_ROLE_READER, "")
	demote.AtMs = wrongTime.UnixMilli()
	d.must(demote)
	var valid []string
	for _, a := range d.s.Cluster.Trust.Administrators {
		valid = append(valid, string(a.Certificate))
	}
	if !slices.Equal(valid, []string{"1", "3"}) {
		t.Errorf("the certificates %q are left, want anna's and the new one of oleg", valid)
	}
}
