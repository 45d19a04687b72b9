package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const dayMs = 24 * 60 * 60 * 1000

// withVerification has a daily schedule that verifies weekly.
func withVerification(t *testing.T) *db {
	d := withTarget(t)
	d.s.BackupSchedules = map[string]*pb.BackupSchedule{
		"nightly": {Name: "nightly", Target: "nas", EveryMs: dayMs, Verification: &pb.BackupVerification{EveryMs: 7 * dayMs}},
	}
	d.s.Groups["sql"].Backups = &pb.Backups{}
	return d
}

func (d *db) recordCheck(p *pb.BackupPoint, fault string) {
	check := &pb.BackupCheck{Point: p.Id, PointMs: p.AtMs, Fault: fault}
	d.must(&pb.Command{Kind: &pb.Command_BackupChecked{BackupChecked: &pb.BackupChecked{Machine: "sql", Target: "nas", Check: check}}})
}

func TestScheduleVerifiesWeeklyAndAfterAFailure(t *testing.T) {
	d := withVerification(t)
	g, verified := d.s.Groups["sql"], ""
	for day := range int64(17) { // each backup is a minute earlier than the last
		setLatest(g, "nas", &pb.BackupPoint{Id: fmt.Sprint(day), AtMs: day * (dayMs - 60_000)})
		if _, due := NextVerification(d.s, g.Owner+1); due {
			t.Fatal("a node verifies a VM that it does not own")
		}
		if v, due := NextVerification(d.s, g.Owner); due {
			verified += v.Point.Id + " "
			d.recordCheck(v.Point, map[int64]string{7: "it has not booted"}[day])
		}
		if _, due := NextVerification(d.s, g.Owner); due {
			t.Fatalf("the restore point of day %d is verified twice", day)
		}
	}
	if want := "0 7 8 15 "; verified != want {
		t.Errorf("the restore points of the days %q were verified, want %q", verified, want)
	}
	g.Backups.Checks, g.Backups.Attempt = nil, &pb.BackupAttempt{Target: "nas"}
	if _, due := NextVerification(d.s, g.Owner); due {
		t.Error("a verification begins during a backup")
	}
}

func TestBusyTargetDoesNotHoldUpAnother(t *testing.T) {
	d := withVerification(t)
	g := d.s.Groups["sql"]
	d.s.BackupSchedules["offsite"] = &pb.BackupSchedule{Name: "offsite", Target: "far", EveryMs: dayMs, Verification: &pb.BackupVerification{}}
	setLatest(g, "nas", &pb.BackupPoint{Id: "1"})
	setLatest(g, "far", &pb.BackupPoint{Id: "2"})
	for busy, want := range map[string]string{"nas": "far", "far": "nas", "nas far": ""} {
		if v, _ := NextVerification(d.s, g.Owner, strings.Fields(busy)...); v.Target != want {
			t.Errorf("while %q is busy, the next verification is on %q, want %q", busy, v.Target, want)
		}
	}
}

func TestReportSaysWhatIsMissing(t *testing.T) {
	d, now := withVerification(t), time.UnixMilli(10*dayMs+3_600_000)
	old := &pb.BackupPoint{Id: "p1", AtMs: 2 * dayMs}
	setLatest(d.s.Groups["sql"], "nas", old)
	NewDatabase().setFailed(d.s.Groups["sql"], "nas", message.Plain("the target\nis full"))
	d.recordCheck(old, "it has not booted")
	r := ReportOnBackups(d.s, now, nil)
	for _, want := range []string{
		"No recent restore point (1):\n  sql: its latest is of 1970-01-03 00:00 UTC", "sql, to nas: the target is full\n",
		"sql@p1 in nas: it has not booted",
	} {
		if !strings.Contains(r.Details, want) || !r.Troubled || strings.Contains(r.Details, "Backed up") {
			t.Errorf("the report = %v, want it troubled, with %q and without a backup", r, want)
		}
	}
}

