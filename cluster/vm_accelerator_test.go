package cluster

import (
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// townWith returns a test cluster whose nodes have the given accelerators. The first node has the most
// memory.
func townWith(t *testing.T, accelerators ...string) *town {
	w := townOfFormat(t, Format)
	w.room(65536, 8192, 8192)
	for i, a := range accelerators {
		w.State().Nodes[uint64(i+1)].Facts.Accelerator = a
	}
	return w
}

func (w *town) loseNode2() {
	w.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 2, Epoch: 1, Fencer: 2, SaidStopped: true}}})
	w.step()
}

func TestFailoverPrefersNodesWithKVM(t *testing.T) {
	for want, accelerators := range map[uint64][]string{3: {"tcg", "kvm", "kvm"}, 1: {"tcg", "tcg", "tcg"}} {
		w := townWith(t, accelerators...)
		w.loseNode2()
		if w.State().Groups["sql"].Owner != want {
			t.Errorf("with the accelerators %v, placement after the failover = %s, want sql on node %d", accelerators, w.where(), want)
		}
	}
	w := townWith(t, "tcg", "kvm", "kvm")
	w.State().Nodes[3].Facts.MemoryMib = 512
	w.loseNode2()
	if w.State().Groups["sql"].Owner != 1 {
		t.Errorf("placement when no node with KVM has capacity = %s, want sql emulated on node 1", w.where())
	}
}

func TestDrainMigratesNoVMToANodeWithoutKVM(t *testing.T) {
	w := townWith(t, "tcg", "kvm", "kvm")
	w.State().Nodes[3].Facts.MemoryMib = 2048
	w.drain(0)
	w.until(30, "the drain waits", func() bool { return strings.Contains(w.State().Nodes[2].Drain.Waits, "not s1: it has no KVM") })
	for _, g := range w.State().Groups {
		if g.Type == TypeVM && g.Desire == pb.Desire_DESIRE_STARTED && (g.Owner == 1 || g.Migration.GetTo() == 1) {
			t.Errorf("%s moves to the node without KVM", g.Name)
		}
	}
}

func TestVMStartsOnANodeWithKVM(t *testing.T) {
	for name, c := range map[string]struct {
		accelerator, note, bootID string
		starts                    bool
		owner                     uint64
	}{
		"KVM does not work":        {"tcg", "no /dev/kvm", "", false, 1},
		"configured for TCG":       {"tcg", NoteConfiguredTCG, "", true, 2},
		"KVM works":                {"kvm", "", "", true, 2},
		"not reported since boot ": {"kvm", "", "new", false, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := townWith(t, "kvm", c.accelerator, "kvm")
			w.State().Nodes[2].Facts.AcceleratorNote = c.note
			w.must(desire("off", pb.Desire_DESIRE_STARTED))
			l := Local{Node: 2, BootID: c.bootID, Lease: true, Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}}}
			actions := actionsWhenOff(w.State(), l, w.State().Groups["off"])
			starts := slices.ContainsFunc(actions, func(a Action) bool { _, is := a.(StartMachine); return is })
			w.step()
			if starts != c.starts || w.State().Groups["off"].Owner != c.owner {
				t.Errorf("the owner starts the VM = %v, placement = %s; want %v and the VM on node %d", starts, w.where(), c.starts, c.owner)
			}
		})
	}
}

func TestNodeWithoutKVMDoesNotLowerTheCPUModel(t *testing.T) {
	w := townWith(t, "kvm", "kvm", "kvm")
	s := w.State()
	s.Cluster.CpuModel = "auto"
	for _, n := range s.Nodes {
		n.Facts.CpuVendor, n.Facts.CpuModels = "AuthenticAMD", []*pb.CpuModel{{Name: "EPYC"}}
	}
	want := CPUModelOf(s)
	s.Nodes[2].Facts.Accelerator = "tcg"
	if CPUModelOf(s) != want || want != "EPYC" {
		t.Errorf("the model is %s, and was %s", CPUModelOf(s), want)
	}
}

func TestGainingOrLosingKVMIsAnEvent(t *testing.T) {
	for _, c := range []struct{ was, now, note, want string }{
		{"kvm", "tcg", "no /dev/kvm", "warning node-kvm-lost"},
		{"kvm", "tcg", NoteConfiguredTCG, "info node-kvm-lost"},
		{"tcg", "kvm", "", "info node-kvm-restored"},
		{"", "tcg", "", " "},
		{"tcg", "none", "", " "},
		{"kvm", "kvm", "", " "},
	} {
		e := AcceleratorEvent(&pb.Node{Facts: &pb.NodeFacts{Accelerator: c.was}}, &pb.NodeFacts{Accelerator: c.now, AcceleratorNote: c.note})
		if got := e.GetNote().GetLevel() + " " + e.GetNote().GetKind(); got != c.want {
			t.Errorf("AcceleratorEvent for %+v = %q, want %q", c, got, c.want)
		}
	}
}
