package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netplan"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// Default metrics of networks: nodes prefer networks that they do not share with clients.
const (
	metricCluster = 1000
	metricClient  = 10000
)

// findNetworks updates the networks from the addresses of the nodes. Settings of an administrator
// stay.
func (d *Database) findNetworks(c *pb.Command) {
	seen := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(d.s.Nodes)) {
		for _, a := range d.s.Nodes[id].Addresses {
			if seen[a.Network] {
				continue
			}
			if _, err := netip.ParsePrefix(a.Network); err != nil {
				continue
			}
			seen[a.Network] = true
			d.addNetwork(c, a.Network)
		}
	}
	for _, subnet := range slices.Sorted(maps.Keys(d.s.Networks)) {
		n := d.s.Networks[subnet]
		if n.Kept {
			continue
		}
		if !seen[subnet] {
			delete(d.s.Networks, subnet)
			d.event(c, n.Name, catalog.NetworkRemoved.With(n.Name, subnet))
			continue
		}
		n.Role = d.defaultRole(subnet)
		n.Metric = metricCluster
		if n.Role == pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT {
			n.Metric = metricClient
		}
	}
}

func (d *Database) addNetwork(c *pb.Command, subnet string) {
	if d.s.Networks[subnet] != nil {
		return
	}
	if d.s.Networks == nil {
		d.s.Networks = map[string]*pb.Network{}
	}
	n := &pb.Network{Subnet: subnet}
	for i := 1; n.Name == "" || d.networkNamed(n.Name) != nil; i++ {
		n.Name = fmt.Sprintf("Cluster Network %d", i)
	}
	d.s.Networks[subnet] = n
	d.event(c, n.Name, catalog.NetworkFound.With(n.Name, subnet))
}

// defaultRole returns none for the network of a SAN, and cluster-and-client for the network with
// the address of the cluster.
func (d *Database) defaultRole(subnet string) pb.NetworkRole {
	switch {
	case carriesSAN(d.s, subnet) || plannedUse(d.s, subnet) == netplan.Storage:
		return pb.NetworkRole_NETWORK_ROLE_NONE
	case OnNetwork(subnet, d.s.Cluster.Address) || plannedUse(d.s, subnet) == netplan.Management:
		return pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT
	}
	return pb.NetworkRole_NETWORK_ROLE_CLUSTER
}

func (d *Database) networkNamed(name string) *pb.Network {
	for _, n := range d.s.Networks {
		if resources.SameLabel(n.Name, name) || n.Subnet == name {
			return n
		}
	}
	return nil
}

func (d *Database) networkSet(c *pb.Command, k *pb.NetworkSet) *pb.Result {
	n := d.networkNamed(k.Network)
	if n == nil {
		return notFound(catalog.NoSuchNetwork.With(k.Network))
	}
	if other := d.networkNamed(k.Name); k.Name != "" && other != nil && other != n {
		return refuse(pb.Code_CODE_REFUSED, catalog.NetworkAlreadyNamed.With(other.Subnet, k.Name))
	}
	if len(k.Name) > maxName {
		return refuse(pb.Code_CODE_INVALID, catalog.NetworkNameTooLong.With(maxName))
	}
	if err := checkOneLine(k.Name); err != nil && FormatOf(d.s) >= TagFormat {
		return refuse(pb.Code_CODE_INVALID, catalog.NetworkNameInvalid.With(k.Name, message.OfError(err)))
	}
	role := n.Role
	if k.Role != pb.NetworkRole_NETWORK_ROLE_UNSPECIFIED {
		role = k.Role
	}
	if place := max(k.MigrationOrder.GetOrder(), n.MigrationOrder); place > 0 && role == pb.NetworkRole_NETWORK_ROLE_NONE &&
		(k.MigrationOrder == nil || k.MigrationOrder.Order > 0) {
		return refuse(pb.Code_CODE_REFUSED, catalog.UnusedNetworkForMigration.With(n.Name))
	}
	for _, other := range d.s.Networks {
		if o := k.MigrationOrder.GetOrder(); o != 0 && other != n && other.MigrationOrder == o {
			return refuse(pb.Code_CODE_REFUSED, catalog.MigrationOrderTaken.With(other.Name, o))
		}
	}
	if k.Role != pb.NetworkRole_NETWORK_ROLE_UNSPECIFIED && k.Role != n.Role {
		if res := d.mayHaveRole(n, k.Role); res != nil {
			return res
		}
		d.event(c, n.Name, catalog.NetworkSetRole.With(n.Name, NetworkRoleOf(k.Role), NetworkRoleOf(n.Role)))
		n.Role = k.Role
	}
	if k.Name != "" && k.Name != n.Name {
		d.event(c, k.Name, catalog.NetworkSetName.With(n.Name, k.Name))
		n.Name = k.Name
	}
	if k.Metric != 0 && k.Metric != n.Metric {
		d.event(c, n.Name, catalog.NetworkSetMetric.With(n.Name, k.Metric, n.Metric))
		n.Metric = k.Metric
	}
	if o := k.MigrationOrder; o != nil && o.Order != n.MigrationOrder {
		d.event(c, n.Name, catalog.NetworkSetMigrationOrder.With(n.Name, o.Order, n.MigrationOrder))
		n.MigrationOrder = o.Order
	}
	n.Kept = n.Kept || k.Role != pb.NetworkRole_NETWORK_ROLE_UNSPECIFIED || k.Metric != 0
	return ok()
}

