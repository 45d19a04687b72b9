package console

import (
	"quorate/cluster/api/apipb"
)

// maxAttached is how many machines are named beside a virtual network.
const maxAttached = 12

type virtualNetwork struct {
	*apipb.VirtualNetworkInfo
	Named []string
	More  int
}

// networks shows those of the cluster, and the virtual ones of machines.
func networks(a asked) error {
	a.Health = a.worst(a.T("All networks are well."), "network")
	a.offer("network")
	var all []virtualNetwork
	for _, n := range a.Status.VirtualNetworks {
		all = append(all, virtualNetwork{n, n.Machines[:min(maxAttached, len(n.Machines))], max(0, len(n.Machines)-maxAttached)})
	}
	a.View = all
	return nil
}
