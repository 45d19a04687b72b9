package agent_test

import (
	"flag"
	"testing"
	"time"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

var manyMoves = flag.Int("moves", 0, "how often TestManyMoves moves a busy machine")

func TestThereAndBackTenTimes(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t, guest.Options{})
	l.start(l.s1)
	on := l.s1
	var worst time.Duration
	for range 10 {
		r := l.move(on, migration.Moved, nil)
		t.Logf("total %v, pause %v (QEMU says %v), %d KiB in %d rounds, phases %v",
			r.Total, r.Pause, r.QEMUPause, r.Bytes>>10, r.Rounds, r.Phases)
		if r.Pause <= 0 || r.Bytes <= 0 || r.Rounds <= 0 {
			t.Errorf("migration result = %+v, want positive Pause, Bytes and Rounds", r)
		}
		worst = max(worst, r.Pause)
		l.gone(on)
		on = l.other(on)
		l.ended(on, migration.TargetRuns)
		l.runs(on, 5)
	}
	t.Logf("longest pause %v", worst)
	c := l.nothingLost(on)
	if len(c.Boots) != 1 {
		t.Errorf("the guest booted %d times, want once", len(c.Boots))
	}
}

// TestManyMoves migrates a busy VM back and forth with all transfer options, as often as -moves says (`make
// soak-moves`: 200 times). It checks that no write is lost, and that no descriptor, memory, goroutine,
// process or file leaks.
func TestManyMoves(t *testing.T) {
	if *manyMoves == 0 {
		skip.OnRequest(t, "-moves says how often")
	}
	l := newLab(t, guest.Options{DirtyMiB: 20, HotMiB: 16})
	l.start(l.s1)
	on := l.s1
	ways := []migration.Carriage{{}, {Streams: 2}, {Streams: 2, Compress: true}, {Streams: 1, Compress: true}}
	var before held
	var total, pause, worst time.Duration
	for i := range *manyMoves {
		r := l.move(on, migration.Moved, func(c *agent.SourceConfig) { c.Carriage = ways[i%len(ways)] })
		total = total + r.Total
		pause = pause + r.Pause
		worst = max(worst, r.Pause)
		l.gone(on)
		on = l.other(on)
		l.ended(on, migration.TargetRuns)
		l.runs(on, 2)
		if i == 2*len(ways) { // warm-up is complete
			before = l.held()
		}
	}
	n := time.Duration(*manyMoves)
	t.Logf("%d moves: total %v, pause %v on average, %v at the longest", *manyMoves, total/n, pause/n, worst)
	if *manyMoves > 4*len(ways) {
		l.holdsNoMore(before)
	}
	if c := l.nothingLost(on); len(c.Boots) != 1 {
		t.Errorf("the guest booted %d times, want once", len(c.Boots))
	}
	l.gone(on)
	l.gone(l.other(on))
}