// mayHaveRole refuses a network role that would leave two nodes without a common network, or make the cluster
// address unreachable for clients.
func (d *Database) mayHaveRole(n *pb.Network, role pb.NetworkRole) *pb.Result {
	if OnNetwork(n.Subnet, d.s.Cluster.Address) && role != pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT {
		return refuse(pb.Code_CODE_REFUSED, catalog.NetworkHasClusterAddress.With(d.s.Cluster.Address, n.Name))
	}
	if role != pb.NetworkRole_NETWORK_ROLE_NONE {
		return nil
	}
	ids := slices.Sorted(maps.Keys(d.s.Nodes))
	for i, a := range ids {
		for _, b := range ids[i+1:] {
			if !d.shareOtherNetwork(a, b, n.Subnet) {
				return refuse(pb.Code_CODE_REFUSED, catalog.LastClusterNetwork.With(d.nodeName(a), d.nodeName(b), n.Name))
			}
		}
	}
	return nil
}

// shareOtherNetwork reports whether two nodes share a cluster network other than but.
func (d *Database) shareOtherNetwork(a, b uint64, but string) bool {
	for subnet, n := range d.s.Networks {
		if subnet != but && n.Role != pb.NetworkRole_NETWORK_ROLE_NONE && hasAddress(d.s.Nodes[a], subnet) && hasAddress(d.s.Nodes[b], subnet) {
			return true
		}
	}
	return false
}

func hasAddress(n *pb.Node, subnet string) bool {
	return slices.ContainsFunc(n.GetAddresses(), func(a *pb.NodeAddress) bool { return a.Network == subnet })
}

// pathsReport records which paths to other nodes a node has lost. It logs an event when a node is first
// reported lost on a network, and when the last such report is withdrawn.
func (d *Database) pathsReport(c *pb.Command, k *pb.PathsReport) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(k.Node))
	case n.Epoch != k.Epoch || n.State != pb.NodeState_NODE_STATE_UP:
		return stale(catalog.NamedNode.With(n.Name), n.Epoch, k.Epoch)
	}
	before := lostPaths(d.s)
	n.Unreached = slices.DeleteFunc(k.Unreached, func(u *pb.Unreached) bool {
		return d.s.Nodes[u.Node] == nil || u.Node == n.Id || d.s.Networks[u.Network] == nil
	})
	after := lostPaths(d.s)
	for _, w := range sortedWays(after) {
		if len(before[w]) == 0 {
			d.event(c, d.nodeName(w.node), catalog.NetworkPathLost.With(d.nodeName(w.node), n.Name, d.s.Networks[w.network].Name, w.network))
		}
	}
	for _, w := range sortedWays(before) {
		if len(after[w]) == 0 {
			d.event(c, d.nodeName(w.node), catalog.NetworkPathRestored.With(d.nodeName(w.node), d.s.Networks[w.network].GetName(), w.network))
		}
	}
	return ok()
}

// networkPath is a node on a network.
type networkPath struct {
	network string
	node    uint64
}

// lostPaths returns the lost paths, with the nodes that report them.
func lostPaths(s *pb.State) map[networkPath][]uint64 {
	out := map[networkPath][]uint64{}
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		for _, u := range s.Nodes[id].Unreached {
			w := networkPath{u.Network, u.Node}
			out[w] = append(out[w], id)
		}
	}
	return out
}

func sortedWays(m map[networkPath][]uint64) []networkPath {
	return slices.SortedFunc(maps.Keys(m), func(a, b networkPath) int {
		return cmp.Or(cmp.Compare(a.network, b.network), cmp.Compare(a.node, b.node))
	})
}

