package sim

// addressCheck verifies that at most one node with a valid lease has the cluster's address. A node whose
// noded is frozen may keep the address a little longer, but has no lease by then.
type addressCheck struct{ w *world }

// seen is called when a node acquires an address or a lease.
func (c *addressCheck) seen(n *node) {
	for _, address := range sorted(n.held) {
		for _, o := range c.w.nodes {
			if o != n && o.held[address] && n.leased() && o.leased() && !c.w.twoClusters(n, n.in(), o, o.in()) {
				c.w.fail("address", "%s is on %s and on %s, and both hold a lease", address, n.name, o.name)
			}
		}
	}
}

// leased reports whether the node's noded is running and has a valid lease by its own clock.
func (n *node) leased() bool {
	d := n.noded
	return n.powered && d != nil && d.p.awake() && d.state == "active" && d.until > n.mono()
}

// judge describes what is wrong with the cluster's address after the cluster has settled, or returns "".
func (c *addressCheck) judge(owner uint64, address string) string {
	for _, n := range c.w.nodes {
		switch {
		case n.id == owner && !n.held[address]:
			return address + " is not on " + n.name + ", which owns it"
		case n.id != owner && n.held[address]:
			return address + " is on " + n.name + ", which does not own it"
		}
	}
	return ""
}
