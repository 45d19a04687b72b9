package validate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

// switched is a node whose interfaces are cabled to switches.
type switched struct {
	*fake
	// ports has the interfaces of all nodes, as "s1/eth0", each with the switch that carries its VLANs. "" lacks them.
	ports  map[string]string
	change func(*apipb.ProbedInterface)
}

func (s switched) ProbeVLANs(_ context.Context, r *apipb.ProbeVlansRequest) (*apipb.ProbeVlansResponse, error) {
	if s.older {
		return nil, errors.ErrUnsupported
	}
	res := &apipb.ProbeVlansResponse{}
	for _, port := range slices.Sorted(maps.Keys(s.ports)) {
		node, name, _ := strings.Cut(port, "/")
		if node != r.Sender {
			continue
		}
		probed := &apipb.ProbedInterface{Name: name, Uplink: name}
		if _, bonded := s.ports[node+"/eth1"]; bonded {
			probed.Uplink = "bond0"
		}
		for other, on := range s.ports {
			sender, from, _ := strings.Cut(other, "/")
			if other != port && on != "" && on == s.ports[port] {
				probed.Received = append(probed.Received, &apipb.ReceivedProbes{Sender: sender, Interface: from, Vlans: r.Vlans})
			}
		}
		if s.change != nil {
			s.change(probed)
		}
		res.Interfaces = append(res.Interfaces, probed)
	}
	return res, nil
}

// vlanCheck runs the check of VLANs on the nodes that have ports. prepare changes s2.
func vlanCheck(t *testing.T, v *apipb.VirtualNetworkInfo, ports map[string]string, prepare func(*switched)) *apipb.Check {
	t.Helper()
	r := &run{opt: Options{Session: "t"}, report: &apipb.Report{}, update: func(*apipb.ValidateUpdate) {}}
	found := surveys{of: map[*node]*apipb.SurveyResponse{}}
	for _, port := range slices.Sorted(maps.Keys(ports)) {
		name, first := strings.CutSuffix(port, "/eth0")
		if !first {
			continue
		}
		s := switched{fake: &fake{finds: &apipb.SurveyResponse{}}, ports: ports}
		if name == "s2" && prepare != nil {
			prepare(&s)
		}
		n := &node{Member: Member{name, s}, desc: &apipb.NodeDescription{Name: name, VirtualNetworks: []*apipb.VirtualNetworkInfo{v}}}
		r.nodes, found.of[n] = append(r.nodes, n), s.finds
	}
	r.checkVLANs(t.Context(), found)
	if len(r.report.Checks) != 1 {
		t.Fatalf("checks = %v, want exactly one", r.report.Checks)
	}
	return r.report.Checks[0]
}

func TestVLANCheckNamesTheSwitchPort(t *testing.T) {
	dmz := &apipb.VirtualNetworkInfo{Name: "DMZ", Bridge: "br0", Vlan: 42, Machines: []string{"web"}}
	trunk := &apipb.VirtualNetworkInfo{Name: "Routers", Bridge: "br0", Trunk: "10-600", Machines: []string{"fw"}}
	plain := &apipb.VirtualNetworkInfo{Name: "LAN", Bridge: "br0"}
	good, bad := map[string]string{"s1/eth0": "a", "s2/eth0": "a"}, map[string]string{"s1/eth0": "a", "s2/eth0": ""}
	bridge := func(b *apipb.SurveyedBridge) func(*switched) {
		return func(s *switched) { s.finds.Bridges = []*apipb.SurveyedBridge{b} }
	}
	change := func(f func(*apipb.ProbedInterface)) func(*switched) { return func(s *switched) { s.change = f } }
	for _, c := range []struct {
		network      *apipb.VirtualNetworkInfo
		ports        map[string]string
		s2           func(*switched)
		result, text string
	}{
		{dmz, good, nil, Passed, "tagged frames pass between all nodes in VLAN 42"},
		{dmz, map[string]string{"s1/eth0": "a"}, nil, Skipped, "the switch can only be tested with a second node"},
		{dmz, bad, nil, Failed, "VLAN 42 does not pass between s1's eth0 and s2's eth0"},
		{trunk, bad, nil, Warning, "VLAN 10-600 does not pass between"},
		{
			dmz,
			map[string]string{"s1/eth0": "a", "s2/eth0": "", "s3/eth0": "a"},
			nil,
			Failed, "VLAN 42 is missing on the switch port of s2's eth0",
		},
		{
			dmz,
			map[string]string{"s1/eth0": "a", "s2/eth0": "a", "s2/eth1": ""},
			nil,
			Failed, "VLAN 42 is missing on the switch port of s2's eth1 (in bond0)",
		},
		{
			dmz,
			map[string]string{"s1/eth0": "a", "s2/eth0": "a", "s3/eth0": "b", "s4/eth0": "b"},
			nil,
			Failed, "VLAN 42 does not pass between s1, s2 and s3, s4",
		},
		{
			dmz, good, change(func(p *apipb.ProbedInterface) { p.Received = nil }),
			Failed, "VLAN 42 is missing on the switch port of s2's eth0",
		},
		{
			dmz, good, change(func(p *apipb.ProbedInterface) { p.Received, p.Mistagged = nil, []uint32{42} }),
			Failed, "VLAN 42 arrives at s2's eth0 without its tag",
		},
		{
			dmz, good, change(func(p *apipb.ProbedInterface) { p.Diverted = map[uint32]string{42: "eth0.42"} }),
			Failed, "VLAN 42 does not reach the bridge of s2",
		},
		{
			dmz, good, change(func(p *apipb.ProbedInterface) { p.Error = "it has no link" }),
			Warning, "s2's eth0 was not tested: it has no link",
		},
		{dmz, bad, func(s *switched) { s.older = true }, Warning, "s2 was not tested: unsupported"},
		{dmz, good, bridge(&apipb.SurveyedBridge{Name: "br0"}), Failed, "VLAN 42 cannot be used on s2, whose bridge br0"},
		{
			plain, bad, bridge(&apipb.SurveyedBridge{Name: "br0", VlanFiltering: true, GuestVlans: []uint32{7}}),
			Failed, "VLAN 7 does not pass",
		},
	} {
		got := vlanCheck(t, c.network, c.ports, c.s2)
		if got.Result != c.result || !strings.HasPrefix(got.Text, c.text) || strings.Contains(got.Text, ";") {
			t.Errorf("%s: %s, want %s: %s", got.Result, got.Text, c.result, c.text)
		}
	}
}

func TestValidationChecksVLANs(t *testing.T) {
	a, b := pair()
	a.desc.VirtualNetworks = []*apipb.VirtualNetworkInfo{{Name: "DMZ", Bridge: "br0", Vlan: 42}}
	checks := validated(t, Options{}, a, b).Checks
	if !slices.ContainsFunc(checks, func(c *apipb.Check) bool { return c.Name == "VLANs" && c.Subject == "DMZ" }) {
		t.Error("the report has no VLANs check for DMZ")
	}
}
