// Package netplan decides about the servers' networks: it checks and completes a plan, proposes one, derives each server's devices and
// files, and judges whether a server may keep them. It is pure.
//
// host/network changes a server, and package cluster takes a plan from node to node as a rolling update.
package netplan

import (
	"net/netip"
	"slices"
	"strings"

	"quorate/host/network/netplan/netplanpb"
	"quorate/internal/message"
)

type (
	// Plan is the networks of all servers.
	Plan = netplanpb.NetworkPlan
	// Network is the part of a plan that all servers share.
	Network = netplanpb.PlannedNetwork
	// Server is the NICs and the addresses of one server in a plan.
	Server = netplanpb.PlannedServer
	// Survey is the networks that a server has now.
	Survey = netplanpb.ServerNetworks
	// NIC is a physical NIC of a survey.
	NIC = netplanpb.NicState
	// Proof is a round of tests.
	Proof = netplanpb.Proof
	// Report is one server's result of a round.
	Report = netplanpb.ProofReport
)

// The uses of networks.
const (
	Management = "management"
	VMs        = "vms"
	Storage    = "storage"
	Migration  = "migration"
)

// The modes of bonds.
const (
	ActiveBackup = "active-backup"
	LACP         = "lacp"
)

// The limits of an MTU, in bytes. Ethernet carries 1500 (RFC 894), and common switches at most 9216.
const (
	MinMTU     = 1280
	DefaultMTU = 1500
	MaxMTU     = 9216
)

// Names lists the possible networks, in the order in which a plan has them.
var Names = []string{Management, VMs, "vms2", "vms3", "vms4", Storage, "storage2", "storage3", "storage4", Migration}

// UseOf returns what the network with a name carries.
func UseOf(name string) string { return strings.TrimRight(name, "234") }

// Named returns the element with a name, or nil.
func Named[T interface{ GetName() string }](all []T, name string) (found T) {
	if i := slices.IndexFunc(all, func(x T) bool { return x.GetName() == name }); i >= 0 {
		return all[i]
	}
	return found
}

func namesOf[T interface{ GetName() string }](all []T) (names []string) {
	for _, x := range all {
		names = append(names, x.GetName())
	}
	return names
}

// Faults are all mistakes of a plan. Each is about a field NETWORK-SETTING or NETWORK-at-SERVER, if it has one.
type Faults []message.Text

// Err returns the faults as one error, or nil.
func (f Faults) Err() error {
	if len(f) == 0 {
		return nil
	}
	return message.Join(f, "; ").Err()
}

func (f *Faults) add(text message.Text) {
	if !slices.Contains(*f, text) {
		*f = append(*f, text)
	}
}

// prefixOf returns the zero prefix, which contains no address, for an invalid text.
func prefixOf(text string) netip.Prefix {
	prefix, _ := netip.ParsePrefix(text)
	return prefix
}

// hostOf reads an address with or without a port. It returns the zero address for anything else.
func hostOf(text string) netip.Addr {
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		return withPort.Addr()
	}
	address, _ := netip.ParseAddr(text)
	return address
}

// NICWithMAC returns the NIC of a server that has a permanent address, or nil.
func NICWithMAC(s *Survey, mac string) *NIC {
	for _, nic := range s.GetNics() {
		if nic.Mac == mac {
			return nic
		}
	}
	return nil
}

// addressIn returns the address that a server has in a subnet now, or nil.
func addressIn(s *Survey, subnet netip.Prefix) *netplanpb.NicAddress {
	for _, nic := range s.GetNics() {
		for _, a := range nic.Addresses {
			if subnet.Contains(prefixOf(a.Prefix).Addr()) {
				return a
			}
		}
	}
	return nil
}

// AddressesOf returns the addresses on a NIC, with the lengths of their subnets.
func AddressesOf(nic *NIC) (prefixes []string) {
	for _, a := range nic.Addresses {
		prefixes = append(prefixes, a.Prefix)
	}
	return prefixes
}
