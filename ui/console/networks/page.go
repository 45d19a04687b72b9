package networks

import (
	"fmt"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/kit"
)

// networks renders the cluster networks and the virtual networks.
func networks(a kit.Request) error {
	a.Health = a.Worst(a.T("All networks are healthy."), "network")
	own := kit.Panel{
		ID: "nets", Title: a.T("Networks of the cluster"), Columns: a.Headings("Network", "State", "Role", "Addresses"),
		Empty: a.T("There are none."),
	}
	for _, n := range a.Status.Networks {
		name, role := kit.TextCell(n.Name), kit.TextCell(a.Word(n.Role))
		if n.Name != n.Subnet {
			name.Detail = n.Subnet
		}
		if n.MigrationOrder > 0 {
			role.Detail = a.T("number %d for migrations", n.MigrationOrder)
		}
		var addresses []string
		for _, address := range n.Addresses {
			addresses = append(addresses, kit.Unbroken(address.Node+" "+address.Host))
		}
		own.Rows = append(own.Rows, kit.PanelRow{
			ID: n.Subnet, Cells: []kit.PanelCell{name, a.StateCell(n.State, n.CodedDetail.Text(n.Detail)), role, kit.TextCell(a.SomeOf(addresses))},
			Buttons: []kit.Opener{a.Opener("network", a.T("Change"), "network", n.Subnet)},
		})
	}
	virtual := kit.Panel{
		ID: "vnets", Title: a.T("VM networks"), Columns: a.Headings("Network", "Bridge", "VLAN", "VMs"),
		Buttons: []kit.Opener{a.Opener("vnet", a.T("Add a VM network"))},
		Empty:   a.T("A VM network gives a name to a bridge of the nodes, and to a VLAN on it."),
	}
	for _, n := range a.Status.VirtualNetworks {
		virtual.Rows = append(virtual.Rows, virtualNetworkRow(a, n))
	}
	a.ShowPanels(virtual, own)
	return nil
}

func virtualNetworkRow(a kit.Request, n *apipb.VirtualNetworkInfo) kit.PanelRow {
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
	bridge, vlan := kit.PanelCell{Text: n.Bridge, Detail: a.SomeOf(overrides)}, kit.PanelCell{}
	if len(faults) > 0 {
		bridge.Sign = "risk"
		bridge.Reason = message.Join(faults[:min(kit.MaxNamesInCell, len(faults))], "; ")
	}
	if n.Vlan > 0 {
		vlan.Text = fmt.Sprint(n.Vlan)
	}
	if n.Trunk != "" {
		vlan.Detail = a.T("tagged: %s", n.Trunk)
	}
	return kit.PanelRow{
		ID: n.Name, Cells: []kit.PanelCell{kit.TextCell(n.Name), bridge, vlan, kit.TextCell(a.SomeOf(n.Machines))},
		Buttons: []kit.Opener{a.Opener("vnet", a.T("Change"), "network", n.Name), a.Opener("vnet-remove", a.T("Remove"), "network", n.Name)},
	}
}
