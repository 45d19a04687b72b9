package networks

import (
	"fmt"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/message"
)

// networks renders the cluster networks and the virtual networks.
func networks(a ui.Request) error {
	a.Health = a.Worst(a.T("All networks are healthy."), "network")
	own := ui.Panel{
		ID: "nets", Title: a.T("Networks of the cluster"), Columns: a.Headings("Network", "State", "Role", "Addresses"),
		Empty: a.T("There are none."),
	}
	for _, n := range a.Status.Networks {
		name, role := ui.TextCell(n.Name), ui.TextCell(a.Word(n.Role))
		if n.Name != n.Subnet {
			name.Detail = n.Subnet
		}
		if n.MigrationOrder > 0 {
			role.Detail = a.T("number %d for migrations", n.MigrationOrder)
		}
		var addresses []string
		for _, address := range n.Addresses {
			addresses = append(addresses, ui.Unbroken(address.Node+" "+address.Host))
		}
		own.Rows = append(own.Rows, ui.PanelRow{
			ID: n.Subnet, Cells: []ui.PanelCell{name, a.StateCell(n.State, n.CodedDetail.Text(n.Detail)), role, ui.TextCell(a.SomeOf(addresses))},
			Buttons: []ui.Opener{a.Opener("network", a.T("Change"), "network", n.Subnet)},
		})
	}
	virtual := ui.Panel{
		ID: "vnets", Title: a.T("VM networks"), Columns: a.Headings("Network", "Bridge", "VLAN", "VMs"),
		Buttons: []ui.Opener{a.Opener("vnet", a.T("Add a VM network"))},
		Empty:   a.T("A VM network gives a name to a bridge of the nodes, and to a VLAN on it."),
	}
	for _, n := range a.Status.VirtualNetworks {
		virtual.Rows = append(virtual.Rows, virtualNetworkRow(a, n))
	}
	a.ShowPanels(virtual, own)
	return nil
}

func virtualNetworkRow(a ui.Request, n *apipb.VirtualNetworkInfo) ui.PanelRow {
	var overrides []string
	var faults []message.Text
	for _, on := range n.Nodes {
		if on.Own {
			overrides = append(overrides, on.Node+": "+on.Bridge)
		}
		if on.Lacks != "" {
			faults = append(faults, on.CodedLacks.Text(on.Lacks))
		}
	}
	bridge, vlan := ui.PanelCell{Text: n.Bridge, Detail: a.SomeOf(overrides)}, ui.PanelCell{}
	if len(faults) > 0 {
		bridge.Sign = "risk"
		bridge.Reason = message.Join(faults[:min(ui.MaxNamesInCell, len(faults))], "; ")
	}
	if n.Vlan > 0 {
		vlan.Text = fmt.Sprint(n.Vlan)
	}
	if n.Trunk != "" {
		vlan.Detail = a.T("tagged: %s", n.Trunk)
	}
	return ui.PanelRow{
		ID: n.Name, Cells: []ui.PanelCell{ui.TextCell(n.Name), bridge, vlan, ui.TextCell(a.SomeOf(n.Machines))},
		Buttons: []ui.Opener{a.Opener("vnet", a.T("Change"), "network", n.Name), a.Opener("vnet-remove", a.T("Remove"), "network", n.Name)},
	}
}
