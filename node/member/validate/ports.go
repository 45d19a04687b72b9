package validate

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"quorate/cluster/api/apipb"
)

// ports tests the ports of noded and gossip on every path on which clusterd's port is reachable. This finds a
// firewall that was opened for only one port before the cluster depends on the others.
func (r *run) ports(ctx context.Context, reached map[*node][]*path) {
	r.begin("testing the other ports between all nodes")
	paths := map[*node][]*path{}
	for from, all := range reached {
		for _, p := range all {
			host, _, err := net.SplitHostPort(p.address)
			if err != nil || !p.result.Ok {
				continue
			}
			for _, port := range []uint32{p.to.desc.KeeperPort, p.to.desc.GossipPort} {
				if port > 0 {
					paths[from] = append(paths[from],
						&path{network: p.network, from: from, to: p.to, address: net.JoinHostPort(host, strconv.Itoa(int(port)))})
				}
			}
		}
	}
	r.each(func(n *node) {
		reachFrom(ctx, n, paths[n])
		gossipFrom(ctx, n, paths[n])
	})
	of := map[string][]*path{}
	for _, n := range r.nodes {
		for _, p := range paths[n] {
			of[p.network] = append(of[p.network], p)
		}
	}
	for _, network := range slices.Sorted(maps.Keys(of)) {
		r.add(portsCheck(network, of[network]))
	}
}

// gossipFrom makes a member test over UDP the gossip ports that it can reach over TCP. Servers outside a
// cluster do not gossip.
func gossipFrom(ctx context.Context, n *node, paths []*path) {
	if !n.desc.Joined {
		return
	}
	reached := slices.DeleteFunc(slices.Clone(paths), func(p *path) bool {
		return !p.result.Ok || !p.to.desc.Joined || !strings.HasSuffix(p.address, fmt.Sprintf(":%d", p.to.desc.GossipPort))
	})
	for some := range slices.Chunk(reached, MaxReach) {
		var addrs []string
		for _, p := range some {
			addrs = append(addrs, p.address)
		}
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		got, err := n.Node.ReachGossip(ctx, addrs)
		cancel()
		for i, p := range some {
			if err == nil && i < len(got) {
				p.result.Gossips, p.result.GossipError = got[i].Gossips, got[i].GossipError
			}
		}
	}
}

// refused is the error text for a port without a listener (ECONNREFUSED), such as the noded and gossip ports
// of a server outside a cluster. A firewall that responds with "port unreachable" looks the same, and is
// detected only in a cluster.
const refused = "connection refused"

func portsCheck(network string, paths []*path) *apipb.Check {
	c := &apipb.Check{
		Category: Network, Name: "Ports", Subject: network,
		Advice: "Open the ports of clusterd, noded and gossip (by default 7400 and 7401 for TCP, 7402 for TCP and UDP) in the firewall of " +
			"every node and between the nodes, and check that noded and clusterd run everywhere.",
	}
	var closed, silent []string
	udp := "; UDP was not tested"
	for _, p := range paths {
		if p.result.Gossips {
			udp = ", nor gossip over UDP"
		}
		switch {
		case p.result.GossipError != "":
			silent = append(silent, fmt.Sprintf("%s reaches %s over TCP, but not over UDP: %s", p.from.Name, p.to.Name, p.result.GossipError))
		case p.result.Ok:
		case !strings.Contains(p.result.Error, refused):
			closed = append(closed, fmt.Sprintf("%s cannot reach %s at %s: %s", p.from.Name, p.to.Name, p.address, p.result.Error))
		case p.to.desc.Joined:
			silent = append(silent, fmt.Sprintf("nobody answers %s at %s of %s", p.from.Name, p.address, p.to.Name))
		}
	}
	c.Result, c.Text = grade(Warning, silent, "no firewall drops connections to the TCP ports of noded and gossip"+udp)
	if len(closed) > 0 {
		c.Result, c.Text = Failed, strings.Join(append(closed, silent...), "; ")
	}
	return c
}
