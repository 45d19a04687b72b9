package validate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/host/network/netbridge"
	"quorate/internal/input/quantity"
)

// vlanProbeTimes are the durations of a probe and of its repetition. A probe is repeated before a fault is reported,
// because a busy node may have begun too late.
var vlanProbeTimes = []time.Duration{2 * time.Second, 6 * time.Second}

// segment is a set of bridges, one on each node, that are connected through switches.
type segment struct {
	// subjects are the names of the segment's virtual networks with VLANs.
	subjects []string
	bridges  []string // in the order of run.nodes
	// vlans maps each VLAN to whether a VM depends on it. The VLANs of a trunk may be unused.
	vlans map[uint32]bool
}

// vlanSegments returns the segments with VLANs: those of the virtual networks, and those of running VMs.
func (r *run) vlanSegments(found surveys) []*segment {
	var all []*segment
	withBridges := func(bridges []string) *segment {
		i := slices.IndexFunc(all, func(s *segment) bool { return slices.Equal(s.bridges, bridges) })
		if i < 0 {
			i, all = len(all), append(all, &segment{bridges: bridges, vlans: map[uint32]bool{}})
		}
		return all[i]
	}
	for _, v := range r.knownVirtualNetworks() {
		var bridges []string
		for _, n := range r.nodes {
			bridges = append(bridges, bridgeOn(v, n))
		}
		s := withBridges(bridges)
		trunk, _ := quantity.VLANs(v.Trunk) // fails only if it is empty
		for _, id := range trunk {
			s.add(id, false)
		}
		if v.Vlan != 0 {
			s.add(v.Vlan, len(v.Machines) > 0)
		}
		if v.Vlan != 0 || len(trunk) > 0 {
			s.subjects = append(s.subjects, v.Name)
		}
	}
	for i, n := range r.nodes {
		for _, b := range found.of[n].GetBridges() {
			at := slices.IndexFunc(all, func(s *segment) bool { return s.bridges[i] == b.Name })
			var s *segment
			if at >= 0 {
				s = all[at]
			} else {
				s = withBridges(slices.Repeat([]string{b.Name}, len(r.nodes)))
			}
			for _, id := range b.GuestVlans {
				if _, known := s.vlans[id]; !known {
					s.add(id, true)
				}
			}
		}
	}
	return slices.DeleteFunc(all, func(s *segment) bool { return len(s.vlans) == 0 })
}

func (s *segment) add(id uint32, used bool) { s.vlans[id] = s.vlans[id] || used }

// checkVLANs tests whether the switches carry each VLAN between the uplinks of all nodes.
func (r *run) checkVLANs(ctx context.Context, found surveys) {
	for i, s := range r.vlanSegments(found) {
		ids := slices.Sorted(maps.Keys(s.vlans))
		r.begin("sending tagged frames between the nodes in VLAN %s", quantity.VLANText(ids))
		result := newVLANFindings()
		for j, n := range r.nodes {
			for _, b := range found.of[n].GetBridges() {
				if b.Name == s.bridges[j] && !b.VlanFiltering {
					result.fault(fmt.Sprintf("cannot be used on %s, whose bridge %s does not separate VLANs", n.Name, b.Name), ids...)
				}
			}
		}
		probed := false
		for chunk := range slices.Chunk(ids, netbridge.MaxProbeVLANs) {
			if len(r.nodes) < 2 {
				break
			}
			var last *vlanFindings
			for attempt, duration := range vlanProbeTimes {
				session := fmt.Sprintf("%s-%d-%d-%d", r.opt.Session, i, chunk[0], attempt)
				if last = r.probeSegment(ctx, s, session, chunk, duration); len(last.faults) == 0 {
					break
				}
			}
			result.merge(last)
			probed = true
		}
		r.add(result.check(s, probed))
	}
}

// probeSegment runs one probe on all nodes at the same time.
func (r *run) probeSegment(ctx context.Context, s *segment, session string, ids []uint32, duration time.Duration) *vlanFindings {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	responses, errs := make([]*apipb.ProbeVlansResponse, len(r.nodes)), make([]error, len(r.nodes))
	var wg sync.WaitGroup
	for i, n := range r.nodes {
		wg.Go(func() {
			responses[i], errs[i] = n.Node.ProbeVLANs(ctx, &apipb.ProbeVlansRequest{
				Session: session, Sender: n.Name, Bridge: s.bridges[i], Vlans: ids, DurationMs: uint32(duration.Milliseconds()),
			})
		})
	}
	wg.Wait()
	f := newVLANFindings()
	var ports []switchPort
	for i, n := range r.nodes {
		if errs[i] != nil {
			f.untested[fmt.Sprintf("%s was not tested: %s", n.Name, oneLine(errs[i]))] = true
		} else if len(responses[i].Interfaces) == 0 {
			f.untested[fmt.Sprintf("the bridge %s of %s has no uplink", s.bridges[i], n.Name)] = true
		}
		for _, probed := range responses[i].GetInterfaces() {
			p := (switchPort{n.Name, probed})
			if probed.Error != "" {
				f.untested[fmt.Sprintf("%s was not tested: %s", p, probed.Error)] = true
			} else {
				ports = append(ports, p)
			}
		}
	}
	if slices.ContainsFunc(ports, func(p switchPort) bool { return p.node != ports[0].node }) {
		for _, id := range ids {
			f.diagnose(id, ports)
		}
	}
	return f
}

