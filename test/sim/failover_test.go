package sim

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

var blowSeeds = flag.Int("blow-seeds", 1, "how many clusters suffer each kind of failure whose times are measured")

// blow is a failure that is injected repeatedly into a healthy cluster.
type blow struct {
	name  string
	nodes int
	// strike injects the failure, and returns the nodes that it has powered off.
	strike func(w *world, leader *node) []*node
}

// cost holds the measured impact of a run's failures. Each list is sorted.
type cost struct {
	// fenced holds the times until a lost node was fenced, and left the smallest remaining lease of the other
	// nodes.
	fenced, left []time.Duration
	done         Done
}

const (
	blows     = 12 // in each run
	blowEvery = 24 * time.Second
)

// suffer simulates several clusters under a repeated failure.
func suffer(t *testing.T, b blow) cost {
	t.Helper()
	return sufferWith(t, b, Options{})
}

// sufferWith is like suffer, for clusters with further options.
func sufferWith(t *testing.T, b blow, opt Options) (c cost) {
	t.Helper()
	opt.Nodes = b.nodes
	opt.Groups = 1
	opt.Length = (blows + 1) * blowEvery
	opt.script = func(w *world) {
		for i := range time.Duration(blows) {
			w.e.after((i+1)*blowEvery-w.e.between(0, time.Second), nil, func() { c.follow(t, w, b) })
		}
	}
	for seed := range uint64(*blowSeeds) {
		opt.Seed = seed + 1
		r := Run(opt)
		if r.Violation != nil {
			t.Fatalf("seed %d: %v", r.Seed, r.Violation)
		}
		c.done.add(r.Done)
	}
	slices.Sort(c.fenced)
	slices.Sort(c.left)
	t.Logf("fenced after %s; left of the others' leases %s", spread(c.fenced), spread(c.left))
	return c
}

// follow injects the failure once, observes for six seconds, and restores power.
func (c *cost) follow(t *testing.T, w *world, b blow) {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.clusterd.leading().IsLeader })
	if i < 0 {
		t.Errorf("there is no leader at %v", w.e.now)
		return
	}
	began, left := w.e.now, time.Hour
	lost := b.strike(w, w.nodes[i])
	fenced := len(lost) == 0
	var look func()
	look = func() {
		for _, n := range w.nodes {
			if !n.powered {
				continue
			}
			left = min(left, max(n.noded.until-n.mono(), 0))
			if !fenced && isFenced(n.clusterd.db.State().Nodes[lost[0].id]) {
				fenced, c.fenced = true, append(c.fenced, w.e.now-began)
			}
		}
		if w.e.now-began < 6*time.Second {
			w.e.after(5*time.Millisecond, nil, look)
			return
		}
		if !fenced {
			c.fenced = append(c.fenced, w.e.now-began)
		}
		c.left = append(c.left, left)
		for _, n := range lost {
			n.powerOn()
		}
	}
	look()
}

func isFenced(n *pb.Node) bool { return n.Fence.GetDoneMs() != 0 }

func spread(d []time.Duration) string {
	if len(d) == 0 {
		return "-"
	}
	at := func(percent int) int64 { return d[(len(d)-1)*percent/100].Milliseconds() }
	return fmt.Sprintf("%d, %d, %d, %d, %d ms (least, 10 %%, median, 90 %%, most)", at(0), at(10), at(50), at(90), at(100))
}

// cutting powers off the leader, if requested, and the given number of other nodes. It picks the lowest IDs,
// which would campaign first.
func cutting(leader bool, others int) func(*world, *node) []*node {
	return func(w *world, leads *node) (lost []*node) {
		if leader {
			lost = append(lost, leads)
		}
		lost = append(lost, slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n == leads })[:others]...)
		for _, n := range lost {
			n.powerOff()
		}
		return lost
	}
}

// TestPowerCutsAreQuick checks that any lost node is fenced at about the end of its lease, and that the other
// nodes are far from losing theirs.
func TestPowerCutsAreQuick(t *testing.T) {
	for _, b := range []blow{
		{"one of two", 2, cutting(false, 1)},
		{"leader and witness host of two", 2, cutting(true, 0)},
		{"one of three", 3, cutting(false, 1)},
		{"leader of three", 3, cutting(true, 0)},
		{"leader and another of four", 4, cutting(true, 1)},
		{"leader of five", 5, cutting(true, 0)},
		{"leader and two others of seven", 7, cutting(true, 2)},
	} {
		t.Run(b.name, func(t *testing.T) {
			c := suffer(t, b)
			if median, most := c.fenced[len(c.fenced)/2], c.fenced[len(c.fenced)-1]; median > 2450*time.Millisecond || most > 4*time.Second {
				t.Errorf("time until fenced: median %v, maximum %v, want at most 2.45s and 4s", median, most)
			}
			if c.left[0] < 400*time.Millisecond {
				t.Errorf("shortest remaining lease = %v, want at least 400ms", c.left[0])
			}
		})
	}
}

// TestLossOfTheOnlyVoterCostsNoLease checks the loss of the witness's host in the mode disk-only, where no node can campaign.
func TestLossOfTheOnlyVoterCostsNoLease(t *testing.T) {
	for _, b := range []blow{{"of two", 2, cutting(true, 0)}, {"of three", 3, cutting(true, 0)}} {
		t.Run(b.name, func(t *testing.T) {
			if c := sufferWith(t, b, Options{diskOnly: true}); c.left[0] < 400*time.Millisecond {
				t.Errorf("shortest remaining lease = %v, want at least 400ms", c.left[0])
			}
		})
	}
}

// TestLossDuringAHandoverCostsNoLease checks the loss of the witness's host just as it has made the other node the leader. That node
// never hears from a follower, and steps down at about the time at which it gets the witness.
func TestLossDuringAHandoverCostsNoLease(t *testing.T) {
	handOver := func(w *world, leader *node) []*node {
		next := w.nodes[1-slices.Index(w.nodes, leader)]
		voter := leader.clusterd.v
		voter.do(func() { voter.v.Transfer(next.id) })
		var cutOnceElected func()
		cutOnceElected = func() {
			if next.clusterd.v.v.Leader() {
				leader.powerOff()
				return
			}
			w.e.after(50*time.Microsecond, nil, cutOnceElected)
		}
		cutOnceElected()
		return []*node{leader}
	}
	if c := suffer(t, blow{"handover", 2, handOver}); c.left[0] < 400*time.Millisecond {
		t.Errorf("shortest remaining lease = %v, want at least 400ms", c.left[0])
	}
}

// TestShortOutageCostsNoLease checks that no lease is lost if the leader's node freezes, or its clusterd is
// down, for a second.
func TestShortOutageCostsNoLease(t *testing.T) {
	stall := func(w *world, leader *node) []*node {
		leader.freeze()
		w.e.after(time.Second, nil, leader.thaw)
		return nil
	}
	restart := func(w *world, leader *node) []*node {
		leader.killClusterd()
		w.e.after(time.Second, nil, leader.startClusterd)
		return nil
	}
	for _, b := range []blow{
		{"stall of two", 2, stall},
		{"stall of three", 3, stall},
		{"restart of one", 1, restart},
		{"restart of two", 2, restart},
		{"restart of three", 3, restart},
	} {
		t.Run(b.name, func(t *testing.T) {
			if c := suffer(t, b); c.done.NodesDown > 0 || c.left[0] < 400*time.Millisecond {
				t.Errorf("%d nodes were declared down and the shortest remaining lease was %v, want 0 and at least 400ms", c.done.NodesDown, c.left[0])
			}
		})
	}
}
