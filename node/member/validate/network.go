package validate

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
)

// slowNetwork is the time to connect above which the timings of the profile `normal` are too short.
const slowNetwork = 50 * time.Millisecond

// path is one node's address as seen from another node.
type path struct {
	network  string
	from, to *node
	address  string
	mtu      uint32 // common to both ends; 0: unknown
	result   *apipb.Reached
}

func (r *run) network(ctx context.Context) {
	r.checkAddresses()
	subnets := r.subnets()
	r.checkSubnets(subnets)
	r.virtualNetworks()
	r.reach(ctx, subnets)
}

// subnets maps each network to the nodes that have an address in it.
func (r *run) subnets() map[string][]*node {
	out := map[string][]*node{}
	for _, n := range r.nodes {
		for _, a := range n.desc.Addresses {
			if !slices.Contains(out[a.Network], n) {
				out[a.Network] = append(out[a.Network], n)
			}
		}
	}
	return out
}

func (r *run) checkAddresses() {
	owner, faults := map[string]string{}, []string{}
	for _, n := range r.nodes {
		if len(n.desc.Addresses) == 0 {
			faults = append(faults, n.Name+" has no address")
		}
		for _, a := range n.desc.Addresses {
			if other := owner[a.Host]; other != "" && other != n.Name {
				faults = append(faults, fmt.Sprintf("%s and %s both have the address %s", other, n.Name, a.Host))
			}
			owner[a.Host] = n.Name
		}
	}
	c := &apipb.Check{Category: Network, Name: "Addresses", Subject: r.names(), Advice: "Give each node its own address on each network."}
	c.Result, c.Text = grade(Failed, faults, "no address is used twice")
	r.add(c)
}

// checkSubnets requires every network on every node, and recommends at least two.
func (r *run) checkSubnets(subnets map[string][]*node) {
	var faults, whole []string
	for _, s := range slices.Sorted(maps.Keys(subnets)) {
		if len(subnets[s]) == len(r.nodes) {
			whole = append(whole, s)
			continue
		}
		for _, n := range r.nodes {
			if !slices.Contains(subnets[s], n) {
				faults = append(faults, fmt.Sprintf("%s has no address on %s", n.Name, s))
			}
		}
	}
	c := &apipb.Check{
		Category: Network, Name: "Same networks", Subject: r.names(),
		Advice: "Connect every node to the same networks, with the same prefix length.",
	}
	c.Result, c.Text = grade(Warning, faults, "every node has an address on "+strings.Join(whole, ", "))
	r.add(c)
	if len(r.nodes) < 2 {
		return
	}
	c = &apipb.Check{
		Category: Network, Name: "Redundancy", Subject: r.names(), Result: Passed, Text: fmt.Sprintf("%d networks connect all nodes", len(whole)),
		Advice: "Connect the nodes by at least two networks with separate switches and adapters: if the only network fails, " +
			"all nodes but one stop.",
	}
	switch len(whole) {
	case 0:
		c.Result, c.Text = Failed, "no network connects all nodes"
	case 1:
		c.Result, c.Text = Warning, fmt.Sprintf("only %s connects all nodes", whole[0])
	}
	r.add(c)
}

// reach makes every node connect to every other one on each network that both have.
func (r *run) reach(ctx context.Context, subnets map[string][]*node) {
	if len(r.nodes) < 2 {
		return
	}
	r.begin("testing the connections between all nodes on each network")
	paths := map[*node][]*path{}
	for s, on := range subnets {
		for _, from := range on {
			for _, to := range on {
				if to == from {
					continue
				}
				for _, a := range to.desc.Addresses {
					if a.Network == s {
						addr := net.JoinHostPort(a.Host, strconv.Itoa(int(to.desc.ApiPort)))
						paths[from] = append(paths[from], &path{network: s, from: from, to: to, address: addr, mtu: min(a.Mtu, mtuOn(from, s))})
					}
				}
			}
		}
	}
	r.each(func(n *node) { reachFrom(ctx, n, paths[n]) })
	for _, s := range slices.Sorted(maps.Keys(subnets)) {
		if len(subnets[s]) < 2 {
			continue
		}
		var of []*path
		for _, n := range r.nodes {
			for _, p := range paths[n] {
				if p.network == s {
					of = append(of, p)
				}
			}
		}
		r.add(r.reachCheck(s, of))
		r.add(sizeCheck(s, of))
	}
	r.ports(ctx, paths)
}

