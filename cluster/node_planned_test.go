package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/csv"
)

// alarms returns a function that lists the kinds of the warnings and errors since this call.
func (d *db) alarms() func() string {
	since := d.State().NextEvent
	return func() string {
		var kinds []string
		for _, e := range d.State().Events {
			if e.Id > since && e.Level != Info {
				kinds = append(kinds, e.Kind)
			}
		}
		return strings.Join(kinds, " ")
	}
}

// townOfFormat returns a test cluster whose database has the given format.
func townOfFormat(t *testing.T, format uint32) *town {
	w := newTown(t)
	w.State().Cluster.Format = format
	return w
}

func (w *town) drainForShutdown() {
	w.must(&pb.Command{AtMs: 5000, Kind: &pb.Command_NodeDrain{NodeDrain: &pb.NodeDrain{Node: 2, Shutdown: true}}})
	w.until(30, "drained", w.isDrained)
}

// stepWithoutNode2 applies the leader's decisions at some time after it last heard node 2.
func (w *town) stepWithoutNode2(silence time.Duration) {
	now := w.now.Add(silence)
	heard, last := Heard{Raft: now, Renewed: now, Granted: now}, Heard{Raft: w.now, Renewed: w.now, Granted: w.now}
	in := Input{Now: now, Self: 1, Leader: 1, State: w.State(), Term: 7, LeaderSince: t0, Changing: true}
	in.Survey = Survey{Began: now, Nodes: []SurveyedNode{{Node: 2, Epoch: w.State().Nodes[2].Epoch}}, Read: true}
	in.Heard = map[uint64]Heard{1: heard, 2: last, 3: heard}
	for _, cmd := range w.c.Step(in).Commands {
		w.do(cmd) // moves from the node are refused once it is down
	}
}

func TestDrainedNodeThatFallsSilentIsFencedWithoutAlarm(t *testing.T) {
	w := townOfFormat(t, Format)
	n := w.State().Nodes[2]
	n.Power = &pb.PowerSwitch{Agent: "fence_ipmilan", Always: true}
	w.State().Volumes["Volume1"].Formatted = true
	alarms := w.alarms()
	w.drainForShutdown()
	w.stepWithoutNode2(normal.Dead)
	if n.State != pb.NodeState_NODE_STATE_DOWN || n.Fence.CutMs != 0 {
		t.Fatalf("node that is silent during its reboot = %v, want it down and its power not cut", n)
	}
	up := &pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 2, Epoch: 1}}}
	w.refused(up, "not yet fenced")
	w.stepWithoutNode2(2 * normal.Lease)
	w.refused(up, "not yet fenced") // its key is still on the LUN
	w.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	w.must(up)
	if got := alarms(); got != "" || len(w.State().Failovers) > 0 || w.event("node-stopped") == "" {
		t.Errorf("alarms = %q, failovers = %v, node-stopped event = %q; want only the event", got, w.State().Failovers, w.event("node-stopped"))
	}
}

func TestUnplannedLossIsStillAnError(t *testing.T) {
	silent := func(w *town) { w.stepWithoutNode2(normal.Dead) }
	for name, c := range map[string]struct {
		format        uint32
		prepare, lose func(*town)
	}{
		"the drain has not finished": {Format, func(w *town) { w.drain(0) }, silent},
		"a drained node has a fault": {Format, (*town).drainForShutdown, func(w *town) { w.must(down(2, 1)) }},
	} {
		t.Run(name, func(t *testing.T) {
			w := townOfFormat(t, c.format)
			c.prepare(w)
			alarms := w.alarms()
			c.lose(w)
			if got := alarms(); !strings.HasPrefix(got, "node-down") || len(w.State().Failovers) != 1 {
				t.Errorf("alarms = %q, failovers = %v; want node-down first and one failover", got, w.State().Failovers)
			}
		})
	}
}

func TestEvictionRaisesNoAlarm(t *testing.T) {
	d := newDB(t)
	d.State().Groups["sql"].Owner = 1
	alarms := d.alarms()
	d.must(&pb.Command{Kind: &pb.Command_NodeLeave{NodeLeave: &pb.NodeLeave{Node: 2}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 2, Epoch: 1, Fencer: 2, SaidStopped: true}}})
	d.must(&pb.Command{Kind: &pb.Command_VolumeAssign{VolumeAssign: &pb.VolumeAssign{Name: "Volume1", Epoch: 1, To: 1}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}})
	if got := alarms(); got != "" {
		t.Errorf("alarms after an eviction = %q, want none", got)
	}
}

func TestWaitingForACoordinatorRaisesNoAlarm(t *testing.T) {
	d := newDB(t)
	alarms := d.alarms()
	pause := func(reason csv.Reason) {
		for _, st := range []*pb.VolumeStatus{
			{State: "direct"}, {State: "paused", Reason: string(csv.ReasonGrace)}, {State: "paused", Reason: string(reason)},
		} {
			report := &pb.VolumeReport{Name: "Volume1", Node: 1, NodeEpoch: 1, Status: st}
			d.must(&pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: report}})
		}
	}
	pause(csv.ReasonNoCoordinator)
	if alarms() != "" {
		t.Errorf("alarms while waiting for a coordinator = %q, want none", alarms())
	}
	pause(csv.ReasonWithdrawn)
	if alarms() != "volume-state" {
		t.Errorf("alarms for a pause after the loss of a path = %q, want volume-state", alarms())
	}
}

func TestNodeResumesAfterNodedWasRestarted(t *testing.T) {
	w := townOfFormat(t, 15) // this behaviour needs no database upgrade
	w.drainForShutdown()
	resumes := func(epoch uint64, startedMS int64) bool {
		l := Local{Node: 2, Keeper: true, KeeperState: "active", KeeperEpoch: epoch, Lease: true, KeeperStartedMS: startedMS}
		return slices.ContainsFunc(Act(w.State(), l), func(a Action) bool {
			r, is := a.(Report)
			return is && r.Command.GetNodeResume().GetFailback()
		})
	}
	if resumes(1, 6000) {
		t.Error("the node resumes after a reload of noded")
	}
	w.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 2, Epoch: 1, Fencer: 2, SaidStopped: true}}})
	w.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 2, Epoch: 1}}})
	if resumes(2, 4000) {
		t.Error("the node resumes after it lost its lease during the shutdown")
	}
	if !resumes(2, 6000) {
		t.Error("the node does not resume after a restart of noded")
	}
	w.drain(0)
	if resumes(2, 6000) {
		t.Error("the node ends an administrator's drain")
	}
}

func TestPowerCutIsNotReportedAsUnmonitored(t *testing.T) {
	d, cut := newDB(t), t0.Add(time.Minute)
	last := Heard{Raft: cut.Add(-normal.LeaseBeat), Renewed: cut, Granted: cut}
	if got := kinds(NewController(normal).Step(input(d, last.Raft.Add(normal.Dead), last))); got != "" {
		t.Errorf("decisions just before the node is declared dead = %q, want none", got)
	}
}
