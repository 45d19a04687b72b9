package validate

import (
	"fmt"
	"slices"

	"quorate/cluster/api/apipb"
)

// virtualNetworks checks the bridge of each virtual network on every node. A VM does not start if the bridge
// of one of its networks is missing.
func (r *run) virtualNetworks() {
	for _, v := range r.knownVirtualNetworks() {
		r.checkVirtualNetwork(v)
	}
}

// knownVirtualNetworks returns the virtual networks that any node reports, each once.
func (r *run) knownVirtualNetworks() (out []*apipb.VirtualNetworkInfo) {
	known := map[string]bool{}
	for _, of := range r.nodes {
		for _, v := range of.desc.VirtualNetworks {
			if !known[v.Name] {
				known[v.Name], out = true, append(out, v)
			}
		}
	}
	return out
}

// bridgeOn returns the bridge of a virtual network on a node.
func bridgeOn(v *apipb.VirtualNetworkInfo, n *node) string {
	for _, at := range v.Nodes {
		if at.Node == n.desc.Name {
			return at.Bridge
		}
	}
	return v.Bridge
}

func (r *run) checkVirtualNetwork(v *apipb.VirtualNetworkInfo) {
	c := &apipb.Check{
		Category: Network, Name: "Virtual network", Subject: v.Name, Advice: fmt.Sprintf("Create the bridge on each node and set it up "+
			"(`ip link set BRIDGE up`), or set its name on that node with `clusterctl vnet set %q --bridge NODE=BRIDGE`.", v.Name),
	}
	var missing, down []string
	for _, n := range r.nodes {
		name := bridgeOn(v, n)
		bridges := n.desc.GetBridges().GetBridges()
		switch i := slices.IndexFunc(bridges, func(b *apipb.Bridge) bool { return b.Name == name }); {
		case n.desc.Bridges == nil:
			down = append(down, fmt.Sprintf("%s does not report its bridges", n.Name))
		case i < 0:
			missing = append(missing, fmt.Sprintf("%s has no bridge %s", n.Name, name))
		case !bridges[i].Up:
			down = append(down, fmt.Sprintf("the bridge %s of %s is down", name, n.Name))
		}
	}
	worst := Warning
	if len(missing) > 0 && len(v.Machines) > 0 {
		worst = Failed // VMs on this network could not start
	}
	c.Result, c.Text = grade(worst, append(missing, down...), "its bridge exists on every node and is up")
	r.add(c)
}
