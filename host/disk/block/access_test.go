package block

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"quorate/host/disk"
)

// wantWriteBy writes, and checks which path that takes.
func (a *array) wantWriteBy(t *testing.T, g *disk.Guard, path, when string) {
	t.Helper()
	synctest.Wait()
	if err := g.WriteAt(t.Context(), make([]byte, 512), 0); err != nil {
		t.Fatalf("write %s = %v, want success", when, err)
	}
	if sent := a.reached(); sent[len(sent)-1] != "write by "+path {
		t.Fatalf("%s the unit received %q, want a write by %s", when, sent[len(sent)-1], path)
	}
}

func TestOptimizedPathIsChosen(t *testing.T) {
	for _, c := range []struct {
		sda, sdb int32
		want     string
	}{
		{nonOptimized, optimized, "sdb"},
		{optimized, nonOptimized, "sda"},
		{standby, nonOptimized, "sdb"},
		{nonOptimized, standby, "sda"},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := newArray()
			a.ports["sda"].access.Store(c.sda)
			a.ports["sdb"].access.Store(c.sdb)
			a.wantWriteBy(t, a.admitted(t), c.want, "at first")
		})
	}
}

func TestHungPathDelaysNoWorkingPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArray()
		a.ports["sda"].access.Store(nonOptimized)
		a.set("sdb", true)
		defer a.set("sdb", false)
		began := time.Now()
		g := a.admitted(t)
		if took := time.Since(began); took > compareLimit {
			t.Errorf("opening took %v with a hung second path, want at most %v", took, compareLimit)
		}
		time.Sleep(time.Hour)
		a.wantWriteBy(t, g, "sda", "while the optimized path hangs")
		a.set("sdb", false)
		time.Sleep(steadyFor + 2*accessEvery)
		a.wantWriteBy(t, g, "sdb", "after the optimized path has returned")
	})
}

// TestPathFollowsAccessStates has the array move the LUN between its controllers, and then loses the optimized
// path for a moment.
func TestPathFollowsAccessStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArray()
		sda, sdb := &a.ports["sda"].access, &a.ports["sdb"].access
		sdb.Store(nonOptimized)
		g := a.admitted(t)
		sda.Store(nonOptimized)
		for range 10 {
			sdb.Store(optimized)
			time.Sleep(steadyFor / 2)
			sdb.Store(nonOptimized)
			time.Sleep(steadyFor / 2)
			a.wantWriteBy(t, g, "sda", "while the other path is not steady")
		}
		sdb.Store(optimized)
		time.Sleep(steadyFor + 2*accessEvery)
		a.wantWriteBy(t, g, "sdb", "after the LUN has moved")

		a.set("sdb", true)
		if err := g.Check(t.Context()); !errors.Is(err, disk.ErrPathLost) {
			t.Fatalf("Check on the cut path = %v, want ErrPathLost", err)
		}
		a.set("sdb", false)
		a.wantWriteBy(t, g, "sda", "after the optimized path was lost")
		time.Sleep(avoidFor / 2)
		a.wantWriteBy(t, g, "sda", "soon after the optimized path was lost")
		time.Sleep(avoidFor)
		a.wantWriteBy(t, g, "sdb", "when the optimized path is steady again")
		if a.count != 1 {
			t.Errorf("%d descriptors are open, want 1", a.count)
		}
	})
}

// TestPathChangesUnderLoad checks that no write fails, although one is always in progress.
func TestPathChangesUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArray()
		g := a.admitted(t)
		a.ports["sda"].access.Store(nonOptimized)
		slow := func() { time.Sleep(130 * time.Millisecond) }
		for end := time.Now().Add(2 * steadyFor); time.Now().Before(end); {
			a.beforeWrite.Store(&slow)
			must(t, g.WriteAt(t.Context(), make([]byte, 512), 0))
		}
		a.wantWriteBy(t, g, "sdb", "after the LUN has moved")
	})
}
