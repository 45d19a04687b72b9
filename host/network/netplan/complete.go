package netplan

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Surroundings is what a plan must fit.
type Surroundings struct {
	// Current is the plan in force, or nil. Its NICs and addresses stay unless the new plan has others.
	Current *Plan
	Servers []*Survey
	// Absent are the nodes that were not surveyed. They keep their addresses.
	Absent []string
	// Served are the addresses of the cluster and its groups, whose subnets must stay.
	Served  []string
	Portals []string
	// Bridges are those of the VM networks, by server.
	Bridges map[string][]string
	// ReachedAt has, by server, an address that must stay.
	ReachedAt map[string]string
}

// Change is a complete plan, with its effects.
type Change struct {
	Plan *Plan
	// Servers are those that do not have the plan yet.
	Servers  []string
	Warnings Faults
}

type completion struct {
	Surroundings
	Change
	faults Faults
}

// Complete checks a plan, and gives each server its NICs and addresses.
func Complete(typed *Plan, in Surroundings) (Change, Faults) {
	networks := typed.GetNetworks()
	if len(networks) == 0 {
		networks = in.Current.GetNetworks()
	}
	networks, faults := Check(networks)
	if faults != nil {
		return Change{}, faults
	}
	c := &completion{Surroundings: in, Plan: &Plan{Networks: networks}}
	var managed []*Survey
	for _, s := range in.Servers {
		switch {
		case s.Fault != "":
			c.faults.add(catalog.WithCause.With(s.Name, message.Plain(s.Fault)))
		case s.ManagedBy != "":
			c.Warnings.add(catalog.ServerLeftAlone.With(s.Name))
		default:
			managed = append(managed, s)
		}
	}
	if managed == nil && c.faults == nil {
		c.faults.add(catalog.PlanHasNoServer.With())
	}
	exceptions := c.exceptionsByServer(typed.GetServers(), namesOf(managed))
	for _, s := range managed {
		c.addServer(s, exceptions[s.Name])
	}
	if c.faults != nil {
		return Change{}, c.faults
	}
	for _, s := range managed {
		c.checkLosses(s)
		if len(s.Differences) > 0 || !SameOn(s.Name, s.Kept, c.Plan) {
			c.Change.Servers = append(c.Change.Servers, s.Name)
		}
	}
	c.warnOfCabling(managed)
	return c.Change, c.faults
}

func (c *completion) exceptionsByServer(typed []*Server, names []string) map[string]*Server {
	var keys []string
	for _, n := range c.Plan.Networks {
		keys = append(keys, n.Nics...)
		if n.Subnet != "" {
			keys = append(keys, n.Name)
		}
	}
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	found := map[string]*Server{}
	for _, s := range typed {
		at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, s.GetName()) })
		if at < 0 {
			c.faults.add(catalog.PlanServerUnknown.With(s.GetName(), strings.Join(names, ", ")))
			continue
		}
		if found[names[at]] != nil {
			c.faults.add(catalog.PlanNamesTwice.With(s.Name))
		}
		found[names[at]] = s
		for _, key := range slices.Concat(slices.Sorted(maps.Keys(s.Nics)), slices.Sorted(maps.Keys(s.Addresses))) {
			if !slices.Contains(keys, key) {
				c.faults.add(catalog.PlanSettingUnknown.With(s.Name, key, strings.Join(keys, ", ")))
			}
		}
	}
	return found
}

func (c *completion) addServer(s *Survey, typed *Server) {
	before := cmp.Or(Named(c.Current.GetServers(), s.Name), Named(s.Kept.GetServers(), s.Name))
	server := &Server{Name: s.Name, Nics: map[string]string{}, Addresses: map[string]string{}, Dns: s.Dns}
	if before != nil {
		server.Dns = before.Dns
	}
	for _, n := range c.Plan.Networks {
		for _, name := range n.Nics {
			given := typed.GetNics()[name]
			nic := cmp.Or(NICWithMAC(s, before.GetNics()[name]), Named(s.Nics, name))
			if given != "" {
				nic = cmp.Or(Named(s.Nics, given), NICWithMAC(s, strings.ToLower(strings.ReplaceAll(given, "-", ":"))))
			}
			switch {
			case nic == nil:
				c.faults.about(n, "nics", catalog.PlanNICMissing.With(s.Name, cmp.Or(given, name), strings.Join(namesOf(s.Nics), ", ")))
			case server.Nics[name] == "" && slices.Contains(macsOf(server), nic.Mac):
				c.faults.about(n, "nics", catalog.PlanNamesTwice.With(s.Name+" "+nic.Name))
			default:
				server.Nics[name] = nic.Mac
			}
		}
		if n.Subnet != "" {
			c.addAddress(s, server, n, typed.GetAddresses()[n.Name], before.GetAddresses()[n.Name])
		}
	}
	server.Idle = idleNICs(s, server, before)
	c.Plan.Servers = append(c.Plan.Servers, server)
}

