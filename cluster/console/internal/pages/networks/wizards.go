package networks

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
)

var setNetwork = ui.Wizard{
	Title: "Configure a network", Back: ui.BackTo("/networks"),
	Intro: "The cluster finds the networks of its nodes by itself. You can name them, and say what they are for.",
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		var all []ui.Option
		for _, n := range a.Status.Networks {
			all = append(all, ui.Option{Value: n.Subnet, Text: n.Subnet, Hint: n.Name + ", " + a.Word(n.Role)})
		}
		roles := append([]ui.Option{{Text: a.T("as it is")}}, a.WordOptions("cluster", "cluster-and-client", "none")...)
		return []ui.Field{
			ui.Choose(ui.Field{Name: "network", Label: "Network", Must: true}, all...),
			{Name: "name", Label: "Name", Hint: "Empty: as it is.", Kind: "text"},
			ui.Choose(ui.Field{Name: "role", Label: "Role"}, roles...),
			{
				Name: "order", Flag: "migration-order", Label: "Order for migrations", Kind: "number",
				Hint: "VMs migrate over the network with the lowest number. 0: none. Empty: as it is.",
			},
			{Name: "metric", Label: "Metric", Hint: "The cluster prefers the lowest. Empty: as it is.", Kind: "number", Min: 1, Advanced: true},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.NetworkSetRequest{Network: in.Get("network"), Name: in.Get("name"), Role: in.Get("role"), Metric: uint32(in.Number("metric"))}
		order, metric := "", ""
		if in.Get("order") != "" {
			r.MigrationOrder, order = new(uint32(in.Number("order"))), fmt.Sprint(in.Number("order"))
		}
		if r.Metric > 0 {
			metric = fmt.Sprint(r.Metric)
		}
		if r.Name+r.Role+order+metric == "" {
			return ui.Plan{}, i18n.Fault("there is nothing to change: enter a name, or choose what the network is for")
		}
		return ui.Plan{
			Title: a.T("Change %s?", r.Network),
			Facts: []ui.Fact{
				{Name: a.T("Name"), Text: r.Name},
				{Name: a.T("Role"), Text: a.Word(r.Role)},
				{Name: a.T("Order for migrations"), Text: order},
				{Name: a.T("Metric"), Text: metric},
			},
			Command: ui.Clusterctl("network set", r.Network).With("--name", r.Name).With("--role", r.Role).With("--migration-order", order).
				With("--metric", metric),
			Run: ui.Calling(ui.Service.NetworkSet, r, i18n.Say("%s was changed.", r.Network)),
		}, nil
	},
}

// bridgesOfThisNode suggests the bridges of the node that serves the page.
func bridgesOfThisNode(a ui.Request) (out []ui.Option) {
	ctx, cancel := context.WithTimeout(a.Ctx, ui.PartTime)
	defer cancel()
	res, _ := ui.Message(a.Server.NodeClient(a.User).Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))) // any name can be typed
	for _, b := range res.GetBridges().GetBridges() {
		out = append(out, ui.Option{Value: b.Name})
	}
	return out
}

// setVirtualNetwork changes the network that the field "network" names, or else adds one.
var setVirtualNetwork = ui.Wizard{
	Title: "VM network", Intro: "The bridge must exist on the nodes. The cluster does not create it.", AtOnce: true,
	Edits: true, Back: ui.BackTo("/networks"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		name, old := ui.SubjectField(in, "network"), ui.ItemNamed(a.Status.VirtualNetworks, in.Get("network"))
		if name.Value == "" {
			name = ui.Field{Name: "name", Label: "Name", Kind: "text", Must: true}
		} else if old == nil {
			return nil, i18n.Fault("there is no VM network %q", name.Value)
		}
		vlan := ui.Field{Name: "vlan", Label: "VLAN", Hint: "Of the guests' untagged frames. Empty: none.", Kind: "number", Min: 1, Max: 4094}
		if old.GetVlan() > 0 {
			vlan.Value = fmt.Sprint(old.Vlan)
		}
		bridge := ui.Field{Name: "bridge", Label: "Bridge", Kind: "text", Options: bridgesOfThisNode(a), Value: old.GetBridge()}
		if len(bridge.Options) > 0 {
			bridge.Picker = "option"
		}
		var overrides []string
		for _, on := range old.GetNodes() {
			if on.Own {
				overrides = append(overrides, on.Node+"="+on.Bridge)
			}
		}
		return []ui.Field{
			name,
			bridge,
			vlan,
			{Name: "trunk", Label: "Tagged VLANs", Hint: "Those that guests tag themselves, as in 10-30,40.", Kind: "text", Value: old.GetTrunk()},
			{
				Name: "nodes", Label: "Nodes with another bridge", Hint: "NODE=BRIDGE, one on each line.", Kind: "lines",
				Value: strings.Join(overrides, "\n"), Advanced: len(overrides) == 0,
			},
		}, nil
	},
	Prepare: prepareVirtualNetwork,
}

