package cluster

import (
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/evidence"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// MachineFormat is the first database format with hardware settings for VMs, changes to running VMs,
// templates, and guest-initiated shutdown.
const MachineFormat = 12

// installHints says what to install if a node lacks support for some virtual hardware.
var installHints = map[string]string{
	resources.HardwareUEFI: "has no UEFI firmware for VMs: install the package ovmf there (edk2-ovmf on Red Hat Enterprise Linux)",
	resources.HardwareSecureBoot: "has no firmware with Secure Boot for VMs: install the package ovmf there (edk2-ovmf on Red Hat " +
		"Enterprise Linux)",
	resources.HardwareTPM: "cannot emulate a TPM: install the package swtpm there",
}

// needsDevices reports whether a group needs networks, hardware or files that a node may lack.
func needsDevices(g *pb.Group) bool {
	return len(g.Cards.GetNetworks())+len(g.Cards.GetHardware()) > 0 || evidence.NeedsOfNode(g)
}

// DevicesLacking describes the networks and hardware that a VM needs and a node lacks, or returns an empty
// text. A device that the node has not reported on is considered present.
func DevicesLacking(s *pb.State, g *pb.Group, n *pb.Node) message.Text {
	var lacks []message.Text
	if why := NetworkLacks(s, g, n); !why.IsZero() {
		lacks = append(lacks, why)
	}
	if has := n.GetFacts().GetHardware(); has != nil {
		for _, needed := range g.Cards.GetHardware() {
			if why := installHints[needed]; why != "" && !slices.Contains(has.Emulated, needed) {
				lacks = append(lacks, catalog.NodeLacking.With(n.GetName(), why))
			}
		}
	}
	return message.Join(lacks, "; ")
}
