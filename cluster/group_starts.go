package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
)

const (
	// maxStarts is the number of VMs that start on a node at once.
	maxStarts = 8
	// startPatience is how long other VMs wait for one that is starting, by the clock of the
	// node.
	startPatience = 30 * time.Second
)

// startLimiter starts a node's VMs in priority order, at most maxStarts at once. It must be given the VMs in
// that order.
type startLimiter struct {
	under  int // number of starts in progress
	urgent int // priority rank of the least urgent start in progress
}

// admit returns the actions for a group, without a start that has to wait.
func (w *startLimiter) admit(l Local, g *pb.Group, do []Action) []Action {
	i := slices.IndexFunc(do, func(a Action) bool { _, is := a.(StartMachine); return is })
	switch {
	case i >= 0 && w.under > 0 && (w.under >= maxStarts || w.urgent < priorityRank(g)):
		return slices.Delete(do, i, i+1)
	case i >= 0, startsNow(l, g):
		w.under++
		w.urgent = priorityRank(g)
	}
	return do
}

// startsNow reports whether a VM of this node is starting, for less than startPatience.
func startsNow(l Local, g *pb.Group) bool {
	st := g.Status
	since := l.WallMS - st.GetAtMs()
	return g.Owner == l.Node && st.GetState() == pb.GroupState_GROUP_STATE_STARTING && st.Epoch == g.Epoch && st.Node == l.Node &&
		since >= 0 && since < startPatience.Milliseconds()
}