// macsOf returns the NICs that a plan configures on a server.
func macsOf(s *Server) []string {
	return append(slices.Sorted(maps.Values(s.GetNics())), s.GetIdle()...)
}

// idleNICs returns the NICs that leave the plan, or share a bond or a bridge with one in it. With the server's own files, they would get
// a second copy of an address, or join the plan's bridge and form a loop.
func idleNICs(s *Survey, server, before *Server) (idle []string) {
	used := macsOf(server)
	for _, nic := range s.Nics {
		isTied := slices.ContainsFunc(used, func(mac string) bool {
			other := NICWithMAC(s, mac)
			return nic.Bond != "" && nic.Bond == other.Bond || nic.Bridge != "" && nic.Bridge == other.Bridge
		})
		givesAddress := slices.ContainsFunc(slices.Collect(maps.Values(server.Addresses)), func(a string) bool { return hasAddress(nic, a) })
		if !slices.Contains(used, nic.Mac) && (isTied || givesAddress || slices.Contains(macsOf(before), nic.Mac)) {
			idle = append(idle, nic.Mac)
		}
	}
	slices.Sort(idle)
	return idle
}

func hasAddress(nic *NIC, address string) bool {
	for _, a := range nic.Addresses {
		if prefixOf(a.Prefix).Addr() == hostOf(address) {
			return true
		}
	}
	return false
}

// addAddress takes the address that was typed, or that the server has in the subnet, or else the last number of its management address.
func (c *completion) addAddress(s *Survey, server *Server, n *Network, typed, before string) {
	subnet, field := prefixOf(n.Subnet), "at-"+s.Name
	_, present := managementOf(s)
	model := cmp.Or(hostOf(server.Addresses[Management]), prefixOf(present.GetPrefix()).Addr())
	candidates := []string{before, prefixOf(addressIn(s, subnet).GetPrefix()).Addr().String(), withLastNumber(subnet, model)}
	fault := catalog.PlanAddressMissing.With(s.Name, n.Name, n.Subnet)
	if typed != "" {
		candidates, fault = []string{typed}, catalog.PlanAddressInvalid.With(typed, n.Subnet)
	}
	for _, candidate := range candidates {
		if address, valid := readHost(candidate, subnet); valid {
			server.Addresses[n.Name] = address.String()
			if owner := c.otherOwnerOf(address, n, s); !owner.IsZero() {
				c.faults.about(n, field, catalog.PlanAddressTaken.With(s.Name, address.String(), owner))
			}
			return
		}
	}
	c.faults.about(n, field, fault)
}

func withLastNumber(subnet netip.Prefix, model netip.Addr) string {
	if !model.Is4() {
		return ""
	}
	numbers := subnet.Addr().As4()
	numbers[3] = model.As4()[3]
	return netip.AddrFrom4(numbers).String()
}

// otherOwnerOf finds the addresses that must not even be tried: a second host with one of them would cut running VMs off.
func (c *completion) otherOwnerOf(address netip.Addr, n *Network, self *Survey) message.Text {
	if address.String() == n.Gateway {
		return catalog.TheGateway.With()
	}
	if slices.ContainsFunc(slices.Concat(c.Served, c.Portals), func(other string) bool { return hostOf(other) == address }) {
		return catalog.TheClusterOrSAN.With()
	}
	for _, s := range c.Surroundings.Servers {
		hasIt := slices.ContainsFunc(s.Nics, func(nic *NIC) bool { return hasAddress(nic, address.String()) })
		if s != self && (hasIt || Named(c.Plan.Servers, s.Name).GetAddresses()[n.Name] == address.String()) {
			return message.Plain(s.Name)
		}
	}
	for _, s := range c.Absent {
		if Named(c.Current.GetServers(), s).GetAddresses()[n.Name] == address.String() {
			return message.Plain(s)
		}
	}
	return message.Text{}
}
