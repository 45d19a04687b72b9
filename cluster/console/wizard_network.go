package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
)

var setNetwork = wizard{
	title: "Configure a network", back: backTo("/networks"),
	intro: "The cluster finds the networks of its nodes by itself. You can name them, and say what they are for.",
	fields: func(a viewRequest, _ input) ([]field, error) {
		var all []option
		for _, n := range a.Status.Networks {
			all = append(all, option{Value: n.Subnet, Text: n.Subnet, Hint: n.Name + ", " + a.Word(n.Role)})
		}
		roles := append([]option{{Text: a.T("as it is")}}, a.wordOptions("cluster", "cluster-and-client", "none")...)
		return []field{
			choose(field{Name: "network", Label: "Network", Must: true}, all...),
			{Name: "name", Label: "Name", Hint: "Empty: as it is.", Kind: "text"},
			choose(field{Name: "role", Label: "Role"}, roles...),
			{
				Name: "order", Label: "Order for migrations", Kind: "number",
				Hint: "VMs migrate over the network with the lowest number. 0: none. Empty: as it is.",
			},
			{Name: "metric", Label: "Metric", Hint: "The cluster prefers the lowest. Empty: as it is.", Kind: "number", Min: 1, Advanced: true},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.NetworkSetRequest{Network: in.get("network"), Name: in.get("name"), Role: in.get("role"), Metric: uint32(in.number("metric"))}
		order, metric := "", ""
		if in.get("order") != "" {
			r.MigrationOrder, order = new(uint32(in.number("order"))), fmt.Sprint(in.number("order"))
		}
		if r.Metric > 0 {
			metric = fmt.Sprint(r.Metric)
		}
		if r.Name+r.Role+order+metric == "" {
			return plan{}, fault("there is nothing to change: enter a name, or choose what the network is for")
		}
		return plan{
			Title: a.T("Change %s?", r.Network),
			Facts: []fact{{a.T("Name"), r.Name}, {a.T("Role"), a.Word(r.Role)}, {a.T("Order for migrations"), order}, {a.T("Metric"), metric}},
			Command: clusterctl("network set", r.Network).with("--name", r.Name).with("--role", r.Role).with("--migration-order", order).
				with("--metric", metric).String(),
			run: calling(service.NetworkSet, r, say("%s was changed.", r.Network)),
		}, nil
	},
}

// bridgesOfThisNode suggests the bridges of the node that serves the page.
func bridgesOfThisNode(a viewRequest) (out []option) {
	ctx, cancel := context.WithTimeout(a.ctx, partTime)
	defer cancel()
	res, _ := message(a.console.nodeClient(a.User).Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))) // any name can be typed
	for _, b := range res.GetBridges().GetBridges() {
		out = append(out, option{Value: b.Name})
	}
	return out
}

// setVirtualNetwork changes the network that the field "network" names, or else adds one.
var setVirtualNetwork = wizard{
	title: "VM network", intro: "The bridge must exist on the nodes. The cluster does not create it.", atOnce: true, back: backTo("/networks"),
	fields: func(a viewRequest, in input) ([]field, error) {
		name, old := subjectField(in, "network"), itemNamed(a.Status.VirtualNetworks, in.get("network"))
		if name.Value == "" {
			name = field{Name: "name", Label: "Name", Kind: "text", Must: true}
		} else if old == nil {
			return nil, fault("there is no VM network %q", name.Value)
		}
		vlan := field{Name: "vlan", Label: "VLAN", Hint: "Of the guests' untagged frames. Empty: none.", Kind: "number", Min: 1, Max: 4094}
		if old.GetVlan() > 0 {
			vlan.Value = fmt.Sprint(old.Vlan)
		}
		var overrides []string
		for _, on := range old.GetNodes() {
			if on.Own {
				overrides = append(overrides, on.Node+"="+on.Bridge)
			}
		}
		return []field{
			name,
			{Name: "bridge", Label: "Bridge", Kind: "text", Options: bridgesOfThisNode(a), Value: old.GetBridge()},
			vlan,
			{Name: "trunk", Label: "Tagged VLANs", Hint: "Those that guests tag themselves, as in 10-30,40.", Kind: "text", Value: old.GetTrunk()},
			{
				Name: "nodes", Label: "Nodes with another bridge", Hint: "NODE=BRIDGE, one on each line.", Kind: "lines",
				Value: strings.Join(overrides, "\n"), Advanced: len(overrides) == 0,
			},
		}, nil
	},
	prepare: prepareVirtualNetwork,
}

