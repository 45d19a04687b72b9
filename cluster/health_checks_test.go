package cluster

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/evidence"
)

func TestLeaderAgesReportsByItsMonotonicClock(t *testing.T) {
	d, leader := newDB(t), NewController(Profile{})
	const year = 365 * 24 * time.Hour
	now := t0
	step := func(after, wallOffset time.Duration) *pb.NodeChecks {
		now = now.Add(after)
		for _, command := range leader.ageChecks(Input{Now: now, WallMS: now.Add(wallOffset).UnixMilli(), State: d.s}) {
			d.must(command)
		}
		return d.s.Nodes[2].Checks
	}
	report := func(wallOffset time.Duration) {
		checks := &pb.ChecksReport{Node: 2, Found: &pb.NodeFindings{}}
		d.checksReport(&pb.Command{AtMs: now.Add(wallOffset).UnixMilli()}, checks)
	}
	report(0)
	step(0, 0)
	if checks := step(evidence.MaxAge, 10*year); checks.Expired {
		t.Errorf("a jump of the leader's wall clock has ended the report: %v", checks)
	}
	if checks := step(time.Second, -10*year); !checks.Expired {
		t.Errorf("a report that is too old counts: %v", checks)
	}
	report(-year)
	if checks := step(time.Second, 0); checks.Expired || checks.ClockAheadMs != -year.Milliseconds() {
		t.Errorf("after a report with a date a year ago: %v, want it to count, and the clock to be a year behind", checks)
	}
	report(time.Second)
	if checks := step(time.Second, 0); checks.ClockAheadMs != 0 {
		t.Errorf("after the clock was corrected: %v, want no difference", checks)
	}
}
