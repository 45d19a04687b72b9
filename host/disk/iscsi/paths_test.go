//go:build cgo

package iscsi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/lio"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

// twoCables is a target with two portals, each behind a cable, in two portal groups or in one.
func twoCables(t *testing.T, groups bool, change ...func(*tgt.Options)) (tgttest.Target, Options, map[string]*tgttest.Cable) {
	t.Helper()
	if currentQuirk().Moves {
		skip.NotApplicable(t, "a permanent redirection adds a path")
	}
	var second string
	target, o := startTargetWithoutRelay(t, append(change, tgttest.SecondPortal(t, &second), func(o *tgt.Options) { o.OneGroup = !groups })...)
	group := byte(0)
	if groups && !tgttest.LIO() {
		group = 1
	}
	a, b := tgttest.NewCable(t, o.Portal, 0), tgttest.NewCable(t, second, group)
	a.Portal, b.Portal = currentQuirk().Before(t, a.Portal), currentQuirk().Before(t, b.Portal)
	o.Portal, o.Portals = a.Portal, NewBook(t.TempDir())
	must(t, o.Portals.Add(testIQN, a.Portal, b.Portal))
	for _, c := range []*tgttest.Cable{a, b} { // a discovery would bypass the cables
		o.Portals.discovered(testIQN, c.Portal, time.Now().Add(time.Hour))
	}
	return target, o, map[string]*tgttest.Cable{a.Portal: a, b.Portal: b}
}

// awaitStates waits until a LUN's paths have some states, in any order, and returns the active portal.
func awaitStates(t *testing.T, l disk.LUN, want ...disk.PathState) (active string) {
	t.Helper()
	slices.Sort(want)
	wait.For(t, fmt.Sprint("the paths are ", want), func() bool {
		var states []disk.PathState
		for _, p := range disk.PathsOf(l) {
			states = append(states, p.State)
			if p.State == disk.PathActive {
				active = p.Portal
			}
		}
		slices.Sort(states)
		return slices.Equal(states, want)
	})
	return active
}

// rewrite repeats a write that has lost its path, as the gate of noded does.
func rewrite(t *testing.T, ctx context.Context, g *disk.Guard, b []byte) {
	t.Helper()
	for {
		err := g.Settle(ctx, func() error { return g.LUN().ResetUnit(ctx) })
		if err == nil {
			err = g.WriteAt(ctx, b, 0)
		}
		if !errors.Is(err, disk.ErrPathLost) {
			must(t, err)
			return
		}
	}
}

// TestWriteOnALostPathNeverLands holds a write on the active path until the node has switched paths, and then
// delivers it. Another node holds the reservation, so a strict target removes all of the node's registrations
// when asked to remove the old one.
func TestWriteOnALostPathNeverLands(t *testing.T) {
	for _, groups := range []bool{true, false} {
		t.Run(fmt.Sprint("groups=", groups), func(t *testing.T) {
			_, o, cables := twoCables(t, groups)
			ctx := testContext(t)
			admitted(t, node(o, "holder"), 0xa)
			g := admitted(t, node(o, "b"), 0xb)
			for round := range byte(2) {
				cable := cables[awaitStates(t, g.LUN(), disk.PathActive, disk.PathReady)]
				old, newer := bytes.Repeat([]byte{2 * round}, 4096), bytes.Repeat([]byte{2*round + 1}, 4096)
				must(t, g.WriteAt(ctx, old, 0))
				begin := time.Now()
				cable.Hold()
				if err := g.WriteAt(ctx, old, 0); !errors.Is(err, disk.ErrPathLost) || !disk.Uncertain(err) {
					t.Fatalf("WriteAt on the held path = %v, want an uncertain ErrPathLost", err)
				}
				rewrite(t, ctx, g, newer)
				t.Logf("the change of the path took %v", time.Since(begin))
				if waiting, _ := cable.Writes(); waiting != 1 {
					t.Fatalf("the cable holds %d writes, want 1", waiting)
				}
				awaitStates(t, g.LUN(), disk.PathActive, disk.PathLost)
				cable.Mend()
				awaitStates(t, g.LUN(), disk.PathActive, disk.PathReady)
				wait.For(t, "the cable has delivered", func() bool { waiting, _ := cable.Writes(); return waiting == 0 })
				must(t, g.Settle(ctx, func() error { return g.LUN().ResetUnit(ctx) })) // whatever was accepted has landed
				got := make([]byte, len(newer))
				must(t, g.ReadAt(ctx, got, 0))
				if !bytes.Equal(got, newer) {
					t.Fatal("the abandoned write overwrote the newer write")
				}
				if r, err := g.LUN().Reservations(ctx); err != nil || len(r.Keys) != 2 || r.Type == 0 {
					t.Fatalf("Reservations = %+v, %v; want 2 keys and a reservation", r, err)
				}
			}
		})
	}
}

