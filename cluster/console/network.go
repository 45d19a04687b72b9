package console

import (
	"quorate/cluster/api/apipb"
)

// maxAttached limits the VMs listed beside a virtual network.
const maxAttached = 12

type virtualNetwork struct {
	*apipb.VirtualNetworkInfo
	Named []string
	More  int
}

// networks renders the cluster networks and the virtual networks.
func networks(a viewRequest) error {
	a.Health = a.worst(a.T("All networks are healthy."), "network")
	a.offer("network")
	var all []virtualNetwork
	for _, n := range a.Status.VirtualNetworks {
		all = append(all, virtualNetwork{n, n.Machines[:min(maxAttached, len(n.Machines))], max(0, len(n.Machines)-maxAttached)})
	}
	a.View = all
	return nil
}
