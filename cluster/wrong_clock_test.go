package cluster

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

var wrongDates = []time.Time{{}, time.Unix(0, 0), t0.AddDate(-7, 0, 0), t0, t0.AddDate(70, 0, 0)}

func TestNoClockOrdersTwoForces(t *testing.T) {
	for _, first := range wrongDates {
		for _, second := range wrongDates {
			one, two := newDB(t), newDB(t)
			one.Force(1, first.UnixMilli())
			two.Force(2, second.UnixMilli())
			if a, b := one.s.Cluster.Incarnation, two.s.Cluster.Incarnation; a >= b {
				t.Errorf("forced on s1 in %d and on s2 in %d: incarnations %d and %d, want that of s2 to prevail", first.Year(), second.Year(), a, b)
			}
			if a, b := one.s.Volumes["Volume1"].Epoch, two.s.Volumes["Volume1"].Epoch; a+1000 >= b {
				t.Errorf("the volume has the epochs %d and %d, want the one that prevails far ahead", a, b)
			}
		}
	}
}

func TestShutdownIsNotEndedByAClock(t *testing.T) {
	d := newDB(t)
	d.must(&pb.Command{AtMs: t0.AddDate(-7, 0, 0).UnixMilli(), Kind: &pb.Command_ShutdownBegin{ShutdownBegin: &pb.ShutdownBegin{}}})
	l := Local{Node: 2, Lease: true, KeeperEpoch: d.s.Nodes[2].Epoch, KeeperStartedMS: t0.UnixMilli()}
	l.WallMS = t0.Add(time.Minute).UnixMilli()
	if acts := reportPowerOn(d.s, l); len(acts) != 1 {
		t.Errorf("a node whose noded has just started at the same epoch reports %v, want that it is back", acts)
	}
	l.WallMS = t0.AddDate(0, 0, 1).UnixMilli()
	if acts := reportPowerOn(d.s, l); len(acts) > 0 {
		t.Errorf("a node whose noded never stopped reports %v, want nothing", acts)
	}
	l.KeeperEpoch++
	if acts := reportPowerOn(d.s, l); len(acts) != 1 {
		t.Errorf("a node whose noded was restarted reports %v, want that it is back", acts)
	}
}

func TestSaveRateIsNotMeasuredByTwoClocks(t *testing.T) {
	for _, years := range []int{-7, 7} {
		o := newOutage(t)
		o.begin()
		o.now = o.now.AddDate(years, 0, 0)
		for _, name := range []string{"web", "sql", "dc"} {
			o.step(time.Second, "save "+name)
			o.saved(name)
		}
		o.step(time.Second, "DOWN")
		if rate := o.s.Cluster.SaveRate; rate != 0 {
			t.Errorf("with clocks %d years apart the rate is %d MiB/s, want none", years, rate)
		}
	}
}
