package sim

import (
	"fmt"
	"time"
)

// outagesTheme has only faults that no VM may lose its memory to. They do not overlap, since a node that is silent everywhere while the
// others are healthy is rightly considered dead.
var outagesTheme = theme{"outages", []chance{
	{"switch restarts", 10, ""},
	{"cluster networks fail", 6, ""},
	{"node is isolated", 6, ""},
	{"clusterd stops everywhere", 4, ""},
}, []chance{{"read", 20, ""}, {"wish", 10, ""}, {"move", 40, ""}, {"move a volume", 5, ""}, {"address", 5, ""}}}

// hasOnlyOutages reports whether the run has outagesTheme.
func (w *world) hasOnlyOutages() bool { return w.opt.Theme == outagesTheme.name }

// outage injects a fault of outagesTheme.
func (f *faults) outage(n *node, x fault) (string, func()) {
	w := f.w
	if w.e.now < f.outageEnds && w.hasOnlyOutages() {
		return "", nil
	}
	// The nodes need a moment to hear each other again.
	f.outageEnds = w.e.now + x.long + 2*w.profile.Lease
	switch x.kind.name {
	case "node is isolated":
		w.setPorts(n, false, true)
		return n.name + " is isolated", func() { w.setPorts(n, true, true) }
	case "clusterd stops everywhere":
		for _, n := range w.nodes {
			n.killClusterd()
		}
		return "clusterd stops everywhere", func() {
			for _, n := range w.nodes {
				w.e.after(w.e.between(0, w.profile.Lease), nil, n.startClusterd)
			}
		}
	}
	storage, spread := x.kind.name == "cluster networks fail", time.Duration(0)
	if x.long > 2*w.profile.Lease && !storage { // a shorter outage is not noticed by all
		spread = time.Duration(x.b%60) * time.Second
		f.outageEnds += spread
	}
	for _, n := range w.nodes {
		w.setPorts(n, false, storage)
	}
	return fmt.Sprintf("the %s, and the ports return within %v", x.kind.name, spread), func() {
		for _, n := range w.nodes {
			w.e.after(w.e.between(0, spread), nil, func() { w.setPorts(n, true, true) })
		}
	}
}

// setPorts connects or disconnects a node's cluster networks, and its storage.
func (w *world) setPorts(n *node, networks, storage bool) {
	n.unplugged, n.shareLost = !networks, !storage
	for _, l := range append([]*lun{w.witness}, w.volumes...) {
		n.pathLost[l] = !storage
	}
}

func (w *world) isUnplugged(id uint64) bool {
	n := w.node(id)
	return n != nil && n.unplugged
}
