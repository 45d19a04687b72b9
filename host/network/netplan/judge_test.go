package netplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"quorate/host/network/netplan/netplanpb"
)

// flawlessRound returns a round in which the first servers have a plan, and nothing is lost.
func flawlessRound(t *testing.T, changed int, lines ...string) (*Proof, []*Report) {
	in := twoServers()
	p := &Proof{Plan: mustComplete(t, in, lines...).Plan, Portals: in.Portals, Changed: map[string]uint32{}}
	for i, s := range in.Servers[:changed] {
		p.Changed[s.Name] = 7400
		for _, n := range p.Plan.Networks {
			for _, nic := range NICsOf(p.Plan, n, s) {
				nic.Mtu, nic.Lacp, nic.Aggregated = n.Mtu, n.Bond == LACP, n.Bond == LACP
				nic.Addresses = append(nic.Addresses,
					&netplanpb.NicAddress{Prefix: p.Plan.Servers[i].Addresses[n.Name] + "/24", Vlan: n.Vlan, Mtu: n.Mtu})
			}
		}
	}
	var reports []*Report
	for i, s := range in.Servers {
		r, other := &Report{Server: s, GatewayAnswers: true}, in.Servers[1-i]
		for _, call := range Calls(p, s) {
			r.Calls = append(r.Calls, &netplanpb.CallResult{Address: call.Address, Answered: true})
		}
		for _, n := range p.Plan.Networks {
			for _, to := range NICsOf(p.Plan, n, s) {
				for _, from := range NICsOf(p.Plan, n, other) {
					for _, full := range []bool{false, min(to.Mtu, from.Mtu) >= n.Mtu} {
						r.Heard = append(r.Heard,
							&heard{Network: n.Name, Nic: to.Name, Sender: other.Name, SenderNic: from.Name, FullSize: full, Vlans: VLANsOf(n)})
					}
				}
			}
		}
		reports = append(reports, r)
	}
	return p, reports
}

type heard = netplanpb.HeardFrames

func lose(r *Report, lost func(*heard) bool) { r.Heard = slices.DeleteFunc(r.Heard, lost) }

func TestJudgeNamesTheNICAndItsPort(t *testing.T) {
	for _, c := range []struct {
		changed int
		want    string // the beginning of the faults
		spoil   func(s1, s2 *Report)
	}{
		{1, "<nil>", func(_, _ *Report) {}},
		{2, "<nil>", func(_, _ *Report) {}},
		{1, "<nil>", func(s1, s2 *Report) { // a tester's own fault is found in its turn
			lose(s1, func(h *heard) bool { return h.SenderNic == "eno2" })
			lose(s2, func(h *heard) bool { return h.Nic == "eno2" })
		}},
		{1, "eno2 of s1 (switch core, port 1/2) has no link", func(s1, _ *Report) { s1.Server.Nics[1].Link = false }},
		{1, "no frames pass in VLAN 30 between eno2 of s1 (switch core, port 1/2) and", func(s1, _ *Report) {
			lose(s1, func(h *heard) bool { return h.Nic == "eno2" && h.Network == Migration })
		}},
		{1, "no frames pass without a VLAN tag between eno2 of s1", func(_, s2 *Report) {
			lose(s2, func(h *heard) bool { return h.SenderNic == "eno2" })
		}},
		{2, "packets of 9000 bytes do not pass between eno3 of s1 (switch core, port 1/3) and eno3 of s2", func(s1, _ *Report) {
			lose(s1, func(h *heard) bool { return h.FullSize && h.Network == Storage })
		}},
		{1, "packets of 9000 bytes do not pass between eno3 of s1", func(s1, _ *Report) { s1.Calls[0].SizeLost = true }},
		{1, "10.0.0.1:3260 cannot be reached from 10.0.0.11", func(s1, _ *Report) { s1.Calls = nil }},
		{1, "s2 does not reach 192.168.100.11", func(_, s2 *Report) { s2.Calls[0].Answered = false }},
		{1, "192.168.100.1 cannot be reached", func(s1, _ *Report) { s1.GatewayAnswers = false }},
		{1, "s2 cannot be reached from 192.168.100.11 without a VLAN tag on eno1 of s1", func(_, s2 *Report) { s2.Server.Fault = "silent" }},
		{1, "the host with the MAC address m already has 10.0.0.11", func(s1, _ *Report) { s1.Rivals = map[string]string{Storage: "m"} }},
		{1, "s1 has not applied the plan: br0 is missing", func(s1, _ *Report) { s1.Server.Differences = []string{"br0 is missing"} }},
	} {
		proof, reports := flawlessRound(t, c.changed, management, storage, migration)
		c.spoil(reports[0], reports[1])
		if got := fmt.Sprint(judge(proof, reports).Err()); !strings.HasPrefix(got, c.want) {
			t.Errorf("with %d changed servers: got %q, want %q", c.changed, got, c.want)
		}
	}
}

func TestLastRoundLeavesNoTestOut(t *testing.T) {
	proof, reports := flawlessRound(t, 1, management, storage)
	proof.Plan.Servers = proof.Plan.Servers[:1] // s2 is left alone
	if got := fmt.Sprint(judge(proof, reports).Err()); !strings.Contains(got, "the MTU of storage, so it cannot be tested on s1") {
		t.Errorf("got %q, want that nobody can test storage", got)
	}
}

func TestLACPGroupGetsBroadcastsOnOnePort(t *testing.T) {
	proof, reports := flawlessRound(t, 2, management+" bond=lacp")
	for _, r := range reports {
		lose(r, func(h *heard) bool { return h.Nic == "eno2" })
	}
	if faults := judge(proof, reports); faults != nil {
		t.Errorf("got %v, want no fault", faults)
	}
	reports[1].Server.Nics[1].Aggregated = false
	if got := fmt.Sprint(judge(proof, reports).Err()); !strings.Contains(got, "port 2/2) is not in the LACP group") {
		t.Errorf("got %q, want the port that is not aggregated", got)
	}
}
