package cluster

import (
	"fmt"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// A node without KVM emulates its VMs, which is many times slower. While another node has KVM, such a node is the last choice for
// VMs, and does not count for the CPU model of the cluster. If no node has KVM, all nodes are equal.

// acceleratorFormat is the first database format in which placement considers KVM. Apply also places groups,
// to check the reserve.
const acceleratorFormat = 16

// NoteConfiguredTCG is the AcceleratorNote of a node whose configuration turns KVM off. Programs compare it: it must not change.
const NoteConfiguredTCG = "the node is configured for TCG"

// withoutKVM is the reason why a node gets only the VMs that no other node can run.
const withoutKVM = "it has no KVM"

func hasKVM(n *pb.Node) bool { return n.GetFacts().GetAccelerator() == "kvm" }

// LacksKVM reports whether a node has reported that it has no KVM, while another node of the cluster has it.
func LacksKVM(s *pb.State, n *pb.Node) bool {
	if hasKVM(n) || n.GetFacts().GetAccelerator() == "" {
		return false
	}
	for _, other := range s.Nodes {
		if hasKVM(other) && !other.Leaving {
			return true
		}
	}
	return false
}

// preferKVM makes the candidates without KVM the last choice for a VM. It changes set.
func (p placing) preferKVM(g *pb.Group, set []resources.Candidate) {
	if g.Type != TypeVM || FormatOf(p.s) < acceleratorFormat {
		return
	}
	for i := range set {
		if set[i].Last == "" && LacksKVM(p.s, p.s.Nodes[set[i].ID]) {
			set[i].Last = withoutKVM
		}
	}
}

// acceleratorsDiffer returns why a running VM cannot migrate from one node to another, or an empty string.
func acceleratorsDiffer(s *pb.State, g *pb.Group, to *pb.Node) string {
	switch from := s.Nodes[g.Owner]; {
	case g.Type != TypeVM:
	case hasKVM(from) && LacksKVM(s, to):
		return withoutKVM
	case hasKVM(to) && LacksKVM(s, from):
		return "it has KVM, and an emulated VM cannot continue on KVM"
	}
	return ""
}

// startsWithKVMElsewhere reports whether a VM that is about to start gets another owner first, because its owner has no KVM and a
// node with KVM can run it. A node that is configured for TCG starts the VMs that an administrator has given it, and a saved state
// is only valid for the accelerator that saved it.
func (p placing) startsWithKVMElsewhere(g *pb.Group) bool {
	owner := p.s.Nodes[g.Owner]
	if g.Type != TypeVM || g.Saved != nil || !LacksKVM(p.s, owner) || owner.Facts.AcceleratorNote == NoteConfiguredTCG ||
		FormatOf(p.s) < acceleratorFormat || disarmed(p.s) != nil {
		return false
	}
	set := Candidates(p.s)
	set[slices.IndexFunc(set, func(c resources.Candidate) bool { return c.ID == g.Owner })].Give(needOf(g))
	return hasKVM(p.s.Nodes[p.placed(g, needNow(g), set).Node])
}

// factsOutdated reports whether the database still describes a node as it was before its last boot, when it may have had KVM.
func factsOutdated(me *pb.Node, l Local) bool {
	return l.BootID != "" && me.Facts.GetBootId() != l.BootID
}

// AcceleratorEvent returns the command that logs that a node has gained or lost KVM, or nil if neither
// happened.
func AcceleratorEvent(n *pb.Node, now *pb.NodeFacts) *pb.Command {
	note := &pb.Note{Subject: n.Name}
	switch has := now.Accelerator == "kvm"; {
	case has == hasKVM(n) || n.Facts.GetAccelerator() == "":
		return nil
	case has:
		note.Level, note.Kind = Info, "node-kvm-restored"
		note.Text = fmt.Sprintf("KVM works on %s now; VMs that run there are emulated until they are stopped and started", n.Name)
	default:
		note.Level, note.Kind = Warning, "node-kvm-lost"
		note.Text = fmt.Sprintf("%s no longer has KVM: %s", n.Name, now.AcceleratorNote)
		if now.AcceleratorNote == NoteConfiguredTCG {
			note.Level = Info
		}
	}
	return &pb.Command{Kind: &pb.Command_Note{Note: note}}
}
