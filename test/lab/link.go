package lab

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
)

// The burst size and queue length of a rate-limited link, in bytes.
const (
	linkBurst = 64 << 10
	linkQueue = 1 << 20
)

// LimitLink limits the traffic to a node on a network to rate bytes per second, including frame headers,
// until the node restarts.
func (l *Lab) LimitLink(node, network string, rate uint64) error {
	return l.port(node, network, func(h *netlink.Handle, p netlink.Link) error {
		err := h.QdiscReplace(&netlink.Tbf{
			LinkIndex: p.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT,
			Rate: rate, Buffer: netlink.Xmittime(rate, linkBurst), Limit: linkQueue,
		})
		if err != nil {
			return fmt.Errorf("limit network %s to %s (tbf): %w", network, node, err)
		}
		return nil
	})
}

// Carried returns the bytes that a network has delivered to a node since the node started.
func (l *Lab) Carried(node, network string) (bytes uint64, err error) {
	err = l.port(node, network, func(_ *netlink.Handle, p netlink.Link) error {
		s := p.Attrs().Statistics
		if s == nil {
			return errors.New("the kernel counts nothing on " + p.Attrs().Name)
		}
		bytes = s.TxBytes
		return nil
	})
	return bytes, err
}

// port runs a function on the switch port of a node's link.
func (l *Lab) port(node, network string, do func(h *netlink.Handle, p netlink.Link) error) error {
	h, err := inside(l.box(switchBox))
	if err != nil {
		return err
	}
	defer h.Close()
	p, err := h.LinkByName(port(node, network))
	if err != nil {
		return fmt.Errorf("%s on network %s: %w", node, network, err)
	}
	return do(h, p)
}
