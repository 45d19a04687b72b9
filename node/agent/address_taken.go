package agent

import (
	"sync"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/noded/keeperpb"
)

// takenAddresses tracks the events about addresses that something other than the cluster has removed.
type takenAddresses struct {
	mu       sync.Mutex
	reported map[uint64]bool // by noded's ID of the removal
}

// reportTakenAddresses records one event for each address removal that noded reports. The command carries
// noded's ID, so a restarted clusterd does not duplicate the event.
func (a *Agent) reportTakenAddresses(all []*keeperpb.TakenAddress) {
	now := map[uint64]bool{}
	a.taken.mu.Lock()
	defer a.taken.mu.Unlock()
	for _, t := range all {
		now[t.Id] = a.taken.reported[t.Id]
		lane := "address-taken/" + t.Address
		if now[t.Id] || !a.Busy.Begin(lane) {
			continue
		}
		a.spawn(func() {
			defer a.Busy.End(lane)
			var cmd *pb.Command
			a.DB.View(func(s *pb.State) { cmd = cluster.AddressTaken(s, t.Address, a.ID.NodeID, t.Times, t.Lost) })
			cmd.Id = t.Id
			_, err := a.ProposeAgain(a.Ctx, cmd)
			a.recordResult(lane, err)
			if err != nil {
				return // retried at the next poll
			}
			a.taken.mu.Lock()
			defer a.taken.mu.Unlock()
			a.taken.reported[t.Id] = true
		})
	}
	a.taken.reported = now
}
