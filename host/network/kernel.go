package network

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/host/hardware"
	"quorate/host/network/netbridge"
	"quorate/host/network/netplan"
)

// kernel is a snapshot of the server's networks.
type kernel struct {
	links     []netlink.Link
	addresses []netlink.Addr
	routes    []netlink.Route
	physical  []hardware.NIC
	nics      map[string]netlink.Link // by permanent MAC address
}

func (s *Server) readKernel() (*kernel, error) {
	links, linksErr := netbridge.Dump(netlink.LinkList)
	addresses, addressesErr := netbridge.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, unix.AF_UNSPEC) })
	routes, routesErr := netbridge.Dump(func() ([]netlink.Route, error) { return netlink.RouteList(nil, unix.AF_INET) })
	if err := errors.Join(linksErr, addressesErr, routesErr); err != nil {
		return nil, fmt.Errorf("list the networks: %w", err)
	}
	k := &kernel{links: links, addresses: addresses, routes: routes, nics: map[string]netlink.Link{}}
	for _, nic := range (hardware.Server{Root: s.Root}).NICs() {
		if link := k.named(nic.Name); link != nil && link.Attrs().EncapType == "ether" {
			nic.MAC = cmp.Or(link.Attrs().PermHWAddr.String(), nic.MAC)
			k.physical = append(k.physical, nic)
			k.nics[nic.MAC] = link
		}
	}
	return k, nil
}

func (k *kernel) named(name string) netlink.Link {
	if at := slices.IndexFunc(k.links, func(l netlink.Link) bool { return l.Attrs().Name == name }); at >= 0 {
		return k.links[at]
	}
	return nil
}

// linkOf returns the interface of a device, or nil.
func (k *kernel) linkOf(d *netplan.Device) netlink.Link {
	if d.Kind == "" {
		return k.nics[d.MAC]
	}
	return k.named(d.Name)
}

func (k *kernel) indexOf(d *netplan.Device) int {
	if d == nil || k.linkOf(d) == nil {
		return 0
	}
	return k.linkOf(d).Attrs().Index
}

// withUppers returns an interface, followed by the bonds, bridges and VLANs on top of it.
func (k *kernel) withUppers(link netlink.Link) []netlink.Link {
	if link == nil {
		return nil
	}
	all := []netlink.Link{link}
	for _, other := range k.links {
		if other.Attrs().Index == link.Attrs().MasterIndex || other.Type() == "vlan" && other.Attrs().ParentIndex == link.Attrs().Index {
			all = append(all, k.withUppers(other)...)
		}
	}
	return all
}

func (k *kernel) addressesOf(link netlink.Link) []netlink.Addr {
	return slices.DeleteFunc(slices.Clone(k.addresses), func(a netlink.Addr) bool {
		return a.LinkIndex != link.Attrs().Index || !a.IP.IsGlobalUnicast()
	})
}

func isDefault(r netlink.Route) bool { return r.Dst == nil || r.Dst.IP.IsUnspecified() }

func isEnabled(link netlink.Link) bool { return link.Attrs().Flags&net.FlagUp != 0 }

// differences compares the kernel with stacks. systemd-networkd does not report all that it has left undone.
func (k *kernel) differences(stacks ...netplan.Stack) (found []string) {
	for _, d := range slices.Concat(stacks...) {
		if link := k.linkOf(d); link == nil {
			found = append(found, cmp.Or(d.Name, "the NIC "+d.MAC)+" is missing")
		} else if difference := k.difference(d, link); difference != "" {
			found = append(found, link.Attrs().Name+" "+difference)
		}
	}
	return found
}

var bondModes = map[string]netlink.BondMode{netplan.ActiveBackup: netlink.BOND_MODE_ACTIVE_BACKUP, netplan.LACP: netlink.BOND_MODE_802_3AD}

func (k *kernel) difference(d *netplan.Device, link netlink.Link) string {
	bond, _ := link.(*netlink.Bond)
	vlan, _ := link.(*netlink.Vlan)
	bridge, _ := link.(*netlink.Bridge)
	leadsToGateway := func(r netlink.Route) bool { return isDefault(r) && r.Gw.String() == d.Gateway }
	switch attrs := link.Attrs(); {
	case d.Kind == "bond" && (bond == nil || bond.Mode != bondModes[d.Bond]):
		return "is not a bond with " + d.Bond
	case d.Kind == "vlan" && (vlan == nil || vlan.VlanId != int(d.VLAN) || attrs.ParentIndex != k.indexOf(d.Parent)):
		return fmt.Sprintf("is not VLAN %d of its NICs", d.VLAN)
	case d.Kind == "bridge" && (bridge == nil || bridge.VlanFiltering == nil || !*bridge.VlanFiltering):
		return "is not a bridge that filters VLANs"
	case attrs.MasterIndex != k.indexOf(d.Master) && d.Master != nil:
		return "is not in " + d.Master.Name
	case attrs.MasterIndex != k.indexOf(d.Master):
		return "is in a bond or a bridge"
	case attrs.MTU != int(d.MTU):
		return fmt.Sprintf("has the MTU %d instead of %d", attrs.MTU, d.MTU)
	case !isEnabled(link):
		return "is disabled"
	case d.Gateway != "" && !slices.ContainsFunc(k.routes, leadsToGateway):
		return "lacks the gateway " + d.Gateway
	}
	for _, address := range d.Addresses {
		if !slices.ContainsFunc(k.addressesOf(link), func(a netlink.Addr) bool { return a.IPNet.String() == address.String() }) {
			return "lacks the address " + address.String()
		}
	}
	return ""
}
