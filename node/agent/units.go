package agent

import (
	"context"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

const (
	// unitsInterval is the interval for checking which systemd units belong to groups.
	unitsInterval = 5 * time.Second
	// unitsTimeout is the timeout for configuring systemd and stopping the units that must not run.
	unitsTimeout = 2 * time.Minute
	// UnitTimeout is the timeout for asking a node whether it has a unit.
	UnitTimeout = 10 * time.Second
)

// guardUnits prevents the node's systemd from starting the units of any group on its own, until the member
// stops.
func (a *Agent) guardUnits() {
	ticker := time.NewTicker(unitsInterval)
	defer ticker.Stop()
	var guarded []string
	for began := false; ; {
		var want []string
		a.DB.View(func(s *pb.State) { want = cluster.UnitsOf(s, a.ID.NodeID) })
		if !began || !slices.Equal(want, guarded) {
			ctx, cancel := context.WithTimeout(a.Ctx, unitsTimeout)
			err := a.Roles.Host.Guard(ctx, want)
			cancel()
			a.recordResult("units", err)
			if err == nil {
				guarded, began = want, true
			}
		}
		select {
		case <-a.Ctx.Done():
			return
		case <-ticker.C:
		}
	}
}
