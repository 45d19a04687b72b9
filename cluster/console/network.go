package console

import (
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
)

// networks renders the cluster networks and the virtual networks.
func networks(a viewRequest) error {
	a.Health = a.worst(a.T("All networks are healthy."), "network")
	own := panel{
		ID: "nets", Title: a.T("Networks of the cluster"), Columns: a.headings("Network", "State", "Role", "Addresses"),
		Empty: a.T("There are none."),
	}
	for _, n := range a.Status.Networks {
		name, role := textCell(n.Name), textCell(a.Word(n.Role))
		if n.Name != n.Subnet {
			name.Detail = n.Subnet
		}
		if n.MigrationOrder > 0 {
			role.Detail = a.T("number %d for migrations", n.MigrationOrder)
		}
		var addresses []string
		for _, address := range n.Addresses {
			addresses = append(addresses, unbroken(address.Node+" "+address.Host))
		}
		own.Rows = append(own.Rows, panelRow{
			ID: n.Subnet, Cells: []panelCell{name, a.stateCell(n.State, n.Detail), role, textCell(a.someOf(addresses))},
			Buttons: []form{a.opener("network", a.T("Change"), "network", n.Subnet)},
		})
	}
	virtual := panel{
		ID: "vnets", Title: a.T("VM networks"), Columns: a.headings("Network", "Bridge", "VLAN", "VMs"),
		Buttons: []form{a.opener("vnet", a.T("Add a VM network"))},
		Empty:   a.T("A VM network gives a name to a bridge of the nodes, and to a VLAN on it."),
	}
	for _, n := range a.Status.VirtualNetworks {
		virtual.Rows = append(virtual.Rows, a.virtualNetworkRow(n))
	}
	a.showPanels(virtual, own)
	return nil
}

func (a viewRequest) virtualNetworkRow(n *apipb.VirtualNetworkInfo) panelRow {
	var overrides, faults []string
	for _, on := range n.Nodes {
		if on.Own {
			overrides = append(overrides, on.Node+": "+on.Bridge)
		}
		if on.Lacks != "" {
			faults = append(faults, on.Lacks)
		}
	}
	bridge, vlan := panelCell{Text: n.Bridge, Detail: a.someOf(overrides)}, panelCell{}
	if len(faults) > 0 {
		bridge.Sign, bridge.Reason = "risk", strings.Join(faults[:min(maxNamesInCell, len(faults))], "; ")
	}
	if n.Vlan > 0 {
		vlan.Text = fmt.Sprint(n.Vlan)
	}
	if n.Trunk != "" {
		vlan.Detail = a.T("tagged: %s", n.Trunk)
	}
	return panelRow{
		ID: n.Name, Cells: []panelCell{textCell(n.Name), bridge, vlan, textCell(a.someOf(n.Machines))},
		Buttons: []form{a.opener("vnet", a.T("Change"), "network", n.Name), a.opener("vnet-remove", a.T("Remove"), "network", n.Name)},
	}
}
