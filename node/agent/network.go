package agent

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netbridge"
)

// hostAddress is an address of this server, with the MTU of its interface.
type hostAddress struct {
	*pb.NodeAddress
	Mtu int
}

// hostAddresses returns the addresses of this server's interfaces that are up and lead to other servers. It
// omits loopback, link-local and point-to-point addresses, and the cluster address except.
func hostAddresses(except string) ([]hostAddress, error) {
	links, err := netbridge.Dump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	var out []hostAddress
	for _, l := range links {
		a := l.Attrs()
		if a.Flags&net.FlagUp == 0 || a.Flags&(net.FlagLoopback|net.FlagPointToPoint) != 0 || isInternal(l, links) {
			continue
		}
		list, err := netbridge.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(l, unix.AF_UNSPEC) })
		if err != nil {
			return nil, fmt.Errorf("list addresses of %s: %w", a.Name, err)
		}
		for _, addr := range list {
			ip, ok := netip.AddrFromSlice(addr.IP)
			ones, _ := addr.Mask.Size()
			if ip = ip.Unmap(); !ok || !ip.IsGlobalUnicast() || addr.Flags&unix.IFA_F_SECONDARY != 0 || ip.String() == except {
				continue
			}
			out = append(out, hostAddress{
				&pb.NodeAddress{Network: netip.PrefixFrom(ip, ones).Masked().String(), Host: ip.String(), Mac: a.HardwareAddr.String()}, a.MTU,
			})
		}
	}
	return out, nil
}

// containerBridge matches the bridges that Docker and Podman make for containers.
var containerBridge = regexp.MustCompile(`^(docker0|br-[0-9a-f]{12}|podman[0-9]+)$`)

// isInternal reports whether an interface is a bridge that connects only local guests and has no uplink. An
// example is libvirt's virbr0, which has the same address on all servers.
func isInternal(l netlink.Link, all []netlink.Link) bool {
	if l.Type() != "bridge" {
		return false
	}
	if containerBridge.MatchString(l.Attrs().Name) {
		return true
	}
	for _, port := range all {
		if port.Attrs().MasterIndex == l.Attrs().Index && port.Type() != "tuntap" && port.Type() != "tun" && port.Type() != "dummy" {
			return false
		}
	}
	return true
}

// HostAddresses returns the addresses at which other nodes reach this node.
func (s *Server) HostAddresses() ([]hostAddress, error) {
	if len(s.Opt.Addresses) > 0 {
		var out []hostAddress
		for _, a := range s.Opt.Addresses {
			out = append(out, hostAddress{NodeAddress: a})
		}
		return out, nil
	}
	var own string
	if a := s.current(); a != nil {
		a.DB.View(func(st *pb.State) { own = st.GetCluster().GetAddress() })
	}
	return hostAddresses(own)
}

// Addresses returns HostAddresses in the form stored in the database.
func (s *Server) Addresses() ([]*pb.NodeAddress, error) {
	list, err := s.HostAddresses()
	var out []*pb.NodeAddress
	for _, a := range list {
		out = append(out, a.NodeAddress)
	}
	return out, err
}
