package sim

import (
	"fmt"
	"slices"
	"time"

	"quorate/host/disk"
)

// pathsTheme gives each node two paths to each LUN, in two portal groups. The target keeps a session that a
// node has left, and commands that were delayed on its path arrive later.
var pathsTheme = theme{"paths", []chance{
	{"one of two paths hangs", 30, ""},
	{"controller hangs", 10, ""},
	{"path to a LUN is lost", 4, ""},
	{"writes linger", 4, ""},
	{"target restarts", 2, ""},
	{"noded crashes", 3, ""},
	{"node hangs", 3, ""},
	{"node is cut off", 3, ""},
	{"power fails", 3, ""},
}, mixture}

// changeAfter is how long a command waits for a response before its nexus fails over to the other path, if
// that one works (silentFor in host/disk/iscsi).
const changeAfter = 700 * time.Millisecond

// hasPaths reports whether LUNs have two paths in this run.
func (w *world) hasPaths() bool { return w.opt.Theme == pathsTheme.name }

// cable is one of the two paths of a node to the SAN.
type cable struct {
	hangs int      // number of active faults that block it
	held  []func() // commands that arrive when the faults end
}

// twoPaths is a nexus as the product sees it: a disk.Multipath.
type twoPaths struct{ *nexus }

var _ disk.Multipath = twoPaths{}

// Paths implements disk.Multipath. The simulator does not use the result.
func (twoPaths) Paths() []disk.Path { return nil }

// Reachable implements disk.Multipath.
func (x twoPaths) Reachable() bool {
	return x.l.reached(x.n) && (x.n.cables[0].hangs == 0 || x.n.cables[1].hangs == 0)
}

// asLUN returns the nexus as the interface that the product uses.
func (x *nexus) asLUN() disk.LUN {
	if x.l.w.hasPaths() {
		return twoPaths{x}
	}
	return x
}

// login is one session of a nexus with the target.
type login struct {
	path int
	h    disk.LUN
}

// logIn makes a new session over a path. At the target it replaces that of the same path only.
func (x *nexus) logIn(path int) {
	name := x.purpose
	if x.l.w.hasPaths() {
		name = fmt.Sprintf("%s/%d", name, path)
	}
	x.name, x.h = name, x.l.table.Nexus(name)
	// As in tgt, the registration belongs to the previous session.
	x.l.table.Relogin(name, !x.l.forgets)
	x.on = &login{path: path, h: x.h}
}

// firstPath is the path on which a node opens a LUN.
func (n *node) firstPath() int {
	switch {
	case !n.w.hasPaths():
		return 0
	case n.cables[0].hangs > 0:
		return 1
	case n.cables[1].hangs > 0:
		return 0
	}
	return n.w.e.rand.IntN(2)
}

// send delivers a command over a session's path, immediately or when the path no longer hangs. lost is called
// if the nexus changes its path meanwhile.
func (x *nexus) send(on *login, arrive func(on *login), lost func()) {
	e := x.l.w.e
	c := &x.n.cables[on.path]
	if c.hangs == 0 && on == x.on {
		arrive(on)
		return
	}
	if c.hangs == 0 {
		lost()
		return
	}
	there := on.h.(disk.Sessioned).Session()
	c.held = append(c.held, func() {
		if on.h.(disk.Sessioned).Session() == there { // else the target has closed that connection
			arrive(on)
		}
	})
	e.after(changeAfter, x.p, func() {
		if x.on == on && !x.closed && c.hangs > 0 && x.n.cables[1-on.path].hangs == 0 && x.l.reached(x.n) {
			x.logIn(1 - on.path)
			x.broken = false
			x.l.w.done.PathChanges++
			x.l.w.tell(x.n.name, "uses path %d to %s", x.on.path, x.l.name)
		}
		if x.on != on {
			lost()
		}
	})
}

// hang blocks one path of a node, or of all nodes.
func (f *faults) hang(n *node, x fault) (string, func()) {
	nodes := []*node{n}
	path := x.b % 2
	what := n.name
	if x.kind.name == "controller hangs" {
		nodes, what = slices.Clone(f.w.nodes), "all nodes"
	}
	for _, n := range nodes {
		n.cables[path].hangs++
	}
	return fmt.Sprintf("path %d of %s hangs", path, what), func() {
		for _, n := range nodes {
			c := &n.cables[path]
			if c.hangs--; c.hangs > 0 {
				continue
			}
			held := c.held
			c.held = nil
			for _, arrive := range held {
				arrive()
			}
		}
	}
}

// orderCheck verifies that a write that a node has abandoned never overwrites a later write of that node.
type orderCheck struct {
	sent   uint64
	newest map[written]uint64
}

// written identifies a location on a volume and the node that writes there.
type written struct {
	l   *lun
	n   *node
	off int64
}

// next numbers a write that is sent.
func (c *orderCheck) next() uint64 {
	c.sent++
	return c.sent
}

func (c *orderCheck) landed(x *nexus, off int64, number uint64) {
	if x.key == 0 || !x.l.w.hasPaths() {
		return
	}
	at := written{x.l, x.n, off}
	if c.newest[at] > number {
		x.l.w.fail("order", "a write that %s abandoned landed at offset %d of %s after a newer write", x.n.name, off, x.l.name)
	}
	if c.newest == nil {
		c.newest = map[written]uint64{}
	}
	c.newest[at] = number
}
