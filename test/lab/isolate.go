package lab

import (
	"errors"
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Isolate makes a node drop its packets to the other nodes on all networks, until Rejoin or a restart. It still reaches the SAN and
// the workstation, and its VMs keep their network.
func (l *Lab) Isolate(node string) error { return l.changePeerRoutes(node, (*netlink.Handle).RouteAdd) }

// Rejoin undoes Isolate.
func (l *Lab) Rejoin(node string) error { return l.changePeerRoutes(node, (*netlink.Handle).RouteDel) }

// changePeerRoutes adds or deletes a node's blackhole routes to all addresses of the other nodes.
func (l *Lab) changePeerRoutes(node string, change func(*netlink.Handle, *netlink.Route) error) error {
	own, err := l.index(node)
	if err != nil {
		return err
	}
	h, err := inside(l.box(node))
	if err != nil {
		return err
	}
	defer h.Close()
	var faults []error
	for peer := 1; peer <= l.o.Nodes; peer++ {
		if peer == own {
			continue
		}
		for _, network := range l.networks() {
			to := &net.IPNet{IP: net.ParseIP(address(network, peer)).To4(), Mask: net.CIDRMask(32, 32)}
			if err := change(h, &netlink.Route{Dst: to, Type: unix.RTN_BLACKHOLE}); err != nil {
				faults = append(faults, fmt.Errorf("the route from %s to %v: %w", node, to, err))
			}
		}
	}
	return errors.Join(faults...)
}
