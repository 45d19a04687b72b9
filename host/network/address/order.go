package address

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// moveBehindOwn moves an IPv4 address that has become the primary address of its network behind the node's
// own address. If the node's address is removed and re-added, for example by a network reconfiguration, Linux
// may promote the next address of that network (promote_secondaries). The node's address would then be
// secondary, and no longer be recognised as the node's.
func (i Interface) moveBehindOwn(addr netip.Addr, subnet netip.Prefix, ours []netip.Addr) error {
	link, err := netlink.LinkByIndex(i.Index)
	if err != nil {
		return fmt.Errorf("interface %s: %w", i.Name, err)
	}
	list, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(link, unix.AF_INET) })
	if err != nil {
		return fmt.Errorf("list addresses of %s: %w", i.Name, err)
	}
	var first *netlink.Addr
	own := false
	for _, a := range list {
		ones, _ := a.Mask.Size()
		ip, ok := netip.AddrFromSlice(a.IP)
		switch ip = ip.Unmap(); {
		case !ok || ones != subnet.Bits() || !subnet.Contains(ip):
		case ip != addr:
			own = own || !slices.Contains(ours, ip)
		case a.Flags&unix.IFA_F_SECONDARY == 0:
			first = &a
		}
	}
	// Without promotion, deleting the primary address would delete all secondaries too.
	if first == nil || !own || !promotes("all") && !promotes(i.Name) {
		return nil
	}
	if err := netlink.AddrDel(link, first); err != nil {
		return fmt.Errorf("move %s behind the node's own address on %s: %w", addr, i.Name, err)
	}
	_, err = i.add(addr, subnet.Bits(), 0)
	return err
}

// promotes reports whether promote_secondaries is enabled for an interface.
func promotes(of string) bool {
	b, err := os.ReadFile("/proc/sys/net/ipv4/conf/" + of + "/promote_secondaries")
	return err == nil && string(bytes.TrimSpace(b)) == "1"
}