func TestReportCountsEachVMOnce(t *testing.T) {
	d, now := withVerification(t), time.UnixMilli(10*dayMs)
	d.s.BackupTargets["far"] = &pb.BackupTarget{Name: "far"}
	for _, target := range []string{"nas", "far"} {
		setLatest(d.s.Groups["sql"], target, &pb.BackupPoint{Id: "p1", AtMs: now.UnixMilli() - 60_000})
	}
	if got, want := ReportOnBackups(d.s, now, nil).Summary, catalog.BackupSummary.With(1, 0, 0, 0).String(); got != want {
		t.Errorf("the report says %q, want %q", got, want)
	}
}

func TestReportIsMadeOnceADay(t *testing.T) {
	d := withVerification(t)
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Skip("the time zones are not here; install Debian's tzdata")
	}
	at := time.Date(2027, 3, 26, 12, 0, 0, 0, berlin) // two days before the clocks change
	d.s.BackupReporting = &pb.BackupReporting{Minute: 7 * 60, LastMs: at.UnixMilli()}
	made := ""
	for ; at.Day() < 30; at = at.Add(30 * time.Minute) {
		if at.Day() == 29 && at.Hour() < 9 { // an outage
			continue
		}
		for _, c := range dueReport(Input{State: d.s, WallMS: at.UnixMilli(), Zones: func(string) *time.Location { return berlin }}) {
			c.AtMs = at.UnixMilli()
			if d.backupReport(c, c.GetBackupReport()).Code != pb.Code_CODE_OK || d.backupReport(c, c.GetBackupReport()).Code == pb.Code_CODE_OK {
				t.Fatalf("the report at %v is not accepted exactly once", at)
			}
			made += at.Format("02 15:04, ")
		}
	}
	if want := "27 07:00, 28 07:00, 29 09:00, "; made != want {
		t.Errorf("reports were made at %q, want %q", made, want)
	}
	for i, e := range d.s.Events {
		if last := i == len(d.s.Events)-1; (e.Details != "") != last {
			t.Errorf("event %d of %d has the details %q, want them only in the last report", i+1, len(d.s.Events), e.Details)
		}
	}
}

func TestScheduleVerifiesUnlessThatIsSwitchedOff(t *testing.T) {
	d := withVerification(t)
	b, g := d.s.BackupSchedules["nightly"], d.s.Groups["sql"]
	b.Verification = nil // as in a schedule of an earlier release
	setLatest(g, "nas", &pb.BackupPoint{Id: "first"})
	v, due := NextVerification(d.s, g.Owner)
	if !due || !LacksVerification(b, g) {
		t.Fatalf("the first restore point of a default schedule is due: %v, and unconfirmed: %v; want both", due, LacksVerification(b, g))
	}
	d.recordCheck(v.Point, "")
	for day, want := range map[int64]bool{0: false, 14: false, 15: true} {
		setLatest(g, "nas", &pb.BackupPoint{Id: fmt.Sprint(day), AtMs: day * dayMs})
		if got := LacksVerification(b, g); got != want {
			t.Errorf("LacksVerification %d days after the last one = %v, want %v", day, got, want)
		}
	}
	b.Verification, g.Backups.Checks = &pb.BackupVerification{EveryMs: NeverVerify.Milliseconds()}, nil
	if _, due := NextVerification(d.s, g.Owner); due || LacksVerification(b, g) {
		t.Error("a schedule that never verifies still wants a verification")
	}
}

func TestReplacementOfADamagedPointBelongsToItsSchedule(t *testing.T) {
	for format, want := range map[uint32]string{Format: "nightly", PreviousFormat: ""} {
		d := withVerification(t)
		d.s.Cluster.Format = format
		setLatest(d.s.Groups["sql"], "nas", &pb.BackupPoint{Id: "damaged"})
		v, _ := NextVerification(d.s, d.s.Groups["sql"].Owner)
		d.must(v.Replacement(d.s))
		if jobs := d.s.Groups["sql"].Backups.Jobs; len(jobs) != 1 || jobs[0].Schedule != want {
			t.Errorf("format %d: the jobs are %v, want one of the schedule %q", format, jobs, want)
		}
	}
}
