package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/vishvananda/netlink"

	"quorate/host/network/netplan"
)

// replace goes from one layout to another, from whatever state an interrupted call has left. A reload of systemd-networkd would ignore a
// new mode of a bond and keep a removed address. So each stack that changes is dismantled, and then built as at a boot.
func (s *Server) replace(ctx context.Context, from, to []netplan.Stack, ownMTUs map[string]int) error {
	k, err := s.readKernel()
	if err != nil {
		return err
	}
	var outdated []*netplan.Device
	for _, stack := range slices.Concat(from, to) {
		isSame := func(other netplan.Stack) bool { return maps.Equal(netplan.Files(stack), netplan.Files(other)) }
		if !slices.ContainsFunc(from, isSame) || !slices.ContainsFunc(to, isSame) || k.differences(stack) != nil {
			outdated = append(outdated, stack...)
		}
	}
	if err := s.writeActiveFiles(to); err != nil {
		return err
	}
	err = s.run(ctx, "systemctl", "stop", "systemd-networkd.socket", "systemd-networkd.service")
	if err == nil {
		err = s.dismantle(outdated, ownMTUs)
	}
	return errors.Join(err, s.run(ctx, "systemctl", "restart", "systemd-networkd.service"))
}

// dismantle removes devices with all that is on top of them, and leaves their NICs unconfigured.
func (s *Server) dismantle(devices []*netplan.Device, ownMTUs map[string]int) error {
	k, err := s.readKernel()
	if err != nil {
		return err
	}
	var errs []error
	done := map[netlink.Link]bool{nil: true}
	for _, d := range devices {
		for _, link := range slices.Backward(k.withUppers(k.linkOf(d))) {
			switch {
			case done[link]:
				continue
			case link == k.nics[d.MAC]:
				err = k.clearNIC(link, cmp.Or(ownMTUs[d.MAC], netplan.DefaultMTU))
			default:
				err = netlink.LinkDel(link)
			}
			done[link] = true
			if err != nil {
				errs = append(errs, fmt.Errorf("remove the configuration of %s: %w", link.Attrs().Name, err))
			}
		}
	}
	return errors.Join(errs...)
}

func (k *kernel) clearNIC(nic netlink.Link, mtu int) error {
	for _, address := range k.addressesOf(nic) {
		_ = netlink.AddrDel(nic, &address) // it may have gone with its primary address
	}
	return netlink.LinkSetMTU(nic, mtu)
}