// reachFrom stores the results of one node's connections.
func reachFrom(ctx context.Context, n *node, paths []*path) {
	for some := range slices.Chunk(paths, MaxReach) {
		var addrs []string
		var sizes []uint32
		for _, p := range some {
			addrs, sizes = append(addrs, p.address), append(sizes, p.mtu)
		}
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		got, err := n.Node.ReachSized(ctx, addrs, sizes)
		cancel()
		for i, p := range some {
			switch {
			case err != nil:
				p.result = &apipb.Reached{Error: oneLine(err)}
			case i >= len(got) || got[i] == nil:
				p.result = &apipb.Reached{Error: "no answer"}
			default:
				p.result = got[i]
			}
		}
	}
}

// mtuOn is the MTU of a node's interface on a network, or 0.
func mtuOn(n *node, network string) uint32 {
	for _, a := range n.desc.Addresses {
		if a.Network == network {
			return a.Mtu
		}
	}
	return 0
}

// sizeCheck tests whether full-size packets arrive unfragmented. If a switch drops them, connections open
// normally and then hang at the first full packet.
func sizeCheck(network string, paths []*path) *apipb.Check {
	c := &apipb.Check{
		Category: Network, Name: "Packet size", Subject: network,
		Advice: "Use the same MTU on every switch port and server in this network: enable jumbo frames on the switches, " +
			"or set the servers' interfaces to 1500.",
	}
	var faults []string
	mtus := map[uint32]bool{}
	tested := 0
	for _, p := range paths {
		if p.mtu > 0 {
			mtus[mtuOn(p.from, network)], mtus[mtuOn(p.to, network)] = true, true
		}
		if p.result.SizeError != "" {
			faults = append(faults, fmt.Sprintf("%s to %s: %s, but small packets arrive", p.from.Name, p.to.Name, p.result.SizeError))
		}
		if p.result.SizeError != "" || p.result.Passed > 0 {
			tested++
		}
	}
	sizes := slices.Sorted(maps.Keys(mtus))
	switch {
	case len(faults) > 0:
		c.Result, c.Text = Failed, strings.Join(faults, "; ")
	case len(sizes) > 1:
		c.Result, c.Text = Warning, fmt.Sprintf("the interfaces have different MTUs, from %d to %d bytes", sizes[0], sizes[len(sizes)-1])
	case tested == 0:
		c.Result = Skipped
		c.Text = "no node answers ICMP echo requests here, or none reports its MTU"
		c.Advice = ""
	default:
		c.Result, c.Text = Passed, fmt.Sprintf("packets of %d bytes arrive unfragmented", sizes[0])
	}
	return c
}

func (r *run) reachCheck(network string, paths []*path) *apipb.Check {
	c := &apipb.Check{
		Category: Network, Name: "Reachability", Subject: network,
		Advice: "Check cable, switch and VLAN, and open the port of clusterd (by default 7400, TCP) between the nodes.",
	}
	var faults []string
	var worst time.Duration
	for _, p := range paths {
		if !p.result.Ok {
			faults = append(faults, fmt.Sprintf("%s cannot reach %s at %s: %s", p.from.Name, p.to.Name, p.address, p.result.Error))
		}
		worst = max(worst, time.Duration(p.result.RttUs)*time.Microsecond)
	}
	c.Result, c.Text = grade(Failed, faults, fmt.Sprintf("every node reaches every other one, in %v at most", worst))
	if c.Result == Passed && worst > r.latencyLimit(slowNetwork) {
		c.Result, c.Advice = Warning, r.withProfileAdvice("Check the load of this network and of the nodes.")
	}
	return c
}
