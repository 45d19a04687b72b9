package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netplan"
	"quorate/host/network/netplan/netplanpb"
)

// networksTheme applies network plans, of which many are wrong.
var networksTheme = theme{"networks", []chance{
	{"power fails", 10, ""},
	{"clusterd crashes", 8, ""},
	{"clusterd restarts", 6, ""},
	{"clusterd hangs", 6, ""},
	{"node hangs", 3, ""},
	{"node is cut off", 4, ""},
	{"disk is full", 3, ""},
	{"wall clock jumps", 4, ""},
}, []chance{{"read", 10, ""}, {"wish", 25, ""}, {"move", 25, ""}, {"resume", 5, ""}, {"networks", 35, ""}}}

func (w *world) changesNetworks() bool { return w.opt.Theme == networksTheme.name }

// The simulated switch carries frames of 1500 bytes in all VLANs but two.
const (
	unknownVLAN = 99
	partialVLAN = 98 // the second NIC of the first node lacks it
	// rivalSubnet is one in which another host has the address of the first node.
	rivalSubnet = "10.9.0"
)

// hostNetworks is the configuration of a server.
type hostNetworks struct {
	kept, active     *netplan.Plan
	keptTrial, trial string
	// undisturbed means that no fault was near when the trial began.
	undisturbed bool
}

func (h *hostNetworks) undo() {
	*h = hostNetworks{kept: h.kept, active: h.kept, keptTrial: h.keptTrial}
}

// isIsolated reports whether a node's own configuration cuts it off from the others. It still reaches the SAN.
func (w *world) isIsolated(id uint64) bool {
	n := w.node(id)
	if n == nil { // a node is in the database before its server is simulated
		return false
	}
	if w.changesImages() {
		return n.runsImage(imageWithoutNIC)
	}
	return w.changesNetworks() && netplan.Named(n.networks.active.GetNetworks(), netplan.Management).GetVlan() == unknownVLAN
}

func isWrong(p *netplan.Plan) bool {
	migration := netplan.Named(p.GetNetworks(), netplan.Migration)
	return netplan.Named(p.GetNetworks(), netplan.Management).GetVlan() == unknownVLAN || migration.GetVlan() == partialVLAN ||
		migration.GetMtu() > netplan.DefaultMTU || migration.GetSubnet() == rivalSubnet+".0/24"
}

func macOf(n *node, nic int) string { return fmt.Sprintf("02:00:00:00:%02x:%02x", n.id, nic) }

// changeNetworks applies a random plan, cancels a change, or continues one that has stopped.
func (a *admin) changeNetworks(c *clusterd) {
	if u := c.db.State().GetCluster().GetUpdate(); u.GetState() == pb.UpdateState_UPDATE_STATE_STOPPED {
		a.proposeAndLog(c, "continues to undo the networks", &pb.Command{Kind: &pb.Command_UpdateResume{UpdateResume: &pb.UpdateResume{}}})
		return
	} else if u != nil && u.Network.Failure == "" && a.w.e.chance(40) {
		a.proposeAndLog(c, "cancels the change of the networks", &pb.Command{Kind: &pb.Command_UpdateEnd{UpdateEnd: &pb.UpdateEnd{}}})
		return
	}
	management := &netplan.Network{Name: netplan.Management, Nics: []string{"eno0"}, Subnet: "10.0.0.0/24"}
	migration := &netplan.Network{Name: netplan.Migration, Nics: []string{"eno1", "eno2"}, Vlan: uint32(10 + a.w.e.rand.IntN(80))}
	subnet := "10.1.0"
	switch a.w.e.rand.IntN(7) {
	case 0, 1:
		management.Vlan = unknownVLAN
	case 2:
		migration.Vlan = partialVLAN
	case 3:
		migration.Mtu = 9000
	case 4:
		subnet = rivalSubnet
	}
	migration.Subnet = subnet + ".0/24"
	plan := &netplan.Plan{}
	plan.Networks, _ = netplan.Check([]*netplan.Network{management, migration})
	u := &pb.Update{Network: &pb.NetworkChange{Plan: plan}, LimitMs: 10_000, PatienceMs: 200_000, Force: pb.DrainForce_DRAIN_FORCE_STOP}
	for _, i := range a.w.e.rand.Perm(len(a.w.nodes)) {
		n := a.w.nodes[i]
		u.Nodes = append(u.Nodes, &pb.UpdateNode{Node: n.id})
		plan.Servers = append(plan.Servers, &netplan.Server{
			Name: n.name, Nics: map[string]string{"eno0": macOf(n, 0), "eno1": macOf(n, 1), "eno2": macOf(n, 2)},
			Addresses: map[string]string{netplan.Management: fmt.Sprint("10.0.0.", n.id), netplan.Migration: fmt.Sprint(subnet, ".", n.id)},
		})
	}
	a.proposeAndLog(c, fmt.Sprintf("applies the plan %q, %q", netplan.NetworkLine(management), netplan.NetworkLine(migration)),
		&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_UpdateStart{UpdateStart: &pb.UpdateStart{Update: u}}})
}