// switchPort is a node's interface, and so the switch port to which it is cabled.
type switchPort struct {
	node string
	*apipb.ProbedInterface
}

func (p switchPort) String() string {
	if p.Uplink != p.Name {
		return fmt.Sprintf("%s's %s (in %s)", p.node, p.Name, p.Uplink)
	}
	return fmt.Sprintf("%s's %s", p.node, p.Name)
}

// vlanFindings collects the results of probes.
type vlanFindings struct {
	// faults maps the predicate of a sentence to the VLANs that are its subject.
	faults   map[string][]uint32
	untested map[string]bool
}

func newVLANFindings() *vlanFindings {
	return &vlanFindings{faults: map[string][]uint32{}, untested: map[string]bool{}}
}

func (f *vlanFindings) fault(predicate string, ids ...uint32) {
	f.faults[predicate] = append(f.faults[predicate], ids...)
}

func (f *vlanFindings) merge(other *vlanFindings) {
	for predicate, ids := range other.faults {
		f.fault(predicate, ids...)
	}
	maps.Copy(f.untested, other.untested)
}

// diagnose finds the switch ports that lack a VLAN. A port has the VLAN if its frames arrived somewhere and its uplink
// received frames. Receiving is judged by uplink, because a switch sends a broadcast to only one member of an LACP bond.
func (f *vlanFindings) diagnose(id uint32, ports []switchPort) {
	type nodeInterface struct{ node, name string }
	delivered := map[nodeInterface]bool{}
	receiving := map[nodeInterface]bool{}
	peers := map[string][]string{}
	for _, p := range ports {
		for _, from := range p.Received {
			if slices.Contains(from.Vlans, id) {
				delivered[nodeInterface{from.Sender, from.Interface}], receiving[nodeInterface{p.node, p.Uplink}] = true, true
				peers[p.node], peers[from.Sender] = append(peers[p.node], from.Sender), append(peers[from.Sender], p.node)
			}
		}
	}
	var deaf, mute, names, nodes []string
	mistagged := false
	for _, p := range ports {
		names, nodes = append(names, p.String()), append(nodes, p.node)
		if name := p.Diverted[id]; name != "" {
			f.fault(fmt.Sprintf("does not reach the bridge of %s, because its interface %s takes the frames: "+
				"create that on the bridge instead of %s",
				p.node, name, p.Uplink), id)
		}
		switch {
		case slices.Contains(p.Mistagged, id):
			mistagged = true
			f.fault(fmt.Sprintf("arrives at %s without its tag or with another: "+
				"that switch port must carry it tagged, not as its native VLAN", p), id)
		case !receiving[nodeInterface{p.node, p.Uplink}]:
			deaf = append(deaf, p.String())
		case !delivered[nodeInterface{p.node, p.Name}]:
			mute = append(mute, p.String())
		}
	}
	// If only one uplink receives, the frames of its ports have nowhere to arrive.
	if len(receiving) > 1 {
		deaf = append(deaf, mute...)
	}
	switch groups := connectedGroups(slices.Compact(nodes), peers); {
	case mistagged:
	case len(receiving) == 0:
		f.fault("does not pass between "+strings.Join(names, " and ")+": at most one of their switch ports has it", id)
	case len(deaf) > 0:
		for _, port := range deaf {
			f.fault("is missing on the switch port of "+port, id)
		}
	case len(groups) > 1:
		f.fault("does not pass between "+strings.Join(groups, " and ")+": a link between their switches lacks it", id)
	}
}

// connectedGroups returns the sets of nodes that reach each other directly or through other nodes, each as a text.
func connectedGroups(nodes []string, peers map[string][]string) (groups []string) {
	seen := map[string]bool{}
	for _, first := range nodes {
		var group []string
		for queue := []string{first}; len(queue) > 0; queue = queue[1:] {
			if n := queue[0]; !seen[n] {
				seen[n] = true
				group = append(group, n)
				queue = append(queue, peers[n]...)
			}
		}
		slices.Sort(group)
		if len(group) > 0 {
			groups = append(groups, strings.Join(group, ", "))
		}
	}
	return groups
}

// check grades the findings. A fault is an error only in a VLAN on which a VM depends.
func (f *vlanFindings) check(s *segment, probed bool) *apipb.Check {
	c := &apipb.Check{
		Category: Network, Name: "VLANs", Subject: cmp.Or(strings.Join(s.subjects, ", "), s.bridges[0]),
		Advice: "Allow each VLAN, tagged, on the switch ports of all uplinks and on the links between the switches. " +
			"Each bridge needs VLAN filtering: `ip link set BRIDGE type bridge vlan_filtering 1`.",
	}
	worst := Warning
	var lines []string
	for _, predicate := range slices.Sorted(maps.Keys(f.faults)) {
		ids := f.faults[predicate]
		lines = append(lines, fmt.Sprintf("VLAN %s %s", quantity.VLANText(ids), predicate))
		if slices.ContainsFunc(ids, func(id uint32) bool { return s.vlans[id] }) {
			worst = Failed
		}
	}
	lines = append(lines, slices.Sorted(maps.Keys(f.untested))...)
	all := quantity.VLANText(slices.Collect(maps.Keys(s.vlans)))
	c.Result, c.Text = grade(worst, lines, "tagged frames pass between all nodes in VLAN "+all)
	if c.Result == Passed && !probed {
		c.Result = Skipped
		c.Text = "the switch can only be tested with a second node"
		c.Advice = ""
	}
	return c
}
