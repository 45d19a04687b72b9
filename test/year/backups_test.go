package year

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/test/stage"
)

// The schedule's window is within the hour that daylight saving time skips and repeats.
const (
	window                          = "02:10-02:50"
	keptDays, keptWeeks, keptMonths = 7, 4, 6
)

// point is a restore point that the schedule has made.
type point struct {
	id    string
	night time.Time
	// acknowledged is the last write of stage.Machine before that night.
	acknowledged uint64
}

type job = *apipb.BackupJobInfo

func (s *site) backupTarget() string { return filepath.Join(s.Lab.Dir(), "nas") }

func (s *site) scheduleBackups() {
	s.Check(os.Mkdir(s.backupTarget(), 0o700))
	s.run("backup target add "+s.backupTarget(),
		fmt.Sprintf("backup schedule --every 1d --window %s --time-zone %s --keep %dd,%dw,%dm",
			window, zoneName, keptDays, keptWeeks, keptMonths))
}

// passNight stops the clock at some moments of one night, in which each VM must be backed up exactly once.
func (y *year) passNight(moments ...time.Time) {
	acknowledged := y.console().Last()
	jobs := map[*site][]job{}
	for _, moment := range moments {
		wall.jumpTo(moment)
		for _, s := range y.sites() {
			if len(s.scheduled) > 0 {
				jobs[s] = append(jobs[s], s.awaitDueJobs()...)
			}
		}
	}
	for s, ended := range jobs {
		var done []string
		for _, j := range ended {
			if j.State == "done" {
				done = append(done, j.Machine)
				s.made[j.Machine] = append(s.made[j.Machine], point{j.Point, moments[0], acknowledged})
			}
		}
		slices.Sort(done)
		if len(done) != len(ended) || !slices.Equal(done, slices.Sorted(slices.Values(s.scheduled))) {
			s.Fatalf("the jobs in the night of %v are %+v, want one successful job for each of %v", moments[0], ended, s.scheduled)
		}
	}
	y.awaitReplica(moments[0])
}

// awaitDueJobs waits until the schedule has nothing to do, and returns the jobs since the last call.
func (s *site) awaitDueJobs() (jobs []job) {
	s.Eventually("the schedule is not due", func() error {
		list, err := call(s.api.Cluster.BackupScheduleList, &apipb.BackupScheduleListRequest{})
		if err == nil && list.Schedules[0].NextMs <= wall.now().UnixMilli() {
			err = fmt.Errorf("at %v it is %v", wall.now(), list)
		}
		return err
	})
	request := &apipb.BackupJobsRequest{}
	s.Eventually("the backup jobs have ended", func() error {
		all, err := call(s.api.Cluster.BackupJobs, request)
		jobs = slices.DeleteFunc(all.GetJobs(), func(j job) bool { return j.Id <= s.lastJob })
		request.Ids = nil
		for _, j := range jobs {
			request.Ids = append(request.Ids, j.Id)
		}
		if slices.ContainsFunc(jobs, func(j job) bool { return j.State == "waiting" || j.State == "running" }) {
			return fmt.Errorf("at %v they are %+v", wall.now(), jobs)
		}
		return err
	})
	for _, j := range jobs {
		s.lastJob = max(s.lastJob, j.Id)
	}
	return jobs
}

// eveOfClockChange returns the noon before the change of daylight saving time in a month.
func (y *year) eveOfClockChange(month time.Month) time.Time {
	_, change := y.noon(month, 1).ZoneBounds()
	return y.noon(change.Month(), change.Day()-1)
}

// changeClocks passes the night of a change in steps that are shorter than the schedule's window.
func (y *year) changeClocks(by time.Duration) {
	from, until := y.tomorrow(0, 55), y.tomorrow(4, 55)
	if got := 4*time.Hour - until.Sub(from); got != by {
		y.home.Fatalf("the clocks change by %v after %v, want %v", got, from, by)
	}
	var moments []time.Time
	for at := from; at.Before(until); at = at.Add(20 * time.Minute) {
		moments = append(moments, at)
	}
	y.passNight(moments...)
	y.liveFor(1)
}

// retained applies the manual's rule of retention, without the product's code.
func retained(made []point) []point {
	keep := map[string]bool{}
	keepNewestOf := func(count int, periodOf func(time.Time) string) {
		seen := map[string]bool{}
		for _, p := range slices.Backward(made) {
			if period := periodOf(p.night); !seen[period] && len(seen) < count {
				seen[period] = true
				keep[p.id] = true
			}
		}
	}
	keepNewestOf(keptDays, func(t time.Time) string { return t.Format(time.DateOnly) })
	keepNewestOf(keptWeeks, func(t time.Time) string { return fmt.Sprint(t.ISOWeek()) })
	keepNewestOf(keptMonths, func(t time.Time) string { return t.Format("2006-01") })
	return slices.DeleteFunc(slices.Clone(made), func(p point) bool { return !keep[p.id] })
}

// checkBackups requires that the targets have exactly the restore points that the schedules keep.
func (y *year) checkBackups() {
	type listed struct{ ID, Damage string }
	for _, s := range y.sites() {
		for machine, made := range s.made {
			var want []listed
			for _, p := range retained(made) {
				want = append(want, listed{ID: p.id})
			}
			await(s, fmt.Sprintf("%s has the restore points %v", machine, want), "backup list "+machine,
				func(got []listed) bool { return slices.Equal(got, want) })
		}
	}
}

// checkRestorePoint restores a copy of stage.Machine, and compares it with what the guest had written.
func (y *year) checkRestorePoint(s *site, p point) {
	const name = "restored"
	s.run(fmt.Sprintf("backup restore %s@%s --as %s --to %s", stage.Machine, p.id, name, s.Volume()))
	y.checkCopy(s, name, p.acknowledged)
	s.run("vm delete " + name + " --yes")
}

// checkAllRestorePoints reads what a year of merges has left.
func (y *year) checkAllRestorePoints() {
	for machine, made := range y.home.made {
		kept := retained(made)
		for _, p := range kept {
			y.home.run("backup verify " + machine + "@" + p.id)
			if machine == stage.Machine {
				y.checkRestorePoint(y.home, p)
			}
		}
		y.home.Tell("%s was backed up in %d nights, and has %d intact restore points", machine, len(made), len(kept))
	}
}
