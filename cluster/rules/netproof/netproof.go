// Package netproof derives from the database what a network plan must keep, and what the servers must prove. It is pure.
package netproof

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netplan"
)

// New returns the tests of a plan, which include the VLANs of the VM networks. No server is marked as changed yet.
func New(s *pb.State, plan *netplan.Plan, portals []string) *netplan.Proof {
	p := &netplan.Proof{Plan: proto.CloneOf(plan), Portals: portals, Changed: map[string]uint32{}}
	for _, n := range p.Plan.Networks {
		for _, v := range s.GetVirtualNetworks() {
			if n.Bridge != "" && v.Bridge == n.Bridge && len(v.Nodes) == 0 {
				n.VmVlans = append(n.VmVlans, max(v.Vlan, 1)) // a bridge keeps untagged frames in VLAN 1
			}
		}
		ids := slices.Compact(slices.Sorted(slices.Values(n.VmVlans)))
		n.VmVlans = ids[:min(len(ids), netplan.MaxTestedVLANs)]
	}
	return p
}

// OfChange returns the tests for the current node of a change.
func OfChange(s *pb.State) *netplan.Proof {
	u := s.Cluster.Update
	p := New(s, u.Network.Plan, u.Network.Portals)
	var members []*netplan.Server
	for _, n := range cluster.SortedNodes(s) {
		server := netplan.Named(p.Plan.Servers, n.Name)
		if server == nil {
			continue
		}
		members = append(members, server)
		if !slices.ContainsFunc(u.Nodes, func(at *pb.UpdateNode) bool { return at.Node == n.Id && at.Step == pb.UpdateStep_UPDATE_STEP_WAITS }) {
			p.Changed[n.Name] = uint32(n.ApiPort)
		}
	}
	p.Plan.Servers = members
	return p
}

// IsChanging reports whether a change of the networks is in progress.
func IsChanging(s *pb.State) bool {
	u := s.GetCluster().GetUpdate()
	return u.GetNetwork() != nil && u.State == pb.UpdateState_UPDATE_STATE_GOES_ON
}

// Surroundings returns what a plan must fit, without the servers.
func Surroundings(s *pb.State) netplan.Surroundings {
	in := netplan.Surroundings{Current: s.NetworkPlan, Portals: s.Portals, Bridges: map[string][]string{}}
	if s.Cluster.GetAddress() != "" {
		in.Served = []string{s.Cluster.Address}
	}
	for _, g := range s.Groups {
		for _, r := range g.Resources {
			if r.Type == "address" {
				in.Served = append(in.Served, r.Settings["ip"])
			}
		}
	}
	slices.Sort(in.Served)
	for _, n := range s.Nodes {
		for _, v := range s.VirtualNetworks {
			in.Bridges[n.Name] = append(in.Bridges[n.Name], cmp.Or(v.Nodes[n.Id], v.Bridge))
		}
		for _, g := range s.Groups {
			in.Bridges[n.Name] = append(in.Bridges[n.Name], g.Cards.GetNetworks()...)
		}
	}
	return in
}