func prepareVirtualNetwork(a viewRequest, in input) (plan, error) {
	old := itemNamed(a.Status.VirtualNetworks, in.get("network"))
	r := &apipb.VirtualNetworkSetRequest{Name: cmp.Or(old.GetName(), in.get("name")), Add: old == nil, Nodes: map[string]string{}}
	line := clusterctl("vnet set", r.Name)
	if r.Add {
		line = clusterctl("vnet add", r.Name)
	}
	if bridge := in.get("bridge"); bridge != old.GetBridge() {
		r.Bridge, line = &bridge, line.withValue("--bridge", bridge)
	}
	for _, on := range old.GetNodes() {
		if on.Own {
			r.Nodes[on.Node] = "" // the default bridge, unless the form still has the node
		}
	}
	for _, text := range in.lines("nodes") {
		name, bridge, is := strings.Cut(text, "=")
		n := nodeNamed(a.Status, strings.TrimSpace(name))
		if !is || n == nil {
			return plan{}, fault("%q does not name a node and its bridge: write NODE=BRIDGE", text)
		}
		r.Nodes[n.Name] = strings.TrimSpace(bridge)
	}
	if in.get("bridge")+in.get("nodes") == "" {
		return plan{}, fault("name the bridge of the network")
	}
	for _, node := range slices.Sorted(maps.Keys(r.Nodes)) {
		line = line.with("--bridge", node+"="+r.Nodes[node])
	}
	if vlan := uint32(in.number("vlan")); vlan != old.GetVlan() {
		r.Vlan, line = &vlan, line.when(vlan == 0, "--vlan none").when(vlan > 0, "--vlan", fmt.Sprint(vlan))
	}
	if trunk := in.get("trunk"); trunk != old.GetTrunk() {
		if trunk != "" {
			ids, err := quantity.VLANs(trunk)
			if err != nil {
				return plan{}, err
			}
			trunk = quantity.VLANText(ids)
		}
		r.Trunk, line = &trunk, line.with("--trunk", cmp.Or(trunk, "none"))
	}
	if r.Bridge == nil && r.Vlan == nil && r.Trunk == nil && len(r.Nodes) == 0 {
		return plan{}, errNoChange
	}
	return plan{
		Title: a.T("Save the network %s?", r.Name), Command: line.String(),
		run: calling(service.VirtualNetworkSet, r, say("The network %s was saved.", r.Name)),
	}, nil
}

var removeVirtualNetwork = wizard{
	title: "Remove a VM network", intro: "No VM may use it. The bridges stay.", back: backTo("/networks"), fields: carrying("network"),
	prepare: func(a viewRequest, in input) (plan, error) {
		n := itemNamed(a.Status.VirtualNetworks, in.get("network"))
		if n == nil {
			return plan{}, fault("there is no VM network %q", in.get("network"))
		}
		return plan{
			Title: a.T("Remove %s?", n.Name), Facts: []fact{{a.T("VMs"), a.someOf(n.Machines)}}, Command: clusterctl("vnet remove", n.Name).String(),
			run: calling(service.VirtualNetworkRemove, &apipb.VirtualNetworkRemoveRequest{Name: n.Name}, say("%s was removed.", n.Name)),
		}, nil
	},
}
