package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

// inShutdown is the reason why something waits during a shutdown.
const inShutdown = "the cluster is shut down"

// outage plays a shutdown of the running VMs dc (high priority), sql (medium) and web (low), all on s2.
type outage struct {
	*db
	leader *Controller
	now    time.Time
}

func newOutage(t *testing.T) *outage {
	o := &outage{db: withTarget(t), leader: NewController(Profile{}), now: time.Unix(1000, 0)}
	for name, priority := range map[string]pb.Priority{"dc": pb.Priority_PRIORITY_HIGH, "web": pb.Priority_PRIORITY_LOW} {
		o.must(&pb.Command{Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{
			Name: name, Type: TypeVM, Volume: "Volume1", Owner: 2, MemoryMib: 1000,
		}}}})
		o.s.Groups[name].Policy = &pb.GroupPolicy{Priority: priority}
		o.must(desire(name, pb.Desire_DESIRE_STARTED))
		o.reports(name, pb.GroupState_GROUP_STATE_ONLINE)
	}
	return o
}

func (o *outage) begin() {
	o.must(&pb.Command{AtMs: o.now.UnixMilli(), Kind: &pb.Command_ShutdownBegin{ShutdownBegin: &pb.ShutdownBegin{}}})
}

func (o *outage) reports(name string, state pb.GroupState) {
	cmd := status(2, 1, state)
	cmd.GetGroupReport().Name = name
	o.must(cmd)
}

func (o *outage) saved(name string) {
	o.must(&pb.Command{Kind: &pb.Command_GroupSaved{GroupSaved: &pb.GroupSaved{
		Name: name, Id: o.s.Groups[name].Saving.GetId(), Epoch: 1, NodeEpoch: o.s.Nodes[2].Epoch,
	}}})
	o.reports(name, pb.GroupState_GROUP_STATE_OFFLINE)
}

// step lets time pass, applies the leader's commands, and checks them.
func (o *outage) step(after time.Duration, want string) {
	o.t.Helper()
	o.now = o.now.Add(after)
	var got []string
	for _, cmd := range o.leader.advanceShutdown(Input{Now: o.now, State: o.s}) {
		cmd.AtMs = o.now.UnixMilli()
		o.must(cmd)
		if hold := cmd.GetShutdownHold(); hold != nil {
			got = append(got, map[bool]string{true: "save ", false: "stop "}[hold.Save]+hold.Group)
		} else {
			got = append(got, strings.TrimPrefix(cmd.GetShutdownAdvance().Phase.String(), "SHUTDOWN_PHASE_"))
		}
	}
	if strings.Join(got, ", ") != want {
		o.t.Fatalf("the leader decides %q, want %q", got, want)
	}
}

func (o *outage) saveAll() {
	o.begin()
	for _, name := range []string{"web", "sql", "dc"} {
		o.step(time.Second, "save "+name)
		o.step(4*time.Second, "")
		o.saved(name)
	}
	o.step(time.Second, "DOWN")
}

func (o *outage) restarts(node uint64) {
	for _, act := range reportPowerOn(o.s, Local{Node: node, Lease: true, KeeperStartedMS: o.now.UnixMilli()}) {
		o.must(act.(Report).Command)
	}
}

func (o *outage) checkMayStart(want ...string) {
	o.t.Helper()
	may := (&Database{s: o.s}).groupsMatching(func(g *pb.Group) bool {
		return g.Type == TypeVM && g.Desire == pb.Desire_DESIRE_STARTED && StartHeld(o.s, g).String() == ""
	})
	if got := someNames(may).String(); got != strings.Join(want, ", ") {
		o.t.Fatalf("these may start: %q, want %q", got, want)
	}
}

func TestShutdownGoesDownAndReturnsByPriority(t *testing.T) {
	o := newOutage(t)
	o.saveAll()
	o.refused(desire("dc", pb.Desire_DESIRE_STARTED), "cluster shutdown --cancel")
	if acts := reportPowerOn(o.s, Local{Node: 1, Lease: true, KeeperStartedMS: 1}); len(acts) > 0 {
		t.Fatalf("a node that has not restarted reports %v", acts)
	}
	o.s.Nodes[1].Drain = &pb.Drain{Shutdown: true, DoneMs: 1}
	o.restarts(1)
	if draining(o.s.Nodes[1]) {
		t.Fatal("a node is still drained for its shutdown after its restart")
	}
	o.step(time.Hour, "") // s2 may still be on its battery
	for id := range o.s.Nodes {
		o.restarts(id)
	}
	o.step(time.Second, "STARTING_HIGH")
	o.step(time.Second, "")
	o.checkMayStart("dc")
	o.reports("dc", pb.GroupState_GROUP_STATE_ONLINE)
	o.step(time.Second, "STARTING_MEDIUM")
	o.step(time.Second, "")
	o.checkMayStart("dc", "sql")
	o.step(priorityPatience, "ENDED") // although sql does not start
	o.checkMayStart("dc", "sql", "web")
}

func TestShutdownEndsWithoutANodeThatStaysOff(t *testing.T) {
	o := newOutage(t)
	o.saveAll()
	for id, n := range o.s.Nodes {
		if id != 1 {
			n.State, n.Fence = pb.NodeState_NODE_STATE_DOWN, &pb.Fence{DoneMs: 1}
		}
	}
	if moves := o.leader.reassignGroups(Input{State: o.s, Holdings: HoldingsOf(o.s)}); len(moves) > 0 {
		t.Errorf("the leader moves VMs to the last node of a cluster that is shut down: %v", moves)
	}
	o.step(time.Hour, "")
	o.restarts(1)
	o.step(time.Second, "")
	o.step(powerOnPatience, "STARTING_HIGH")
}

