package agent

import (
	"context"
	"maps"

	"quorate/cluster"
	"quorate/resources/vm"
)

// shutDowns returns the VMs whose last process on this node exited because the guest shut down. Call it
// before updateHandles, which closes the handles of exited processes.
func (a *Agent) shutDowns(found []Machine) map[string]bool {
	a.mu.Lock()
	ended := maps.Clone(a.machines)
	a.mu.Unlock()
	for _, mc := range found {
		delete(ended, mc.Name())
	}
	by := map[string]bool{}
	for name, mc := range ended {
		by[name] = mc.EndedByGuest()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.Copy(a.byGuest, by)
	return maps.Clone(a.byGuest)
}

// reportShutdown commits that a guest has shut down, and whether its VM should stay off.
func (a *Agent) reportShutdown(ctx context.Context, act cluster.ReportShutdown) error {
	stays := a.settingsNow(ctx, act.Group).OnShutdown == vm.StayOff
	return a.proposeUntilDecided(ctx, cluster.GuestShutDown(act.Group, a.ID.NodeID, act.Epoch, stays))
}
