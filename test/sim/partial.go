package sim

import (
	"fmt"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// A partial loss is the long-lasting failure of one component. Everything that does not depend on that
// component must keep running and failing over.

// partialTime is the time within which unaffected groups must run again after a node is lost or returns. It
// must cover the backoff after failed starts, and the wait of a new leader that has not attached a volume yet.
const partialTime = cluster.ReturnWait + 15*time.Second

// parts maps the values of Options.Part to functions that break and repair the component.
var parts = map[string]func(w *world) (lose, mend func()){
	"LUN of a volume": func(w *world) (lose, mend func()) {
		l := w.volumes[len(w.volumes)-1]
		return func() { l.gone = true }, func() { l.gone = false }
	},
	"target of a volume": func(w *world) (lose, mend func()) {
		l := w.volumes[len(w.volumes)-1]
		return func() { l.down = true }, func() { l.down = false }
	},
	"LUN of the witness": func(w *world) (lose, mend func()) {
		return func() { w.witness.gone = true }, func() { w.witness.gone = false }
	},
	"network": func(w *world) (lose, mend func()) {
		return func() {
			for _, a := range w.nodes {
				for _, b := range w.nodes {
					w.nets[0].cut[[2]uint64{a.id, b.id}] = a != b
				}
			}
		}, func() { clear(w.nets[0].cut) }
	},
}

// Parts are the names that Options.Part may have.
func Parts() []string { return sorted(parts) }

// partial schedules the faults for Options.Part: the component fails, each node is power-cycled in turn, and
// then all at once. After the repair, the cluster must recover fully.
func (f *faults) partial() {
	w := f.w
	w.admin.theme = &theme{operations: []chance{{"read", 20, ""}, {"wish", 40, ""}, {"move", 40, ""}}}
	lose, mend := parts[w.opt.Part](w)
	at := 90 * time.Second
	then := func(wait time.Duration, do func()) {
		w.e.after(at, nil, do)
		at += wait
	}
	then(partialTime, func() {
		f.calmed, w.admin.pauses = true, true
		w.tell("FAULT", "the %s is lost", w.opt.Part)
		lose()
	})
	for _, n := range w.nodes {
		then(partialTime, func() {
			w.tell("FAULT", "the power of %s fails", n.name)
			n.powerOff()
		})
		then(0, w.checks.liveness.judgePart)
		then(partialTime, func() {
			w.tell("FAULT", "the power of %s is back", n.name)
			n.powerOn()
		})
		then(0, w.checks.liveness.judgePart)
	}
	then(5*time.Second, func() {
		w.tell("FAULT", "the power fails everywhere")
		for _, n := range w.nodes {
			n.powerOff()
		}
	})
	then(2*partialTime, func() {
		for _, n := range w.nodes {
			n.powerOn()
		}
	})
	then(0, w.checks.liveness.judgePart)
	then(settleTime, func() {
		w.tell("world", "the %s is back", w.opt.Part)
		mend()
	})
	then(time.Second, w.checks.liveness.judge)
	w.opt.Length = at
}

// judgePart verifies that everything that does not depend on the lost component is in its desired state.
func (c *livenessCheck) judgePart() {
	if wrong := c.wrongBeside(); wrong != "" {
		c.w.fail("partial loss", "%v after the last change, without the %s: %s", partialTime, c.w.opt.Part, wrong)
	}
	c.w.done.Partial++
}

func (c *livenessCheck) wrongBeside() string {
	lead := c.leader()
	if lead == nil {
		if c.w.needsWitness() {
			return ""
		}
		return "there is no leader"
	}
	s := lead.db.State()
	for _, id := range sorted(s.Nodes) {
		if n := c.w.node(id); n != nil && n.powered != (s.Nodes[id].State == pb.NodeState_NODE_STATE_UP) {
			return fmt.Sprintf("%s has power: %v, and is %v: %v", n.name, n.powered, s.Nodes[id].State, s.Nodes[id].Fence)
		}
	}
	for _, name := range sorted(s.Volumes) {
		v := s.Volumes[name]
		l := c.w.luns[v.Disk]
		if !l.gone && !l.down && v.ReadyEpoch != v.Epoch {
			return fmt.Sprintf("%s is served by epoch %d, and is at %d", name, v.ReadyEpoch, v.Epoch)
		}
		told := slices.ContainsFunc(c.w.nodes, func(n *node) bool { return v.Status[n.id].GetState() == cluster.PathLost })
		if (l.gone || l.down) && !told {
			return fmt.Sprintf("no node reports that the LUN of %s is lost: %v", name, v.Status)
		}
	}
	for _, name := range sorted(s.Groups) {
		g := s.Groups[name]
		if v := s.Volumes[g.Volume]; v != nil && (c.w.luns[v.Disk].gone || c.w.luns[v.Disk].down) {
			continue
		}
		if wrong := c.group(g); wrong != "" {
			return wrong
		}
	}
	return ""
}

// needsWitness reports whether the witness is lost and too few nodes have power to form a majority without
// it.
func (w *world) needsWitness() bool {
	up := 0
	for _, n := range w.nodes {
		if n.powered {
			up++
		}
	}
	return w.witness.gone && 2*up <= len(w.nodes)
}
