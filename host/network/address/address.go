// Package address manages a cluster IP address on an interface of this node. It finds the interface, checks
// whether another host uses the address (RFC 5227 for IPv4, RFC 4862 for IPv6), adds it, announces it to the
// neighbours, and removes it.
//
// It keeps no state: an added address stays on the interface until Remove, even if the process exits. noded
// calls it, because only noded knows whether this node may hold an address. clusterd calls it to probe an
// address that an administrator specifies.
//
// Caveats: a node whose processes hang still responds for its addresses, because its kernel does. A node that
// takes over such an address is therefore given the MACs to ignore, and repeats the announcement. RFC 5227
// allows six seconds for probing, which is too long for a failover, so the three probes use shorter
// intervals. An IPv4 address must be added with its network's prefix, so that it becomes a secondary address
// and no node uses it as its source address.
package address

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// ErrNoInterface means that the node has no interface on the address's network.
var ErrNoInterface = errors.New("this node has no interface in the network of the address")

// ConflictError means that another host uses the address.
type ConflictError struct {
	Address netip.Addr
	MAC     net.HardwareAddr // MAC of the other host; empty if unknown
}

func (e *ConflictError) Error() string {
	if len(e.MAC) == 0 {
		return fmt.Sprintf("%s is used by another host: choose a free address for the cluster", e.Address)
	}
	return fmt.Sprintf("%s is used by the host with the MAC address %s: choose a free address for the cluster, or remove it from that host",
		e.Address, e.MAC)
}

// Intervals between probes.
const (
	// Careful is the interval for an address that an administrator specifies.
	Careful = 400 * time.Millisecond
	// Hasty is the interval for a failover.
	Hasty = 100 * time.Millisecond
	// probes is the number of ARP probes (RFC 5227, PROBE_NUM).
	probes = 3
)

// Interface is an interface of this node.
type Interface struct {
	Name  string
	Index int
	MAC   net.HardwareAddr
}

// Find returns the interface on which the node has an address in the subnet.
func Find(subnet netip.Prefix) (Interface, error) {
	links, err := dump(netlink.LinkList)
	if err != nil {
		return Interface{}, fmt.Errorf("list network interfaces: %w", err)
	}
	for _, l := range links {
		list, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(l, family(subnet.Addr())) })
		if err != nil {
			return Interface{}, fmt.Errorf("list addresses of %s: %w", l.Attrs().Name, err)
		}
		for _, a := range list {
			ones, _ := a.Mask.Size()
			ip, ok := netip.AddrFromSlice(a.IP)
			if ok && netip.PrefixFrom(ip.Unmap(), ones).Masked() == subnet.Masked() {
				return Interface{Name: l.Attrs().Name, Index: l.Attrs().Index, MAC: l.Attrs().HardwareAddr}, nil
			}
		}
	}
	return Interface{}, fmt.Errorf("%w, %s", ErrNoInterface, subnet)
}

// Probe returns a *ConflictError if another host uses the address, or is probing for it too. If that host has
// a tolerated MAC, Probe returns contested and no error.
func (i Interface) Probe(ctx context.Context, addr netip.Addr, every time.Duration, tolerated []string) (contested bool, err error) {
	var mac net.HardwareAddr
	if addr.Is4() {
		mac, err = i.probe4(ctx, addr, every)
	} else {
		mac, err = i.probe6(ctx, addr)
	}
	var conflict *ConflictError
	switch {
	case errors.As(err, &conflict):
		return false, err
	case err != nil:
		return false, fmt.Errorf("check on %s whether %s is free: %w", i.Name, addr, err)
	case mac == nil:
		return false, nil
	case slices.Contains(tolerated, mac.String()):
		return true, nil
	}
	return false, &ConflictError{Address: addr, MAC: mac}
}

// Add adds an address that was probed before. It is not an error if the interface already has the address.
func (i Interface) Add(addr netip.Addr, subnet netip.Prefix) error {
	_, err := i.Ensure(addr, subnet, nil)
	return err
}

// Ensure is like Add, and reports whether the address was missing. If the address precedes the node's own
// address, it is moved behind it again. ours lists the cluster's addresses, to tell them from the node's own.
func (i Interface) Ensure(addr netip.Addr, subnet netip.Prefix, ours []netip.Addr) (missing bool, err error) {
	missing, err = i.add(addr, subnet.Bits(), unix.IFA_F_NODAD)
	if err == nil && !missing && addr.Is4() {
		err = i.moveBehindOwn(addr, subnet, ours)
	}
	return missing, err
}

func (i Interface) add(addr netip.Addr, bits, flags int) (missing bool, err error) {
	link, err := netlink.LinkByIndex(i.Index)
	if err != nil {
		return false, fmt.Errorf("interface %s: %w", i.Name, err)
	}
	a := &netlink.Addr{IPNet: &net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(bits, addr.BitLen())}}
	if addr.Is6() {
		// The kernel does not use a deprecated address as a source address by itself.
		a.Flags, a.ValidLft = flags|unix.IFA_F_NOPREFIXROUTE, math.MaxUint32
	}
	err = netlink.AddrAdd(link, a)
	if errors.Is(err, unix.EEXIST) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("add %s to %s: %w", addr, i.Name, err)
	}
	return true, nil
}

// Announce announces the address's new location to the neighbours (RFC 5227 section 2.3; RFC 4861 section
// 7.2.6).
func (i Interface) Announce(addr netip.Addr) error {
	var err error
	if addr.Is4() {
		err = i.announce4(addr)
	} else {
		err = i.announce6(addr)
	}
	if err != nil {
		return fmt.Errorf("announce %s on %s: %w", addr, i.Name, err)
	}
	return nil
}

// Remove removes the address from whatever interface it is on.
func Remove(addr netip.Addr) error {
	links, err := dump(netlink.LinkList)
	if err != nil {
		return fmt.Errorf("list network interfaces: %w", err)
	}
	var errs []error
	for _, l := range links {
		list, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(l, family(addr)) })
		if err != nil {
			errs = append(errs, fmt.Errorf("list addresses of %s: %w", l.Attrs().Name, err))
			continue
		}
		for _, a := range list {
			if ip, ok := netip.AddrFromSlice(a.IP); !ok || ip.Unmap() != addr {
				continue
			}
			if err := netlink.AddrDel(l, &a); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
				errs = append(errs, fmt.Errorf("remove %s from %s: %w", addr, l.Attrs().Name, err))
			}
		}
	}
	return errors.Join(errs...)
}

// Subnet returns the network of an address on this node's interfaces.
func Subnet(addr netip.Addr) (netip.Prefix, error) {
	list, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, family(addr)) })
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range list {
		if ip, ok := netip.AddrFromSlice(a.IP); ok && ip.Unmap() == addr {
			ones, _ := a.Mask.Size()
			return netip.PrefixFrom(addr, ones).Masked(), nil
		}
	}
	return netip.Prefix{}, fmt.Errorf("no interface has %s", addr)
}

func family(addr netip.Addr) int {
	if addr.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// maxDumps is how often a dump is repeated that was interrupted by a change of the network.
const maxDumps = 5

func dump[T any](list func() ([]T, error)) ([]T, error) {
	for tries := 1; ; tries++ {
		out, err := list()
		if !errors.Is(err, netlink.ErrDumpInterrupted) || tries == maxDumps {
			return out, err
		}
	}
}
