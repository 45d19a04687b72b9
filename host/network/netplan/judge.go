package netplan

import (
	"cmp"
	"slices"
	"strings"

	"quorate/host/network/netplan/netplanpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxNamedFaults and maxNamedPeers keep a message readable if a fault shows on all NICs of many servers.
const (
	maxNamedFaults = 4
	maxNamedPeers  = 2
)

// end is a NIC of a server, and frames are those of one network that went from one end to another.
type (
	end    struct{ server, nic string }
	frames struct {
		network  string
		from, to end
		fullSize bool
	}
)

type judging struct {
	*Proof
	reports []*Report
	heard   map[frames][]uint32
	faults  Faults
}

// judge returns why the changed servers may not keep the plan, given the reports of all servers. The first report is that of the
// server that has collected them. The tests go from the cable upwards, and the first that fails hides its consequences.
func judge(p *Proof, reports []*Report) Faults {
	j := &judging{Proof: p, reports: reports, heard: map[frames][]uint32{}}
	for _, r := range reports {
		for _, h := range r.Heard {
			j.heard[frames{h.Network, end{h.Sender, h.SenderNic}, end{r.Server.Name, h.Nic}, h.FullSize}] = h.Vlans
		}
	}
	for _, test := range []func(*Report){j.ownState, j.contact, j.frames, j.calls, j.coverage} {
		for _, r := range reports {
			test(r)
		}
		if more := len(j.faults) - maxNamedFaults; more > 0 {
			return append(j.faults[:maxNamedFaults], catalog.FurtherFaults.With(more))
		} else if j.faults != nil {
			break
		}
	}
	return j.faults
}

func describeNICs(s *Survey, nics ...*NIC) message.Text {
	var texts []message.Text
	for _, nic := range nics {
		if nic.Port == nil {
			texts = append(texts, catalog.NICAtUnknownPort.With(nic.Name, s.Name, nic.Mac))
		} else {
			texts = append(texts, catalog.NICAtPort.With(nic.Name, s.Name, nic.Port.Switch, nic.Port.Port))
		}
	}
	return cmp.Or(message.Join(texts, ", "), message.Plain(s.Name))
}

func describeVLAN(id uint32) message.Text {
	if id == 0 {
		return catalog.WithoutVLAN.With()
	}
	return catalog.InVLAN.With(id)
}

func (j *judging) nicsOf(n *Network, s *Survey) message.Text {
	return describeNICs(s, NICsOf(j.Plan, n, s)...)
}

func (j *judging) addressOf(n *Network, s *Survey) string {
	return Named(j.Plan.Servers, s.Name).GetAddresses()[n.Name]
}

// addUnreached adds a fault about the way between a server's address in a network and another host.
func (j *judging) addUnreached(sentence *message.Entry, other string, n *Network, s *Survey) {
	j.faults.add(sentence.With(other, j.addressOf(n, s), describeVLAN(n.Vlan), j.nicsOf(n, s)))
}

func (j *judging) ownState(r *Report) {
	s := r.Server
	if !IsChanged(j.Proof, s) || s.Fault != "" {
		return
	}
	for _, n := range j.Plan.Networks {
		if mac := r.Rivals[n.Name]; mac != "" {
			j.faults.add(catalog.AddressHasRival.With(mac, j.addressOf(n, s), j.nicsOf(n, s)))
		}
		for _, nic := range NICsOf(j.Plan, n, s) {
			if !nic.Link {
				j.faults.add(catalog.NICHasNoLink.With(describeNICs(s, nic)))
			} else if nic.Lacp && !nic.Aggregated {
				j.faults.add(catalog.NICNotAggregated.With(describeNICs(s, nic)))
			}
		}
	}
	if len(s.Differences) > 0 {
		j.faults.add(catalog.PlanNotApplied.With(s.Name, strings.Join(s.Differences, ", ")))
	}
}

func (j *judging) contact(r *Report) {
	management, collector := Named(j.Plan.Networks, Management), j.reports[0].Server
	switch s := r.Server; {
	case s.Fault == "":
	case s != collector && IsChanged(j.Proof, collector):
		j.addUnreached(catalog.HostNotReached, s.Name, management, collector)
	case s != collector && IsChanged(j.Proof, s):
		j.addUnreached(catalog.AddressNotReached, collector.Name, management, s)
	default:
		j.faults.add(catalog.WithCause.With(s.Name, message.Plain(s.Fault)))
	}
}

// testersOf returns the other servers, each with its NICs that can exchange frames of a size. A switch may block the ports of an LACP
// group until their server speaks LACP.
func (j *judging) testersOf(n *Network, s *Survey, size uint32) (testers []*Survey) {
	for _, r := range j.reports {
		isPlanned := Named(j.Plan.Servers, r.Server.Name) != nil
		nics := slices.DeleteFunc(NICsOf(j.Plan, n, r.Server), func(nic *NIC) bool {
			return !nic.Link || nic.Mtu < size || isPlanned && n.Bond == LACP && !nic.Aggregated
		})
		if r.Server != s && len(nics) > 0 {
			testers = append(testers, &Survey{Name: r.Server.Name, Nics: nics})
		}
	}
	return testers
}

func (j *judging) frames(r *Report) {
	s := r.Server
	if !IsChanged(j.Proof, s) {
		return
	}
	for _, n := range j.Plan.Networks {
		small, full := j.testersOf(n, s, 0), j.testersOf(n, s, n.Mtu)
		for _, nic := range NICsOf(j.Plan, n, s) {
			for _, id := range VLANsOf(n) {
				if small != nil && !j.passes(n, id, false, s, nic, small) {
					j.faults.add(catalog.FramesDoNotPass.With(describeVLAN(id), describeNICs(s, nic), describeTesters(small)))
					break
				}
				if full != nil && !j.passes(n, id, true, s, nic, full) {
					j.faults.add(catalog.FullSizeDoesNotPass.With(n.Mtu, describeNICs(s, nic), describeTesters(full)))
					break
				}
			}
		}
	}
}

func describeTesters(testers []*Survey) message.Text {
	var texts []message.Text
	for _, s := range testers[:min(len(testers), maxNamedPeers)] {
		texts = append(texts, describeNICs(s, s.Nics...))
	}
	return message.Join(texts, ", ")
}

// passes reports whether a NIC has exchanged frames with any tester, so that a tester's own fault is not blamed on it. A switch sends a
// broadcast to only one port of an LACP group.
func (j *judging) passes(n *Network, id uint32, fullSize bool, s *Survey, nic *NIC, testers []*Survey) bool {
	receivers := []*NIC{nic}
	if n.Bond == LACP {
		receivers = NICsOf(j.Plan, n, s)
	}
	arrived := func(from, to end) bool { return slices.Contains(j.heard[frames{n.Name, from, to, fullSize}], id) }
	sent, received := false, false
	for _, tester := range testers {
		for _, far := range tester.Nics {
			there := end{tester.Name, far.Name}
			sent = sent || arrived(end{s.Name, nic.Name}, there)
			received = received || slices.ContainsFunc(receivers, func(own *NIC) bool { return arrived(there, end{s.Name, own.Name}) })
			if sent && received {
				return true
			}
		}
	}
	return false
}

func (j *judging) calls(r *Report) {
	s, management := r.Server, Named(j.Plan.Networks, Management)
	if IsChanged(j.Proof, s) && management.Gateway != "" && !r.GatewayAnswers {
		j.addUnreached(catalog.HostNotReached, management.Gateway, management, s)
	}
	results := map[string]*netplanpb.CallResult{}
	for _, result := range r.Calls {
		results[result.Address] = result
	}
	for _, call := range Calls(j.Proof, s) {
		sentence, subject, other := catalog.HostNotReached, s, call.Address
		if at := slices.IndexFunc(j.reports, func(r *Report) bool { return r.Server.Name == call.callee }); at >= 0 {
			sentence, subject, other = catalog.AddressNotReached, j.reports[at].Server, s.Name
		}
		if result := results[call.Address]; !result.GetAnswered() {
			j.addUnreached(sentence, other, call.network, subject)
		} else if result.SizeLost {
			j.faults.add(catalog.FullSizeDoesNotPass.With(call.Size, j.nicsOf(call.network, subject), other))
		}
	}
}

// coverage fails the last round if a test was left out.
func (j *judging) coverage(r *Report) {
	s := r.Server
	if !IsChanged(j.Proof, s) || len(j.Changed) < len(j.Plan.Servers) || len(j.reports) == 1 {
		return
	}
	for _, n := range j.Plan.Networks {
		wasCalled := slices.ContainsFunc(j.reports, func(other *Report) bool {
			return slices.ContainsFunc(Calls(j.Proof, other.Server), func(c Call) bool { return c.network == n && c.callee == s.Name })
		})
		if j.testersOf(n, s, n.Mtu) == nil || n.Subnet != "" && !wasCalled {
			j.faults.add(catalog.NobodyCanTest.With(n.Name, s.Name))
		}
	}
}
