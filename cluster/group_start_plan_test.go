package cluster

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// crowdedTown has 5 GiB of VMs on the second node, which has 6 GiB, and the stopped VM "big" there.
func crowdedTown(t *testing.T, format uint32, bigMiB uint64) *town {
	w := newTown(t)
	w.State().Cluster.Format = format
	w.room(4096, 6144, 8192)
	w.add("big", 2, bigMiB)
	return w
}

func TestStartChoosesANodeWithCapacity(t *testing.T) {
	for name, c := range map[string]struct {
		memory              uint64
		wish                StartWish
		prepare             func(*town)
		node                uint64
		overcommit, refusal string
	}{
		"it fits on its owner":        {memory: 1024, node: 2},
		"its owner is full":           {memory: 2048, node: 3},
		"its settings have grown":     {memory: 1024, wish: StartWish{Size: &pb.MachineSize{MemoryMib: 2048}}, node: 3},
		"the best node":               {memory: 1024, wish: StartWish{Best: true}, node: 3},
		"a named node":                {memory: 1024, wish: StartWish{Node: 1}, node: 1},
		"a named node that is full":   {memory: 2048, wish: StartWish{Node: 2}, node: 2, overcommit: "7168 MiB of memory, and its limit is 6144"},
		"a node that is too small":    {memory: 5000, wish: StartWish{Node: 1}, refusal: "it has 4096 MiB of memory, 5000 are needed"},
		"larger than any node":        {memory: 65536, refusal: "65536 MiB of memory, and the largest node has 8192 MiB"},
		"the best cannot resume it":   {memory: 2048, wish: StartWish{Unfit: map[uint64]string{3: "another CPU"}}, node: 1},
		"it fits nowhere":             {memory: 5000, prepare: fillThird, node: 2, overcommit: "limit is 6144"},
		"nowhere, and the best":       {memory: 5000, wish: StartWish{Best: true}, prepare: fillThird, node: 3, overcommit: "limit is 8192"},
		"nowhere, larger than owner":  {memory: 7000, prepare: fillThird, node: 3, overcommit: "limit is 8192"},
		"the only large one is out":   {memory: 7000, wish: StartWish{Unfit: map[uint64]string{3: "another CPU"}}, refusal: "another CPU"},
		"the best is no possible one": {memory: 2048, prepare: onlyFirstTwo, node: 1},
		"a node that is not possible": {memory: 1024, wish: StartWish{Node: 3}, prepare: onlyFirstTwo, refusal: "not a possible owner"},
		"the start itself is refused": {
			memory: 2048, prepare: func(w *town) { w.State().Volumes["Volume1"].Maintenance = true }, refusal: "Volume1",
		},
	} {
		for _, format := range []uint32{PreviousFormat, Format} {
			w := crowdedTown(t, format, c.memory)
			if c.prepare != nil {
				c.prepare(w)
			}
			plan, err := PlanStart(w.State(), "big", c.wish, w.now)
			if g := w.State().Groups["big"]; g.Owner != 2 || g.Desire == pb.Desire_DESIRE_STARTED {
				t.Errorf("%s: the plan has changed the VM to %v", name, g)
			}
			if c.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("%s: PlanStart = %v, want an error with %q", name, err, c.refusal)
				}
				continue
			}
			if err != nil || plan.Node != c.node || !strings.Contains(plan.Overcommit, c.overcommit) || c.overcommit == "" && plan.Overcommit != "" {
				t.Errorf("%s: PlanStart = %+v, %v; want node %d and the overcommit %q", name, plan, err, c.node, c.overcommit)
				continue
			}
			for _, command := range plan.Commands {
				if err := Allowed(w.State(), command); err != nil {
					t.Errorf("%s: format %d does not allow %v: %v", name, format, command, err)
				}
				w.must(command)
			}
			if g := w.State().Groups["big"]; g.Owner != c.node || g.Desire != pb.Desire_DESIRE_STARTED {
				t.Errorf("%s: after the commands the VM is %v, want it started on node %d", name, g, c.node)
			}
		}
	}
}

func fillThird(w *town) {
	w.add("filler", 3, 4096)
	w.must(desire("filler", pb.Desire_DESIRE_STARTED))
}

func onlyFirstTwo(w *town) {
	w.State().Groups["big"].Policy = &pb.GroupPolicy{Possible: []uint64{1, 2}}
}

func TestStartIsStaleAfterAnotherHasTakenTheCapacity(t *testing.T) {
	w := crowdedTown(t, Format, 1024)
	plan, err := PlanStart(w.State(), "big", StartWish{}, w.now)
	if err != nil {
		t.Fatal(err)
	}
	w.must(desire("off", pb.Desire_DESIRE_STARTED))
	if res := w.do(plan.Commands[0]); res.Code != pb.Code_CODE_STALE {
		t.Errorf("the start on a node that has become full = %v, want it stale", res)
	}
	if plan, err = PlanStart(w.State(), "big", StartWish{}, w.now); err != nil || plan.Node != 3 {
		t.Errorf("the next plan = %+v, %v; want node 3", plan, err)
	}
}

func TestRunningVMIsNotPlacedAgain(t *testing.T) {
	w := crowdedTown(t, Format, 1024)
	if plan, err := PlanStart(w.State(), "web", StartWish{Best: true}, w.now); err != nil || plan.Node != 2 {
		t.Errorf("PlanStart on the best node = %+v, %v; want its owner", plan, err)
	}
	if _, err := PlanStart(w.State(), "web", StartWish{Node: 3}, w.now); err == nil || !strings.Contains(err.Error(), "live-migrate") {
		t.Errorf("PlanStart on another node = %v, want an error that names live-migrate", err)
	}
}

func TestChangedStopTimeoutDoesNotWaitForAStart(t *testing.T) {
	l := Local{
		Machines: map[string]LocalMachine{"web": {Size: &pb.MachineSize{MemoryMib: 64, Windows: true}}},
		Settings: map[string]*pb.MachineSize{"web": {MemoryMib: 64, Windows: true, StopTimeoutMs: 5000}},
	}
	if size, next := localSize(l, &pb.Group{Name: "web"}); size.GetStopTimeoutMs() != 5000 || next != nil {
		t.Errorf("localSize = %v, %v; want the new timeout now, and nothing for the next start", size, next)
	}
}
