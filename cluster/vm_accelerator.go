package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notes"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// A node without KVM emulates its VMs, which is many times slower. While another node has KVM, such a node is the last choice for
// VMs, and does not count for the CPU model of the cluster. If no node has KVM, all nodes are equal.

// acceleratorFormat is the first database format in which placement considers KVM. Apply also places groups,
// to check the reserve.
const acceleratorFormat = 16

// NoteConfiguredTCG is the AcceleratorNote of a node whose configuration turns KVM off. Programs compare it: it must not change.
const NoteConfiguredTCG = "the node is configured for TCG"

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
			last := catalog.NodeLacksKVM.With()
			set[i].Last, set[i].CodedLast = last.String(), last
		}
	}
}

// acceleratorsDiffer returns why a running VM cannot migrate from one node to another, or an empty string.
func acceleratorsDiffer(s *pb.State, g *pb.Group, to *pb.Node) message.Text {
	switch from := s.Nodes[g.Owner]; {
	case g.Type != TypeVM:
	case hasKVM(from) && LacksKVM(s, to):
		return catalog.NodeLacksKVM.With()
	case hasKVM(to) && LacksKVM(s, from):
		return catalog.EmulatedVMOnKVM.With()
	}
	return message.Text{}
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
	has := now.Accelerator == "kvm"
	if has == hasKVM(n) || n.Facts.GetAccelerator() == "" {
		return nil
	}
	if has {
		return notes.Command(n.Name, catalog.NodeKVMRestored.With(n.Name))
	}
	if now.AcceleratorNote == NoteConfiguredTCG {
		return notes.Command(n.Name, catalog.NodeKVMLostConfigured.With(n.Name))
	}
	return notes.Command(n.Name, catalog.NodeKVMLost.With(n.Name, now.AcceleratorNote))
}
