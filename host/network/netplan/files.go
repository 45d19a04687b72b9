package netplan

import (
	"cmp"
	"fmt"
	"strings"
)

// Files returns the configuration of systemd-networkd for some stacks, by file name.
func Files(stacks ...Stack) map[string]string {
	files := map[string]string{}
	for _, stack := range stacks {
		for _, d := range stack {
			name := cmp.Or(d.Name, "nic-"+strings.ReplaceAll(d.MAC, ":", ""))
			files[name+".network"] = stack.networkFile(d)
			if d.Kind != "" {
				files[name+".netdev"] = netdevFile(d)
			}
		}
	}
	return files
}

// netdevFile follows systemd.netdev(5), sections [NetDev], [Bond], [Bridge] and [VLAN].
func netdevFile(d *Device) string {
	head := fmt.Sprintf("[NetDev]\nName=%s\nKind=%s\nMACAddress=%s\n\n", d.Name, d.Kind, d.MAC)
	switch {
	case d.Kind == "vlan":
		return head + fmt.Sprintf("[VLAN]\nId=%d\n", d.VLAN)
	case d.Kind == "bridge":
		return head + "[Bridge]\nVLANFiltering=yes\nSTP=no\n"
	case d.Bond == LACP: // the hash has the ports, so that the connections of a migration use all NICs
		return head + "[Bond]\nMode=802.3ad\nMIIMonitorSec=100ms\nLACPTransmitRate=fast\nTransmitHashPolicy=layer3+4\n"
	}
	return head + "[Bond]\nMode=active-backup\nMIIMonitorSec=100ms\n"
}

// networkFile follows systemd.network(5), sections [Match], [Link], [Network] and [BridgeVLAN].
func (s Stack) networkFile(d *Device) string {
	var file strings.Builder
	line := func(format string, values ...any) { fmt.Fprintf(&file, format+"\n", values...) }
	if d.Kind == "" {
		line("[Match]\nPermanentMACAddress=%s\nType=ether", d.MAC)
	} else {
		line("[Match]\nName=%s", d.Name)
	}
	line("\n[Link]\nMTUBytes=%d", d.MTU) // without it, a device would keep an earlier MTU
	if !d.isManagement {
		line("RequiredForOnline=no")
	}
	line("\n[Network]\nLinkLocalAddressing=no\nIPv6AcceptRA=no\nConfigureWithoutCarrier=yes")
	if d.Master != nil {
		line("%s=%s", map[string]string{"bond": "Bond", "bridge": "Bridge"}[d.Master.Kind], d.Master.Name)
	}
	for _, other := range s {
		if other.Parent == d {
			line("VLAN=%s", other.Name)
		}
	}
	for _, address := range d.Addresses {
		line("Address=%s", address)
	}
	if d.Addresses != nil {
		line("KeepConfiguration=static") // the cluster's addresses must survive a restart of systemd-networkd
	}
	if d.Gateway != "" {
		line("Gateway=%s", d.Gateway)
	}
	for _, server := range d.dns {
		if address := hostOf(server); address.Is4() {
			line("DNS=%s", address)
		}
	}
	if d.Tagged != nil { // with this section, systemd-networkd removes every VLAN that it does not name, also the untagged one
		line("\n[BridgeVLAN]\nPVID=%[1]d\nEgressUntagged=%[1]d", bridgeVLAN)
	}
	for _, id := range d.Tagged {
		line("VLAN=%d", id)
	}
	return file.String()
}