// forgetPaths drops the lost paths that a node reported, and those to it, when it goes down.
func (d *Database) forgetPaths(id uint64) {
	for _, n := range d.s.Nodes {
		n.Unreached = slices.DeleteFunc(n.Unreached, func(u *pb.Unreached) bool { return n.Id == id || u.Node == id })
	}
}

// Networks returns the cluster's networks, the preferred first.
func Networks(s *pb.State) []*pb.Network {
	return slices.SortedFunc(maps.Values(s.Networks), func(a, b *pb.Network) int {
		return cmp.Or(cmp.Compare(a.Metric, b.Metric), cmp.Compare(a.Subnet, b.Subnet))
	})
}

// LostPaths describes the lost paths on a network.
func LostPaths(s *pb.State, subnet string) []message.Text {
	var out []message.Text
	lost := lostPaths(s)
	for _, w := range sortedWays(lost) {
		if w.network != subnet {
			continue
		}
		var by []string
		for _, id := range lost[w] {
			by = append(by, s.Nodes[id].GetName())
		}
		out = append(out, catalog.UnreachableFrom.With(s.Nodes[w.node].GetName(), message.ListOf(by, ", ")))
	}
	return out
}

// Addresses returns the addresses at which other nodes reach a node, the preferred first: those on
// networks of the cluster, or all if there are none.
func Addresses(s *pb.State, n *pb.Node) []*pb.NodeAddress {
	if n == nil {
		return nil
	}
	var out []*pb.NodeAddress
	for _, a := range n.Addresses {
		if net := s.Networks[a.Network]; net != nil && net.Role != pb.NetworkRole_NETWORK_ROLE_NONE {
			out = append(out, a)
		}
	}
	if len(out) == 0 {
		return n.Addresses
	}
	slices.SortStableFunc(out, func(a, b *pb.NodeAddress) int {
		return cmp.Compare(s.Networks[a.Network].Metric, s.Networks[b.Network].Metric)
	})
	return out
}

// Endpoints returns the addresses of a node with a port, as host:port.
func Endpoints(s *pb.State, n *pb.Node, port uint64) []string {
	var out []string
	for _, a := range Addresses(s, n) {
		if ip, err := netip.ParseAddr(a.Host); err == nil {
			out = append(out, netip.AddrPortFrom(ip, uint16(port)).String())
		}
	}
	return out
}

// CoordinatorEndpoints returns the addresses at which other nodes reach the coordinators on a node. The networks of the SAN come last,
// so that VMs can still allocate space when all cluster networks have failed. A network that an administrator has excluded is not used.
func CoordinatorEndpoints(s *pb.State, n *pb.Node) []string {
	out := Endpoints(s, n, n.KeeperPort)
	for _, a := range n.Addresses {
		ip, err := netip.ParseAddr(a.Host)
		if net := s.Networks[a.Network]; err == nil && net != nil && !net.Kept {
			if endpoint := netip.AddrPortFrom(ip, uint16(n.KeeperPort)).String(); !slices.Contains(out, endpoint) {
				out = append(out, endpoint)
			}
		}
	}
	return out
}

func carriesSAN(s *pb.State, subnet string) bool {
	for _, p := range s.Portals {
		host := p
		if ap, err := netip.ParseAddrPort(p); err == nil {
			host = ap.Addr().String()
		}
		if OnNetwork(subnet, host) {
			return true
		}
	}
	return false
}

// OnNetwork reports whether an address is in a subnet.
func OnNetwork(subnet, ip string) bool {
	prefix, err := netip.ParsePrefix(subnet)
	addr, err2 := netip.ParseAddr(ip)
	return err == nil && err2 == nil && prefix.Contains(addr)
}

// NetworkRoleOf returns the name of a role.
func NetworkRoleOf(r pb.NetworkRole) string {
	switch r {
	case pb.NetworkRole_NETWORK_ROLE_CLUSTER:
		return "cluster"
	case pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT:
		return "cluster-and-client"
	}
	return "none"
}

// ParseNetworkRole returns the role with a name.
func ParseNetworkRole(name string) (pb.NetworkRole, error) {
	for r := pb.NetworkRole_NETWORK_ROLE_NONE; r <= pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT; r++ {
		if NetworkRoleOf(r) == name {
			return r, nil
		}
	}
	return 0, catalog.NoSuchNetworkRole.Err(name)
}
