package validate

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"quorate/cluster/api/apipb"
)

// surveys holds the nodes' responses, and the errors of the nodes that did not respond.
type surveys struct {
	of     map[*node]*apipb.SurveyResponse
	silent []string
}

// survey asks each node about its server.
func (r *run) survey(ctx context.Context) surveys {
	r.begin("comparing time sources, names and programs of the nodes")
	var hosts []string
	for _, n := range r.nodes {
		if len(hosts) < MaxReach && n.desc.Name != "" && !slices.Contains(hosts, n.desc.Name) {
			hosts = append(hosts, n.desc.Name)
		}
	}
	var mu sync.Mutex
	found, unknown := map[*node]*apipb.SurveyResponse{}, map[*node]string{}
	r.each(func(n *node) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		got, err := n.Node.Survey(ctx, hosts)
		mu.Lock()
		defer mu.Unlock()
		found[n] = got
		if err != nil {
			delete(found, n)
			unknown[n] = fmt.Sprintf("%s: %s", n.Name, oneLine(err))
		}
	})
	out := surveys{of: found}
	for _, n := range r.nodes {
		if why := unknown[n]; why != "" {
			out.silent = append(out.silent, why)
		}
	}
	return out
}

// conclude adds a check that is based on the surveys. Nodes that did not respond make it a warning.
func (r *run) conclude(c *apipb.Check, faults, silent []string, fine string) {
	c.Subject = r.names()
	if len(silent) == len(r.nodes) {
		c.Result = Skipped
		c.Text = strings.Join(silent, "; ")
		c.Advice = ""
	} else {
		c.Result, c.Text = grade(Warning, append(faults, silent...), fine)
	}
	r.add(c)
}

// checkTimeSources reports clocks that are not synchronized. They may agree today and drift apart in a month.
func (r *run) checkTimeSources(found surveys) {
	var fine, faults []string
	for _, n := range r.nodes {
		t := found.of[n].GetTime()
		text := n.Name + ": " + t.GetText()
		switch {
		case t == nil:
		case t.Synchronised:
			fine = append(fine, text)
		default:
			faults = append(faults, text)
		}
	}
	r.conclude(&apipb.Check{
		Category: System, Name: "Time sources",
		Advice: "Install and enable chrony or systemd-timesyncd on every node, with the same reachable time servers (`chronyc sources` or " +
			"`timedatectl timesync-status` shows them). Without a source, clocks drift apart by seconds in a month.",
	}, faults, found.silent, strings.Join(fine, "; "))
}

// checkResolution compares the addresses to which each node resolves the node names with the nodes' real
// addresses. Every node also resolves its own name: a cloned server may have the original's address in
// /etc/hosts.
func (r *run) checkResolution(found surveys) {
	var faults []string
	for _, n := range r.nodes {
		for _, h := range found.of[n].GetHosts() {
			i := slices.IndexFunc(r.nodes, func(of *node) bool { return of.desc.Name == h.Host })
			if i < 0 {
				continue
			}
			if why := r.resolutionFault(n, r.nodes[i], h); why != "" {
				faults = append(faults, why)
			}
		}
	}
	r.conclude(&apipb.Check{
		Category: Network, Name: "Name resolution",
		Advice: "Enter every node in the DNS, or in /etc/hosts of every node, with the address that it has now. " +
			"The cluster itself uses addresses; administrators, scripts and services in groups use names.",
	}, faults, found.silent, "every node finds the right address for the name of every node")
}

// resolutionFault describes the error in node n's resolution of a node's name, or returns "".
func (r *run) resolutionFault(n, of *node, h *apipb.ResolvedHost) string {
	if len(h.Addresses) == 0 {
		return fmt.Sprintf("%s does not find the name %s: %s", n.Name, h.Host, h.Error)
	}
	for _, text := range h.Addresses {
		if a, err := netip.ParseAddr(text); n == of && err == nil && a.IsLoopback() {
			continue // Debian maps the server's own name to 127.0.1.1
		}
		if has(of, text) {
			continue
		}
		for _, other := range r.nodes {
			if other != of && has(other, text) {
				return fmt.Sprintf("%s finds the address %s for the name %s, but that is an address of %s", n.Name, text, h.Host, other.Name)
			}
		}
		return fmt.Sprintf("%s finds the address %s for the name %s, which has no such address", n.Name, text, h.Host)
	}
	return ""
}

func has(n *node, address string) bool {
	return slices.ContainsFunc(n.desc.Addresses, func(a *apipb.Address) bool { return a.Host == address })
}

// checkPrograms reports missing programs that all nodes need, and optional programs that only some nodes
// have: groups that use them cannot fail over to the other nodes.
func (r *run) checkPrograms(found surveys) {
	with, known := map[string]bool{}, 0
	for _, s := range found.of {
		known = max(known, len(s.Programs))
		for _, p := range s.Programs {
			with[p.Name] = with[p.Name] || p.Installed
		}
	}
	var faults []string
	for _, n := range r.nodes {
		for _, p := range found.of[n].GetPrograms() {
			if !p.Installed && (p.Required || with[p.Name]) {
				faults = append(faults, fmt.Sprintf("%s lacks %s, needed %s: install the package %s there", n.Name, p.Name, p.Use, p.Package))
			}
			if p.Fault != "" {
				faults = append(faults, fmt.Sprintf("on %s, %s (needed %s) does not work: %s", n.Name, p.Name, p.Use, p.Fault))
			}
		}
	}
	r.conclude(&apipb.Check{
		Category: System, Name: "Programs",
		Advice: "Install the same packages on every node; the names are Debian's. A VM or group that needs a program can run only where it " +
			"is installed.",
	}, faults, found.silent, fmt.Sprintf("all nodes have the same of the %d programs and packages that VMs and groups use", known))
}
