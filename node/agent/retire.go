package agent

import (
	"context"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// Retire is called before clusterd stops. If the node is drained for its shutdown, Retire stops everything on the node and reports
// that, and the agent begins no further action. Otherwise it does nothing, because VMs must outlive a restart of clusterd.
func (a *Agent) Retire(ctx context.Context) error {
	var epoch uint64
	shutsDown := func() (is bool) {
		a.DB.View(func(s *pb.State) {
			me := s.Nodes[a.ID.NodeID]
			is, epoch = cluster.ShutsDown(me), me.GetEpoch()
		})
		return is
	}
	// The local replica may be stale: the node may have been resumed since.
	if !shutsDown() || !a.Current() || !shutsDown() {
		return nil
	}
	a.retired.Store(true) // otherwise the node would come up again as soon as it is down
	return a.reportStopped(ctx, epoch, catalog.StoppedForShutdown.With())
}