// serverNetworks is agent.World.Networks.
type serverNetworks struct{ c *clusterd }

func (s serverNetworks) Kept() (*netplan.Plan, string, error) {
	return s.c.n.networks.kept, s.c.n.networks.keptTrial, nil
}

func (s serverNetworks) Try(_ context.Context, trial string, plan *netplan.Plan, limit time.Duration) error {
	w, n := s.c.w, s.c.n
	n.checkEmptyForNetworks()
	n.networks.active, n.networks.trial = plan, trial
	n.networks.undisturbed = w.faults.calmed && w.e.now-w.faults.calmSince > 20*time.Second
	w.e.after(n.real(netplan.UndoAfter(limit)), nil, func() { n.undoNetworks(trial) })
	w.e.sleep(w.e.between(100*time.Millisecond, 3*time.Second))
	return nil
}

func (s serverNetworks) Keep(_ context.Context, trial string) error {
	h := &s.c.n.networks
	switch {
	case h.trial != trial:
		return errors.New("the trial was undone")
	case s.c.n.disk.full:
		return errors.New("the disk is full")
	}
	*h = hostNetworks{kept: h.active, active: h.active, keptTrial: trial}
	s.c.w.e.sleep(s.c.w.e.between(time.Millisecond, time.Second)) // a crash here leaves a plan that was kept, and not reported
	return nil
}

func (s serverNetworks) Undo(_ context.Context, trial string) error {
	s.c.n.undoNetworks(trial)
	return nil
}

func (n *node) undoNetworks(trial string) {
	if n.networks.trial != "" && (trial == "" || trial == n.networks.trial) {
		n.checkEmptyForNetworks()
		n.networks.undo()
		n.w.done.PlansUndone++
	}
}

func (s serverNetworks) Probe(_ context.Context, p *netplan.Proof) []*netplan.Report {
	w, self := s.c.w, s.c.n
	w.e.sleep(3 * time.Second)
	reports := []*netplan.Report{self.probeNetworks(p)}
	for _, n := range w.nodes {
		switch {
		case n == self:
		case n.clusterd == nil || n.clusterd.p.frozen || !w.reaches(self.id, n.id) || w.isIsolated(self.id):
			reports = append(reports, &netplan.Report{Server: &netplan.Survey{Name: n.name, Fault: "no response"}})
		default:
			reports = append(reports, n.probeNetworks(p))
		}
	}
	return reports
}

func (n *node) surveyNetworks() *netplan.Survey {
	s := &netplan.Survey{Name: n.name}
	for i := range 3 {
		s.Nics = append(s.Nics, &netplan.NIC{Name: fmt.Sprint("eno", i), Mac: macOf(n, i), Link: true, Mtu: netplan.DefaultMTU})
	}
	for _, network := range n.networks.active.GetNetworks() {
		address := netplan.Named(n.networks.active.Servers, n.name).Addresses[network.Name]
		for _, nic := range netplan.NICsOf(n.networks.active, network, s) {
			nic.Mtu = network.Mtu
			nic.Addresses = []*netplanpb.NicAddress{{Prefix: address + "/24", Vlan: network.Vlan, Mtu: network.Mtu}}
		}
	}
	return s
}

func (n *node) probeNetworks(p *netplan.Proof) *netplan.Report {
	r := &netplan.Report{Server: n.surveyNetworks()}
	for _, call := range netplan.Calls(p, r.Server) {
		r.Calls = append(r.Calls, &netplanpb.CallResult{Address: call.Address, Answered: true, SizeLost: call.Size > netplan.DefaultMTU})
	}
	first := n.w.nodes[0] // s1 may have been evicted
	if netplan.Named(n.networks.active.GetServers(), n.name).GetAddresses()[netplan.Migration] == fmt.Sprint(rivalSubnet, ".", first.id) {
		r.Rivals = map[string]string{netplan.Migration: "02:00:00:00:ff:ff"}
	}
	for _, network := range p.Plan.Networks {
		carries := func(at *node, nic string) bool { return network.Vlan != partialVLAN || at != first || nic != "eno2" }
		for _, sender := range n.w.nodes {
			for _, from := range network.Nics {
				for _, to := range network.Nics {
					for _, fullSize := range []bool{false, network.Mtu <= netplan.DefaultMTU} {
						if carries(sender, from) && carries(n, to) {
							r.Heard = append(r.Heard, &netplanpb.HeardFrames{
								Network: network.Name, Nic: to, Sender: sender.name, SenderNic: from, FullSize: fullSize, Vlans: netplan.VLANsOf(network),
							})
						}
					}
				}
			}
		}
	}
	return r
}