// TestPortalOfTheURLIsDead checks that a LUN is opened at its other portal if the first is silent or refuses
// connections, and that a restarting controller is abandoned.
func TestPortalOfTheURLIsDead(t *testing.T) {
	_, o, cables := twoCables(t, true)
	ctx, named := testContext(t), cables[o.Portal]
	named.Break()
	g := admitted(t, o, 0xa)
	other := awaitStates(t, g.LUN(), disk.PathActive, disk.PathUnreached)
	named.Mend()
	awaitStates(t, g.LUN(), disk.PathActive, disk.PathReady)
	cables[other].Break()
	awaitWrite(t, ctx, g, make([]byte, 4096))
	if now := awaitStates(t, g.LUN(), disk.PathActive, disk.PathLost); now != o.Portal {
		t.Errorf("active portal = %s, want %s", now, o.Portal)
	}
	cables[other].Mend()
	must(t, g.Close())
	named.Hold()
	if g = admitted(t, o, 0xa); g.Info().URL != URL(o.Portal, o.Target, o.LUN) {
		t.Errorf("URL of the LUN = %s, want the URL with portal %s", g.Info().URL, o.Portal)
	}
	must(t, g.WriteAt(ctx, make([]byte, 4096), 0))
	cables[other].Break()
	named.Break()
	if _, err := Open(ctx, node(o, "b")); !errors.Is(err, disk.ErrPathLost) || errors.Is(err, disk.ErrNoUnit) ||
		!strings.Contains(err.Error(), other) {
		t.Errorf("Open with both portals down = %v, want ErrPathLost, not ErrNoUnit, that names %s", err, other)
	}
}

// TestPathToAnotherLUNIsNotUsed checks that a path is not used if it leads to a second SAN with a target of
// the same name.
func TestPathToAnotherLUNIsNotUsed(t *testing.T) {
	_, o := startTarget(t)
	_, twin := startTarget(t, func(o *tgt.Options) {
		o.LUNs = []tgt.LUN{{Number: 1, Name: "Q", Size: 64 << 20, ID: "52000001", Serial: "C0001"}}
	})
	ctx, cable := testContext(t), tgttest.NewCable(t, o.Portal, 0)
	o.Portal, o.Portals = cable.Portal, NewBook(t.TempDir())
	must(t, o.Portals.Add(testIQN, twin.Portal))
	g := admitted(t, o, 0xa)
	wait.For(t, "the LUN is remembered", func() bool { return o.Portals.read(testIQN).Units[1] != "" })
	wait.For(t, "the other portal is refused", func() bool {
		return strings.Contains(disk.PathsOf(g.LUN())[1].Reason, "the path leads to the LUN")
	})
	cable.Break()
	wait.For(t, "no path is left", func() bool { return !g.LUN().(disk.Multipath).Reachable() })
	if err := g.ReadAt(ctx, make([]byte, 512), 0); !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("ReadAt when the only portal left leads to another LUN = %v, want ErrPathLost", err)
	}
	if l, err := Open(ctx, node(o, "b")); err == nil {
		t.Errorf("Open when the only portal left leads to another LUN returned %+v, want an error", l.Info())
		must(t, l.Close())
	}
}

