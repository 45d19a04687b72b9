package netplan

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/internal/catalog"
)

// bridgeVLAN is the VLAN in which a Linux bridge keeps untagged frames (ip-link(8), vlan_default_pvid).
const bridgeVLAN = 1

// Device is a network interface that a server should have.
type Device struct {
	// Kind is bond, bridge or vlan. It is empty for a NIC, which has no Name, and is found by its permanent MAC address.
	Kind, Name, MAC string
	MTU             uint32
	Bond            string
	VLAN            uint32
	// Master is the bond or bridge that it belongs to, and Parent the device below a VLAN.
	Master, Parent *Device
	// Tagged are the VLANs of the server itself, on a bridge and its uplink.
	Tagged    []uint32
	Addresses []netip.Prefix
	Gateway   string

	isManagement bool
	dns          []string
}

// Stack is some NICs with all devices on top of them. It is changed as a whole.
type Stack []*Device

// byNICs groups the networks that share their NICs.
func byNICs(p *Plan) (groups [][]*Network) {
	for _, n := range p.GetNetworks() {
		if at := slices.IndexFunc(groups, func(group []*Network) bool { return slices.Equal(group[0].Nics, n.Nics) }); at >= 0 {
			groups[at] = append(groups[at], n)
		} else {
			groups = append(groups, []*Network{n})
		}
	}
	return groups
}

// Layout returns the devices that a complete plan gives to a server. It is empty if the server is not in the plan.
func Layout(p *Plan, name string) (stacks []Stack) {
	server := Named(p.GetServers(), name)
	if server == nil {
		return nil
	}
	for _, networks := range byNICs(p) {
		stacks = append(stacks, stackOf(networks, server))
	}
	for _, mac := range server.Idle {
		stacks = append(stacks, Stack{{MAC: mac, MTU: DefaultMTU}})
	}
	return stacks
}

func stackOf(networks []*Network, server *Server) (stack Stack) {
	first := networks[0]
	var mtu uint32
	var bridge string
	var tagged []uint32
	for _, n := range networks {
		mtu = max(mtu, n.Mtu)
		if n.Bridge != "" {
			bridge = n.Bridge
		} else if n.Vlan != 0 {
			tagged = append(tagged, n.Vlan)
		}
	}
	for _, name := range first.Nics {
		stack = append(stack, &Device{MAC: server.Nics[name], MTU: mtu})
	}
	// All devices have the address of the first NIC, so that the neighbours' ARP caches stay valid.
	top := stack[0]
	if first.Bond != "" {
		top = &Device{Kind: "bond", Name: "bond-" + first.Name, MAC: top.MAC, MTU: mtu, Bond: first.Bond}
		for _, nic := range stack {
			nic.Master = top
		}
		stack = append(stack, top)
	}
	if bridge != "" {
		top.Tagged = tagged
		top.Master = &Device{Kind: "bridge", Name: bridge, MAC: top.MAC, MTU: mtu, Tagged: tagged}
		top = top.Master
		stack = append(stack, top)
	}
	for _, n := range networks {
		if n.Subnet == "" {
			continue
		}
		holder := top
		if n.Vlan != 0 { // on the bridge, not on its uplink, where it would take the VLAN from the VMs
			holder = &Device{Kind: "vlan", Name: "vlan-" + n.Name, MAC: top.MAC, MTU: n.Mtu, VLAN: n.Vlan, Parent: top}
			stack = append(stack, holder)
		}
		holder.Addresses = append(holder.Addresses, netip.PrefixFrom(hostOf(server.Addresses[n.Name]), prefixOf(n.Subnet).Bits()))
		if n.Name == Management {
			holder.isManagement = true
			holder.Gateway = n.Gateway
			holder.dns = server.Dns
		}
	}
	return stack
}

// SameOn reports whether two plans give a server the same networks.
func SameOn(server string, a, b *Plan) bool {
	return maps.Equal(Files(Layout(a, server)...), Files(Layout(b, server)...))
}

var macAddress = regexp.MustCompile(`^[0-9a-f]{2}(:[0-9a-f]{2}){5}$`)

// Verify returns an error unless a plan is nil, or as Complete makes it. Only such a plan may be written to files.
func Verify(p *Plan) error {
	if p == nil {
		return nil
	}
	networks, faults := Check(p.Networks)
	if faults != nil {
		return faults.Err()
	}
	for i, n := range p.Networks {
		if !proto.Equal(n, networks[i]) {
			return fmt.Errorf("the network %q is not in its canonical form", NetworkLine(n))
		}
		for _, s := range p.Servers {
			if n.Subnet != "" && !prefixOf(n.Subnet).Contains(hostOf(s.GetAddresses()[n.Name])) {
				return catalog.PlanAddressMissing.Err(s.GetName(), n.Name, n.Subnet)
			}
		}
	}
	for _, s := range p.Servers {
		for _, d := range slices.Concat(Layout(p, s.Name)...) {
			if !macAddress.MatchString(d.MAC) {
				return fmt.Errorf("%q is not the MAC address of a NIC of %q", d.MAC, s.Name)
			}
		}
	}
	return nil
}
