package netplan

import (
	"maps"
	"slices"

	"quorate/internal/catalog"
)

// checkLosses refuses a plan that takes from a server what the cluster needs, and warns of all else that it takes.
func (c *completion) checkLosses(s *Survey) {
	server := Named(c.Plan.Servers, s.Name)
	for _, nic := range s.Nics {
		isPlanned, keepsBridge := slices.Contains(macsOf(server), nic.Mac), false
		for _, n := range c.Plan.Networks {
			switch {
			case n.Bridge == nic.Name || n.Bridge != "" && n.Bridge == nic.Bond:
				c.faults.about(n, "bridge", catalog.PlanBridgeInvalid.With(n.Name, n.Bridge))
			case n.Bridge == "" || n.Bridge != nic.Bridge:
			case isPlanned:
				keepsBridge = true
			default:
				c.faults.about(n, "bridge", catalog.PlanBridgeTaken.With(s.Name, n.Bridge, nic.Name))
			}
		}
		if !isPlanned {
			continue
		}
		if nic.Bridge != "" && !keepsBridge && (nic.HasVms || slices.Contains(c.Bridges[s.Name], nic.Bridge)) {
			c.faults.add(catalog.PlanLosesBridge.With(s.Name, nic.Bridge))
		}
		for _, route := range nic.Routes {
			c.Warnings.add(catalog.ServerLosesRoute.With(s.Name, route))
		}
		c.checkAddressesOf(nic, s, server)
	}
}

func (c *completion) checkAddressesOf(nic *NIC, s *Survey, server *Server) {
	for _, a := range nic.Addresses {
		prefix := prefixOf(a.Prefix)
		address := prefix.Addr().String()
		switch stays := slices.Contains(slices.Collect(maps.Values(server.Addresses)), address); {
		case stays && a.Leased:
			c.Warnings.add(catalog.ServerKeepsLease.With(s.Name, address))
		case stays:
		case hostOf(c.ReachedAt[s.Name]) == prefix.Addr():
			c.faults.add(catalog.PlanLosesAddress.With(s.Name, address))
		default:
			c.Warnings.add(catalog.ServerLosesAddress.With(s.Name, a.Prefix))
		}
		if prefix.Contains(hostOf(s.Gateway)) && Named(c.Plan.Networks, Management).Gateway == "" {
			c.Warnings.add(catalog.ServerLosesRoute.With(s.Name, "0.0.0.0/0"))
		}
		// No test would show the loss of a portal's subnet if the gateway also leads there.
		for _, needed := range slices.Concat(c.Served, c.Portals) {
			if prefix.Contains(hostOf(needed)) && networkOf(c.Plan, needed) == nil {
				c.faults.add(catalog.PlanLosesSubnet.With(s.Name, needed))
			}
		}
	}
}

// networkOf returns the network whose subnet has an address, or nil.
func networkOf(p *Plan, address string) *Network {
	for _, n := range p.GetNetworks() {
		if prefixOf(n.Subnet).Contains(hostOf(address)) {
			return n
		}
	}
	return nil
}

func (c *completion) warnOfCabling(servers []*Survey) {
	if len(c.Surroundings.Servers) == 1 {
		c.Warnings.add(catalog.ServerTestedAlone.With(servers[0].Name))
	}
	for _, networks := range byNICs(c.Plan) {
		n, fastest := networks[0], uint32(0)
		for _, s := range servers {
			for _, nic := range NICsOf(c.Plan, n, s) {
				fastest = max(fastest, nic.SpeedMbit)
			}
		}
		for _, s := range servers {
			for _, nic := range NICsOf(c.Plan, n, s) {
				switch {
				case nic.Enabled && !nic.Link:
					c.Warnings.add(catalog.NICHasNoLink.With(describeNICs(s, nic)))
				case nic.SpeedMbit != 0 && nic.SpeedMbit < fastest:
					c.Warnings.add(catalog.NICIsSlower.With(describeNICs(s, nic), nic.SpeedMbit, n.Name, fastest))
				}
			}
		}
	}
}