// TestOnePortalHasNoPaths checks that a target with one portal is not a Multipath, under whichever address it
// is reached.
func TestOnePortalHasNoPaths(t *testing.T) {
	_, o := startTarget(t)
	dir := t.TempDir()
	o.Portal, o.Portals = tgttest.AnotherPortal(t, o.Portal), NewBook(dir)
	if g := admitted(t, o, 0xa); disk.HasPaths(g.LUN()) {
		t.Errorf("PathsOf = %+v, want no paths", disk.PathsOf(g.LUN()))
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the book's directory has %v, %v; want no files", files, err)
	}
}

// TestPathsFollowALUA checks that discovery finds the second portal, and that a standby path is abandoned
// immediately and a non-optimized path after a delay.
func TestPathsFollowALUA(t *testing.T) {
	if !tgttest.LIO() {
		skip.OnRequest(t, "tgt has no ALUA; `make soak SUITE=lio` runs it")
	}
	var second string
	target, o := startTarget(t, tgttest.SecondPortal(t, &second))
	ctx := testContext(t)
	set := func(first, second int) {
		must(t, target.(*lio.Target).Do(ctx, fmt.Sprintf("g=$t/core/iblock_0/Q/alua; echo %d > $g/default_tg_pt_gp/alua_access_state; "+
			"echo %d > $g/second/alua_access_state", first, second)))
	}
	const optimized, nonOptimized, standby = 0, 1, 2
	set(standby, nonOptimized)
	o.Portals = NewBook(t.TempDir())
	g := admitted(t, o, 0xa)
	uses := func(portal, access string) {
		begin := time.Now()
		wait.For(t, portal+" is used", func() bool {
			awaitWrite(t, ctx, g, make([]byte, 4096))
			return slices.ContainsFunc(disk.PathsOf(g.LUN()), func(p disk.Path) bool {
				return p.Portal == portal && p.State == disk.PathActive && p.Access == access
			})
		})
		awaitWrite(t, ctx, g, make([]byte, 4096))
		t.Logf("after %v: %+v", time.Since(begin), disk.PathsOf(g.LUN()))
	}
	uses(second, "non-optimized")
	set(optimized, nonOptimized)
	uses(o.Portal, "optimized")
	set(standby, optimized)
	uses(second, "optimized")
}

// TestLateWritesOnTwoPaths is TestLateWrites with a victim that has a registration and writes in
// flight in each of two portal groups. `make soak SUITE=fences` makes a hundred runs of each kind.
func TestLateWritesOnTwoPaths(t *testing.T) {
	runs := 3
	if v := os.Getenv(runsEnv); v != "" {
		var err error
		runs, err = strconv.Atoi(v)
		must(t, err)
	}
	var slow *slowFile
	_, o, cables := twoCables(t, true, func(o *tgt.Options) {
		const size = 8 << 20
		slow = slowBacking(t, filepath.Join(o.Dir, "slow.img"), size, &slowFile{delay: lateDelay})
		o.LUNs = append(o.LUNs, tgt.LUN{Number: 3, Name: "slow", Size: size})
	})
	o.LUN = 3
	for _, mode := range []string{"alive", "killed", "stopped", "control"} {
		t.Run(mode, func(t *testing.T) {
			var longest time.Duration
			late := int64(0)
			for range runs {
				took, stale := lateTrial(t, o, slow, mode, nil)
				longest, late = max(longest, took), late+stale
			}
			t.Logf("%d runs, a fence took up to %v; writes that landed after the proof: %d", runs, longest, late)
			if late > 0 && mode != "control" || late == 0 && mode == "control" && !tgttest.LIO() {
				t.Errorf("%d writes landed after the proof, want some in the control and none otherwise", late)
			}
		})
	}
	for portal, c := range cables {
		if _, passed := c.Writes(); passed < lateSlots {
			t.Errorf("%d writes used portal %s, want at least %d", passed, portal, lateSlots)
		}
	}
}
