package sim

import (
	"maps"
	"slices"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// scripts inject failures at the worst moment for lease expiry, which random storms rarely hit. The usual
// checkers apply.
var scripts = map[string]func(seed uint64) Options{
	"silences": func(seed uint64) Options {
		opt := scripted(seed, Options{script: unevenSilence})
		opt.Length += cluster.ReturnWait // the quorum is lost for a moment
		return opt
	},
	"slow start": func(seed uint64) Options { return scripted(seed, Options{script: cutWhileStarting(18 * time.Second)}) },
	"power cut":  func(seed uint64) Options { return scripted(seed, Options{script: switchOffWhileWritesLinger}) },
	"hung start": func(seed uint64) Options {
		opt := scripted(seed, Options{script: cutWhileStarting(50 * time.Second)}) // longer than a release waits for it
		opt.Length = 80 * time.Second
		return opt
	},
}

func scripted(seed uint64, opt Options) Options {
	opt.Seed = seed
	opt.Nodes = 3
	opt.Groups = 1
	opt.Length = 40 * time.Second
	return opt
}

// roles returns the leader of three nodes, and the two others.
func roles(w *world) (leader, a, b *node) {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.clusterd.leads })
	return w.nodes[i], w.nodes[(i+1)%3], w.nodes[(i+2)%3]
}

// link cuts or restores all links between two nodes.
func link(w *world, a, b *node, cut bool) {
	for _, t := range w.nets {
		t.cut[[2]uint64{a.id, b.id}], t.cut[[2]uint64{b.id, a.id}] = cut, cut
	}
}

// cutStorage keeps a node from showing on the storage that it is alive, so that the leader does not wait for it.
func cutStorage(w *world, n *node, cut bool) { w.setPorts(n, true, !cut) }

// unevenSilence lets one node hear the leader for longer than the other, which is then elected with the first
// node's vote. In some runs that node restarts meanwhile. The old leader keeps running, partitioned, with its
// lease.
func unevenSilence(w *world) {
	w.e.after(20*time.Second, nil, func() {
		leader, deaf, voter := roles(w)
		link(w, leader, deaf, true)
		cutStorage(w, leader, true)
		w.e.after(w.e.between(time.Second, 1400*time.Millisecond), nil, func() {
			link(w, leader, voter, true)
			if w.e.chance(2) {
				voter.killClusterd()
				voter.startClusterd()
				return
			}
			link(w, deaf, voter, true) // otherwise the voter would always campaign first
			w.e.after(w.e.between(1500*time.Millisecond, 1900*time.Millisecond), nil, func() { link(w, deaf, voter, false) })
		})
	})
}

// cutWhileStarting partitions a node while it starts a VM. The start completes when the VM already runs
// elsewhere and the node is reachable again.
func cutWhileStarting(takes time.Duration) func(*world) {
	return func(w *world) {
		for _, n := range w.nodes {
			n.slowStart = takes
		}
		w.e.after(8*time.Second, nil, func() {
			owner := w.node(w.nodes[0].clusterd.db.State().Groups[w.groups[0]].Owner)
			cutStorage(w, owner, true)
			w.e.after(5*time.Second, nil, func() { cutStorage(w, owner, false) })
			for _, n := range w.nodes {
				n.slowStart = 0
				if n != owner {
					link(w, owner, n, true)
					w.e.after(5*time.Second, nil, func() { link(w, owner, n, false) })
				}
			}
		})
	}
}

// switchOffWhileWritesLinger has a quick fence agent cut the power of the VM's node, while the SAN takes seconds for its writes.
func switchOffWhileWritesLinger(w *world) {
	w.quickSwitches = true
	linger := func(on bool) {
		w.faults.calmed = !on
		for _, l := range w.luns {
			l.lingers = on && l != w.witness
		}
	}
	w.e.after(18*time.Second, nil, func() {
		c := w.nodes[0].clusterd
		owner := w.node(c.db.State().Groups[w.groups[0]].Owner)
		agent := &pb.PowerSwitch{Agent: "fence_sim", Options: map[string]string{"plug": owner.name}, Always: true}
		set := &pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_PowerSet{PowerSet: &pb.PowerSet{Node: owner.id, Switch: agent}}}
		c.p.spawn(func() {
			w.admin.proposeAndLog(c, "sets a fence agent", set)
			for _, n := range w.nodes {
				link(w, owner, n, n != owner)
			}
			owner.writesNoHeartbeats = true
			linger(true)
			w.e.after(1500*time.Millisecond, nil, func() { linger(false) })
		})
	})
}

// TestPartitionedNodeLeaseIsAwaited runs the scripts, each of which fences a node that is still alive.
func TestPartitionedNodeLeaseIsAwaited(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(scripts)) {
		for seed := range uint64(10) {
			if r := check(t, scripts[name](seed+1)); r.Done.Fences == 0 {
				t.Errorf("%s, seed %d: no node was fenced: %+v", name, r.Seed, r.Done)
			}
		}
	}
}
