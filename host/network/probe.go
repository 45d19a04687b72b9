package network

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/host/network/address"
	"quorate/host/network/netbridge"
	"quorate/host/network/netplan"
	"quorate/host/network/netplan/netplanpb"
)

// probeTime is how long a server sends and receives frames in one round.
const probeTime = 3 * time.Second

// round collects a report from tests that run at the same time.
type round struct {
	*netplan.Proof
	k     *kernel
	tests sync.WaitGroup

	mu     sync.Mutex
	report *netplan.Report
}

// Probe runs this server's part of a round. call makes one of its connections.
func (s *Server) Probe(
	ctx context.Context, p *netplan.Proof, call func(context.Context, netplan.Call) *netplanpb.CallResult,
) *netplan.Report {
	survey, k := s.survey()
	r := &round{Proof: p, k: k, report: &netplan.Report{Server: survey, Rivals: map[string]string{}}}
	if k == nil {
		return r.report
	}
	for _, n := range p.Plan.Networks {
		nics := netplan.NICsOf(p.Plan, n, survey)
		s.enable(survey, k, nics)
		for _, nic := range nics {
			r.tests.Go(func() { r.exchangeFrames(ctx, n, nic, 0) })
			if nic.Mtu >= n.Mtu {
				r.tests.Go(func() { r.exchangeFrames(ctx, n, nic, int(n.Mtu)) })
			}
		}
	}
	for _, c := range netplan.Calls(p, survey) {
		r.tests.Go(func() {
			result := call(ctx, c)
			r.record(func() { r.report.Calls = append(r.report.Calls, result) })
		})
	}
	if netplan.IsChanged(p, survey) {
		for _, d := range slices.Concat(netplan.Layout(p.Plan, s.Name)...) {
			if link := k.linkOf(d); link != nil {
				r.tests.Go(func() { r.findRivals(ctx, d, link) })
				r.tests.Go(func() { r.resolveGateway(ctx, d, link) })
			}
		}
	}
	r.tests.Wait()
	return r.report
}

func (r *round) record(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *round) exchangeFrames(ctx context.Context, n *netplan.Network, nic *netplan.NIC, size int) {
	probe := netbridge.Probe{
		Session: fmt.Sprintf("%s/%s/%d", r.Round, n.Name, size), Node: r.report.Server.Name, VLANs: netplan.VLANsOf(n), Duration: probeTime,
	}
	for sender, ids := range probe.RunOn(ctx, r.k.nics[nic.Mac], size).Received {
		heard := &netplanpb.HeardFrames{
			Network: n.Name, Nic: nic.Name, Sender: sender.Node, SenderNic: sender.Interface, FullSize: size > 0, Vlans: ids,
		}
		r.record(func() { r.report.Heard = append(r.report.Heard, heard) })
	}
}

// findRivals asks who else has the addresses of a device, and announces those that are free: they may have moved to another NIC.
func (r *round) findRivals(ctx context.Context, d *netplan.Device, link netlink.Link) {
	own := address.Interface{Name: link.Attrs().Name, Index: link.Attrs().Index, MAC: link.Attrs().HardwareAddr}
	for network, host := range netplan.Named(r.Plan.Servers, r.report.Server.Name).GetAddresses() {
		for _, prefix := range d.Addresses {
			if prefix.Addr().String() != host {
				continue
			}
			// Linux answers for an address on each of its NICs that is in the same VLAN.
			_, err := own.Probe(ctx, prefix.Addr(), address.Careful, slices.Collect(maps.Keys(r.k.nics)))
			if rival, is := errors.AsType[*address.ConflictError](err); is {
				r.record(func() { r.report.Rivals[network] = rival.MAC.String() })
			} else if err == nil {
				_ = own.Announce(prefix.Addr()) // the peers' calls show whether that has worked
			}
		}
	}
}

// resolveGateway has the kernel find the gateway by ARP, which a gateway answers even if it ignores pings.
func (r *round) resolveGateway(ctx context.Context, d *netplan.Device, link netlink.Link) {
	if d.Gateway == "" {
		return
	}
	// NTF_USE makes the kernel resolve an entry as if a packet were waiting (ip-neighbour(8), "use").
	entry := &netlink.Neigh{LinkIndex: link.Attrs().Index, Family: unix.AF_INET, IP: net.ParseIP(d.Gateway), Flags: netlink.NTF_USE}
	_ = netlink.NeighDel(entry) // there may be none
	if netlink.NeighSet(entry) != nil {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(probeTime):
	}
	neighbours, _ := netlink.NeighList(entry.LinkIndex, unix.AF_INET) // the next round repeats an interrupted list
	answers := slices.ContainsFunc(neighbours, func(n netlink.Neigh) bool { return n.IP.Equal(entry.IP) && len(n.HardwareAddr) > 0 })
	r.record(func() { r.report.GatewayAnswers = answers })
}
