package year

import (
	"testing"
	"time"
	_ "time/tzdata" // the host may have no time zones

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

const (
	zoneName = "Europe/Berlin"
	day      = 24 * time.Hour
)

// year is the state of the scenario.
type year struct {
	t      *testing.T
	number int
	zone   *time.Location
	// home has three nodes. Its s1 never restarts after the upgrade, so that a leak adds up there.
	// active is the site that runs stage.Machine.
	home, standby, active *site

	replicated, upgraded, imported bool
	powerCuts                      int
	// earlyUsage and earlyGoroutines are those of s1 in March.
	earlyGoroutines int
	earlyUsage      map[string]usage
	// firstCertificates are those from before the renewal of the CA.
	firstCertificates map[string]string
}

// step begins at noon of its day, and may last for several days.
type step struct {
	name string
	on   time.Time
	play func()
}

func (y *year) calendar() []step {
	return []step{
		{"replica", y.noon(time.January, 5), y.replicate},
		{"upgrade", y.noon(time.January, 20), y.upgrade},
		{"imports", y.noon(time.February, 10), y.importVMs},
		{"trash", y.noon(time.March, 1), y.expireTrash},
		{"skipped-hour", y.eveOfClockChange(time.March), func() { y.changeClocks(time.Hour) }},
		{"compaction", y.noon(time.April, 10), y.missCompaction},
		{"new-ca", y.caRenewal().AddDate(0, 0, -2), y.beginCARenewal},
		{"replaced-node", y.noon(time.July, 10), y.replaceNode},
		{"replaced-san", y.noon(time.August, 15), y.replaceSAN},
		{"old-ca-retired", y.firstAccessEnd().AddDate(0, 0, -2), y.endCARenewal},
		{"repeated-hour", y.eveOfClockChange(time.October), func() { y.changeClocks(-time.Hour) }},
		{"site-failover", y.noon(time.November, 10), func() { y.failOverTo(y.standby) }},
		{"site-failback", y.noon(time.November, 20), func() { y.failOverTo(y.home) }},
		{"web-certificates", y.webCertificateEnd().AddDate(0, 0, -10), y.renewWebCertificates},
		{"bounds", y.noon(time.December, 31), y.checkBounds},
	}
}

func TestYear(t *testing.T) {
	if wall == nil {
		skip.OnRequest(t, "run `make soak SUITE=year`")
	}
	y := begin(t)
	for _, s := range y.calendar() {
		passed := t.Run(s.name, func(t *testing.T) {
			y.reportTo(t)
			y.liveUntil(s.on)
			y.home.Tell("%s: %s", s.on.Format(time.DateOnly), s.name)
			s.play()
			y.checkBackups()
			y.checkVerdict()
			y.checkWrites()
		})
		if !passed {
			return
		}
	}
	y.reportTo(t)
	y.checkAllRestorePoints()
	y.checkStoppedGuests()
}

// begin creates both clusters with the programs of the third release, and ends on the eve of the year.
func begin(t *testing.T) *year {
	zone, err := time.LoadLocation(zoneName)
	if err != nil {
		t.Fatal(err)
	}
	// The cluster must be 13 years old for its CA to be renewed, and the clock never shows a time before tomorrow.
	y := &year{t: t, number: time.Now().Year() + 16, zone: zone}
	programs := t.TempDir()
	release.Build(t, release.Third, programs, wall.linkerFlag, "-overlay", wall.overlay)

	wall.jumpTo(y.caRenewal().Add(-caLife / 3 * 2))
	y.home = newSite(t, stage.RaiseWith(t, 3, programs), stage.Machine)
	y.active = y.home
	y.home.Create()
	wall.jumpTo(y.firstAccessEnd().Add(-accessLife))
	y.addUser()

	wall.jumpTo(y.noon(time.January, 0))
	y.home.Furnish()
	y.home.run("csv add")
	y.home.scheduleBackups()
	other, _ := y.home.Beside(1)
	y.standby = newSite(t, other)
	y.standby.Create("--name", standbyName)
	y.standby.run("csv enable", "csv add")
	y.standby.scheduleBackups()
	return y
}

func (y *year) reportTo(t *testing.T) {
	y.t = t
	for _, s := range y.sites() {
		s.Stage = s.In(t)
	}
}

func (y *year) sites() []*site { return []*site{y.home, y.standby} }

func (y *year) noon(month time.Month, dayOfMonth int) time.Time {
	return time.Date(y.number, month, dayOfMonth, 12, 0, 0, 0, y.zone)
}

// tomorrow returns a local time of the next day.
func (y *year) tomorrow(hour, minute int) time.Time {
	now := wall.now().In(y.zone)
	return time.Date(now.Year(), now.Month(), now.Day()+1, hour, minute, 0, 0, y.zone)
}

// liveUntil passes each night before a time.
func (y *year) liveUntil(end time.Time) {
	if eve := end.AddDate(0, 0, -1); testing.Short() && eve.After(wall.now()) {
		wall.jumpTo(eve)
	}
	for y.tomorrow(0, 0).Before(end) {
		y.passNight(y.tomorrow(2, 15))
		y.workRemotely()
	}
	wall.jumpTo(end)
	y.awaitReplica(end)
}

func (y *year) liveFor(days int) { y.liveUntil(y.tomorrow(12, 0).AddDate(0, 0, days-1)) }