func prepareVirtualNetwork(a ui.Request, in ui.Input) (ui.Plan, error) {
	old := ui.ItemNamed(a.Status.VirtualNetworks, in.Get("network"))
	r := &apipb.VirtualNetworkSetRequest{Name: cmp.Or(old.GetName(), in.Get("name")), Add: old == nil, Nodes: map[string]string{}}
	line := ui.Clusterctl("vnet set", r.Name)
	if r.Add {
		line = ui.Clusterctl("vnet add", r.Name)
	}
	if bridge := in.Get("bridge"); bridge != old.GetBridge() {
		r.Bridge, line = &bridge, line.WithValue("--bridge", bridge)
	}
	for _, on := range old.GetNodes() {
		if on.Own {
			r.Nodes[on.Node] = "" // the default bridge, unless the form still has the node
		}
	}
	for _, text := range in.Lines("nodes") {
		name, bridge, is := strings.Cut(text, "=")
		n := ui.NodeNamed(a.Status, strings.TrimSpace(name))
		if !is || n == nil {
			return ui.Plan{}, i18n.Fault("%q does not name a node and its bridge: write NODE=BRIDGE", text)
		}
		r.Nodes[n.Name] = strings.TrimSpace(bridge)
	}
	if in.Get("bridge") == "" {
		return ui.Plan{}, i18n.Fault("name the bridge of the network")
	}
	for _, node := range slices.Sorted(maps.Keys(r.Nodes)) {
		line = line.With("--bridge", node+"="+r.Nodes[node])
	}
	if vlan := uint32(in.Number("vlan")); vlan != old.GetVlan() {
		r.Vlan, line = &vlan, line.When(vlan == 0, "--vlan none").When(vlan > 0, "--vlan", fmt.Sprint(vlan))
	}
	if trunk := in.Get("trunk"); trunk != old.GetTrunk() {
		if trunk != "" {
			ids, err := quantity.VLANs(trunk)
			if err != nil {
				return ui.Plan{}, err
			}
			trunk = quantity.VLANText(ids)
		}
		r.Trunk, line = &trunk, line.With("--trunk", cmp.Or(trunk, "none"))
	}
	if r.Bridge == nil && r.Vlan == nil && r.Trunk == nil && len(r.Nodes) == 0 {
		return ui.Plan{}, ui.ErrNoChange
	}
	return ui.Plan{
		Title: a.T("Save the network %s?", r.Name), Command: line,
		Run: ui.Calling(ui.Service.VirtualNetworkSet, r, i18n.Say("The network %s was saved.", r.Name)),
	}, nil
}

var removeVirtualNetwork = ui.Wizard{
	Title: "Remove a VM network", Intro: "No VM may use it. The bridges stay.", Back: ui.BackTo("/networks"), Fields: ui.Carrying("network"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		n := ui.ItemNamed(a.Status.VirtualNetworks, in.Get("network"))
		if n == nil {
			return ui.Plan{}, i18n.Fault("there is no VM network %q", in.Get("network"))
		}
		return ui.Plan{
			Title: a.T("Remove %s?", n.Name), Facts: []ui.Fact{{Name: a.T("VMs"), Text: a.SomeOf(n.Machines)}},
			Command: ui.Clusterctl("vnet remove", n.Name),
			Run: ui.Calling(ui.Service.VirtualNetworkRemove, &apipb.VirtualNetworkRemoveRequest{Name: n.Name},
				i18n.Say("%s was removed.", n.Name)),
		}, nil
	},
}
