package cluster

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// TestPlacementRequiresTheVMsFirmware checks that placement rejects a node without the VM's
// firmware, with a reason that names the node and the package. A node that has not reported its hardware is
// accepted.
func TestPlacementRequiresTheVMsFirmware(t *testing.T) {
	s := &pb.State{}
	node := func(h *pb.Hardware) *pb.Node { return &pb.Node{Name: "s2", Facts: &pb.NodeFacts{Hardware: h}} }
	g := &pb.Group{Name: "dc1", Cards: &pb.Cards{Hardware: []string{resources.HardwareUEFI, resources.HardwareTPM, "of a later version"}}}
	for _, c := range []struct {
		has  *pb.Hardware
		want []string
	}{
		{nil, nil},
		{&pb.Hardware{Emulated: []string{resources.HardwareTPM, resources.HardwareUEFI}}, nil},
		{&pb.Hardware{Emulated: []string{resources.HardwareUEFI}}, []string{"s2", "swtpm"}},
		{&pb.Hardware{}, []string{"s2", "swtpm", "ovmf"}},
	} {
		got := DevicesLacking(s, g, node(c.has)).String()
		if got != "" && c.want == nil {
			t.Errorf("DevicesLacking on a node with %v = %q, want empty", c.has, got)
		}
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%v: %q says nothing of %s", c.has, got, want)
			}
		}
	}
	if needsDevices(&pb.Group{}) || !needsDevices(g) {
		t.Errorf("needsDevices = %v for a group without devices and %v for one with devices, want false and true",
			needsDevices(&pb.Group{}), needsDevices(g))
	}
}