func TestShutdownDoesNotDelayTheRemovalOfADeadNode(t *testing.T) {
	o := newOutage(t)
	o.saveAll()
	o.s.Nodes[2].State = pb.NodeState_NODE_STATE_DOWN
	o.s.Nodes[2].Fence = &pb.Fence{DoneMs: 1}
	o.s.Nodes[2].Leaving = true
	for _, cmd := range o.leader.reassignGroups(Input{State: o.s, Holdings: HoldingsOf(o.s)}) {
		o.must(cmd)
	}
	for name, g := range o.s.Groups {
		if g.Owner == 2 {
			t.Errorf("%s stays with the node that is being removed", name)
		}
	}
	o.checkMayStart()
}

func TestShutdownStopsWhatCannotBeSavedAndDoesNotWaitForever(t *testing.T) {
	o := newOutage(t)
	o.begin()
	o.step(time.Second, "save web")
	o.must(EndSave("web", o.s.Groups["web"].Saving.Id, message.Plain("the volume is full")))
	o.step(time.Second, "stop web")
	o.step(wavePatience, "save sql")
}

func TestNodeWithoutClusterdDoesNotDelayAShutdown(t *testing.T) {
	o := newOutage(t)
	o.s.Groups["web"].Owner, o.s.Nodes[1].Unmonitored = 1, true
	o.begin()
	o.step(time.Second, "save web, save sql")
}

func TestShutdownIsCalledOff(t *testing.T) {
	o := newOutage(t)
	o.begin()
	o.step(time.Second, "save web")
	o.saved("web")
	o.step(time.Second, "save sql")
	o.saved("sql")
	o.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	o.step(time.Second, "save dc")
	o.must(&pb.Command{Kind: &pb.Command_ShutdownCancel{ShutdownCancel: &pb.ShutdownCancel{}}})
	o.step(time.Second, "STARTING_MEDIUM")
	o.step(time.Second, "ENDED")
	o.checkMayStart("dc", "web") // sql was stopped by a user
	if dc := o.s.Groups["dc"]; dc.Saving != nil {
		t.Errorf("the save of dc continues: %v", dc.Saving)
	}
}

func TestShutdownCancelsMigrations(t *testing.T) {
	o := newOutage(t)
	move := &pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}}
	o.must(move)
	o.begin()
	if m := o.s.Groups["sql"].Migration; m != nil && !m.Cancel {
		t.Errorf("the migration continues: %v", m)
	}
	o.refused(&pb.Command{Kind: move.Kind}, inShutdown)
	o.refused(saveOf(1), inShutdown)
}

func TestVMGoesDownBeforeThoseThatItStartsAfter(t *testing.T) {
	o := newOutage(t)
	o.s.Groups["dc"].Policy.After = []string{"web"}
	var order []string
	for _, w := range PlanShutdown(o.s, false, func(string) time.Duration { return time.Minute }).Waves {
		order = append(order, w.Saved...)
	}
	if want := []string{"sql", "dc", "web"}; !slices.Equal(order, want) {
		t.Errorf("order = %v, want %v", order, want)
	}
}

func TestEstimateLearnsFromTheLastShutdown(t *testing.T) {
	o, next := newOutage(t), newOutage(t)
	o.saveAll()
	next.s.Cluster.SaveRate = o.s.Cluster.SaveRate
	took := time.Duration(o.s.Cluster.Shutdown.TookMs) * time.Millisecond
	p := PlanShutdown(next.s, false, func(string) time.Duration { return time.Minute })
	if !p.Measured || (p.Estimate-took).Abs() > took/20 || p.Longest < p.Estimate+3*time.Minute {
		t.Errorf("the plan after a shutdown of %v = %+v, want that estimate, and three timeouts more at worst", took, p)
	}
}

func TestUPSEndsOnlyItsOwnShutdown(t *testing.T) {
	o := newOutage(t)
	begin := &pb.Command{Kind: &pb.Command_ShutdownBegin{ShutdownBegin: &pb.ShutdownBegin{Ups: "ups@nas:3493", Stop: true}}}
	resume := func(id uint64) *pb.Command {
		return &pb.Command{Kind: &pb.Command_ShutdownCancel{ShutdownCancel: &pb.ShutdownCancel{ByUps: id}}}
	}
	wantStale := func(what string, c *pb.Command) {
		t.Helper()
		if res := o.applyShutdown(c); res.Code != pb.Code_CODE_STALE {
			t.Fatalf("%s = %v, want a stale command", what, res)
		}
	}
	wantStale("a shutdown by a UPS that is not watched", begin)
	o.must(&pb.Command{Kind: &pb.Command_UpsSet{UpsSet: &pb.Ups{Address: "ups@nas:3493"}}})
	o.must(begin)
	first := shutdownOf(o.s).Id
	o.must(resume(first))
	o.must(begin)
	wantStale("the end of the previous power failure", resume(first))
	o.begin()
	o.must(begin)
	wantStale("the end of a shutdown that a user has joined", resume(shutdownOf(o.s).Id))
	if shutdownOf(o.s).Stop {
		t.Error("the UPS has overruled the user, who wants the VMs saved")
	}
}
