package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/migration"
)

func saveOf(to uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupSave{GroupSave: &pb.GroupSave{Name: "sql", To: to}}}
}

func savedOf(id, epoch, nodeEpoch uint64) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_GroupSaved{GroupSaved: &pb.GroupSaved{Name: "sql", Id: id, Epoch: epoch, NodeEpoch: nodeEpoch, Size: 9, Crc32C: 7}},
	}
}

func resumeOf(id, epoch, nodeEpoch, attempt uint64) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_GroupResume{GroupResume: &pb.GroupResume{Name: "sql", Id: id, Epoch: epoch, NodeEpoch: nodeEpoch, Attempt: attempt}},
	}
}

func discard() *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupDiscard{GroupDiscard: &pb.GroupDiscard{Name: "sql"}}}
}

func moveOff(to uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupMove{GroupMove: &pb.GroupMove{Name: "sql", To: to}}}
}

// starting returns the report that a VM is starting from its saved state, or has failed to.
func starting(node, epoch, saved uint64, st pb.GroupState, why string) *pb.Command {
	c := status(node, epoch, st)
	c.GetGroupReport().Saved, c.GetGroupReport().Status.Detail = saved, why
	return c
}

func (d *db) events(kind string) (n int) {
	for _, e := range d.State().Events {
		if e.Kind == kind {
			n++
		}
	}
	return n
}

// savedDB returns a database in which node 2 has saved sql, and the VM is off.
func savedDB(t *testing.T, to uint64) (*db, *pb.Group) {
	d := newDB(t)
	id := d.must(saveOf(to)).Number
	d.must(savedOf(id, 1, 1))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	return d, d.State().Groups["sql"]
}

// TestSavedStateIsUsedOnce checks that a second use of a saved state is refused, as are proposals from an
// earlier attempt, owner or epoch.
func TestSavedStateIsUsedOnce(t *testing.T) {
	d, g := savedDB(t, 0)
	if g.Desire != pb.Desire_DESIRE_STOPPED || g.Saved.Size != 9 || g.Saved.Crc32C != 7 {
		t.Fatalf("group = %v, want stopped with the saved state", g)
	}
	id := g.Saved.Id
	d.refused(saveOf(0), "already saved")
	d.refused(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}}, "saved")
	d.refused(resumeOf(id, 1, 1, g.Saved.Attempt), "meant to stay off")
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	d.refused(starting(2, 1, 0, pb.GroupState_GROUP_STATE_STARTING, ""), "has the saved state")
	first := d.must(starting(2, 1, id, pb.GroupState_GROUP_STATE_STARTING, "")).Number
	second := d.must(starting(2, 1, id, pb.GroupState_GROUP_STATE_STARTING, "")).Number
	d.refused(resumeOf(id, 1, 1, first), "has ended")
	d.refused(resumeOf(id+1, 1, 1, second), "already used")
	d.refused(resumeOf(id, 2, 1, second), "epoch")
	d.refused(resumeOf(id, 1, 2, second), "epoch")
	d.must(resumeOf(id, 1, 1, second))
	d.refused(resumeOf(id, 1, 1, second), "already used")
	d.refused(discard(), "no saved state")
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_ONLINE))
	if d.events("group-state-lost") != 0 {
		t.Error("the saved state is reported as lost although the VM resumed from it")
	}
	// The saved state was used, but the VM was never reported as running.
	d, g = savedDB(t, 0)
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	d.must(resumeOf(g.Saved.Id, 1, 1, d.must(starting(2, 1, g.Saved.Id, pb.GroupState_GROUP_STATE_STARTING, "")).Number))
	if got := OwnerOfLeftover(g, 2, true); got != migration.OwnerSelf {
		t.Errorf("OwnerOfLeftover for the process that loaded the state = %v, want OwnerSelf", got)
	}
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_SAID_STOPPED, ""))
	d.must(assign(1, 1))
	d.must(status(1, 2, pb.GroupState_GROUP_STATE_STARTING))
	if d.events("group-state-lost") != 1 {
		t.Error("no event reports that the saved state is lost")
	}
}

// TestSaveIsCancelled checks that a start, a stop, a new owner or a crash cancels a save.
func TestSaveIsCancelled(t *testing.T) {
	for name, end := range map[string]func(*db){
		"start": func(d *db) { d.must(desire("sql", pb.Desire_DESIRE_STARTED)) },
		"stop":  func(d *db) { d.must(desire("sql", pb.Desire_DESIRE_STOPPED)) },
		"its process ended": func(d *db) {
			for _, a := range Act(d.State(), at(d, 2)) {
				if r, ok := a.(Report); ok {
					d.must(r.Command)
				}
			}
		},
		"failover": func(d *db) {
			d.must(down(2, 1))
			d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_SAID_STOPPED, ""))
			d.must(assign(1, 1))
		},
	} {
		d := newDB(t)
		id := d.must(saveOf(0)).Number
		d.refused(saveOf(0), "is in progress")
		if _, ok := find[SaveMachine](Act(d.State(), at(d, 2, "sql"))); !ok {
			t.Fatal("no action saves the VM")
		}
		end(d)
		g := d.State().Groups["sql"]
		if g.Saving != nil || g.NotSaved == "" {
			t.Errorf("%s: group = %v, want the save cancelled with a reason", name, g)
		}
		d.refused(savedOf(id, g.Epoch, 1), "has ended")
	}
}

// TestSavedMachineStaysSaved checks that a saved state survives failovers and moves, is discarded only
// explicitly, and is kept but not retried if unusable.
func TestSavedMachineStaysSaved(t *testing.T) {
	d, g := savedDB(t, 0)
	id := g.Saved.Id
	d.refused(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql"}}}, "--discard-state")
	d.refused(moveOff(2), "already on s2")
	d.must(moveOff(1))
	if g.Owner != 1 || g.Epoch != 2 || g.Saved.GetId() != id {
		t.Fatalf("group = %v, want owner 1 at epoch 2 with saved state %d", g, id)
	}
	d.must(moveOff(2))
	d.must(down(2, 1))
	d.refused(moveOff(1), "not yet fenced")
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_SAID_STOPPED, ""))
	d.must(assign(3, 1))
	if g.Owner != 1 || g.Saved.GetId() != id || g.Desire != pb.Desire_DESIRE_STOPPED {
		t.Fatalf("group = %v, want stopped on node 1 with saved state %d", g, id)
	}
	if _, ok := find[StartMachine](Act(d.State(), at(d, 1))); ok {
		t.Error("the VM is started without a request")
	}
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	s, ok := find[StartMachine](Act(d.State(), at(d, 1)))
	if !ok || s.Saved != id {
		t.Fatalf("start = %+v, want from saved state %d", s, id)
	}
	d.must(starting(1, 4, id, pb.GroupState_GROUP_STATE_STARTING, ""))
	d.must(starting(1, 4, id, pb.GroupState_GROUP_STATE_FAILED, "it is torn"))
	if g.Saved.GetFault() != "it is torn" || g.Desire != pb.Desire_DESIRE_STOPPED {
		t.Fatalf("group = %v, want stopped with the fault recorded", g)
	}
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	if g.Saved.Fault != "" {
		t.Errorf("fault of the saved state after a new start request = %q, want it cleared for a retry", g.Saved.Fault)
	}
	d.must(discard())
	if s, _ := find[StartMachine](Act(d.State(), at(d, 1))); s.Saved != 0 {
		t.Errorf("start = %+v, want from disk", s)
	}
	d, _ = savedDB(t, 0)
	d.must(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql", DiscardState: true}}})
}

// TestQuickMigration checks that ownership passes once the saved process has exited, and returns if the
// target cannot load the state.
func TestQuickMigration(t *testing.T) {
	d := newDB(t)
	d.refused(saveOf(2), "already")
	d.refused(saveOf(3), "no node")
	d, g := savedDB(t, 1)
	if g.Owner != 1 || g.Epoch != 2 || g.Desire != pb.Desire_DESIRE_STARTED || g.Saved.GetFrom() != 2 {
		t.Fatalf("group = %v, want starting on node 1 at epoch 2, saved by node 2", g)
	}
	s, ok := find[StartMachine](Act(d.State(), at(d, 1)))
	if !ok || s.Saved != g.Saved.Id {
		t.Fatalf("start = %+v, want from the saved state", s)
	}
	d.must(starting(1, 2, g.Saved.Id, pb.GroupState_GROUP_STATE_STARTING, ""))
	d.must(starting(1, 2, 0, pb.GroupState_GROUP_STATE_FAILED, "no room"))
	if g.Owner != 2 || g.Epoch != 3 || g.Saved.GetFrom() != 0 || g.Desire != pb.Desire_DESIRE_STARTED {
		t.Fatalf("group = %v, want back on node 2 at epoch 3", g)
	}
	// The target is lost before the process has exited.
	d = newDB(t)
	id := d.must(saveOf(1)).Number
	d.must(savedOf(id, 1, 1))
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 1, Fencer: 2}}})
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	if g := d.State().Groups["sql"]; g.Owner != 2 || g.Saved.GetTo() != 0 || g.Desire != pb.Desire_DESIRE_STARTED {
		t.Fatalf("group = %v, want resuming on node 2", g)
	}
}

// A node of an earlier version would not store the code, so the replicas would differ.
func TestLostTargetOfAQuickMigrationHasACodeOnlyFromItsFormat(t *testing.T) {
	for _, format := range []uint32{CodeFormat - 1, CodeFormat} {
		d := newDB(t)
		d.State().Cluster.Format = format
		d.must(savedOf(d.must(saveOf(1)).Number, 1, 1))
		d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 1, Fencer: 2}}})
		d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
		if g := d.State().Groups["sql"]; g.NotSaved == "" || (g.CodedNotSaved != nil) != (format == CodeFormat) {
			t.Errorf("format %d: reason = %q with the code %v, want a code only from format %d", format, g.NotSaved, g.CodedNotSaved, CodeFormat)
		}
	}
}

// TestQuickMoveIsCancelled checks that a quick migration can be cancelled only until the memory is saved.
func TestQuickMoveIsCancelled(t *testing.T) {
	cancel := func() *pb.Command {
		return &pb.Command{Kind: &pb.Command_MigrationCancel{MigrationCancel: &pb.MigrationCancel{Group: "sql", Reason: "x"}}}
	}
	d := newDB(t)
	d.refused(cancel(), "not being moved")
	d.must(saveOf(1))
	d.must(cancel())
	if g := d.State().Groups["sql"]; g.Saving != nil || !strings.Contains(g.NotSaved, "cancelled") {
		t.Fatalf("group = %v, want the save cancelled", g)
	}
	d, _ = savedDB(t, 1)
	d.refused(cancel(), "can no longer be cancelled")
}

// TestMaintenanceSavesMachinesFirst checks that the VMs on a volume are saved before it closes and resume
// after the maintenance, and that a VM that cannot be saved is reported.
func TestMaintenanceSavesMachinesFirst(t *testing.T) {
	save := func(stop bool) *pb.Command {
		return &pb.Command{
			Kind: &pb.Command_VolumeMaintenance{VolumeMaintenance: &pb.VolumeMaintenance{Name: "Volume1", On: true, Save: true, Stop: stop}},
		}
	}
	d := newDB(t)
	v, g := d.State().Volumes["Volume1"], d.State().Groups["sql"]
	d.must(save(false))
	if g.Saving == nil || !slices.Equal(v.Held, []string{"sql"}) {
		t.Fatalf("after maintenance began, group = %v and held VMs = %v; want sql being saved and held", g, v.Held)
	}
	if _, ok := find[CloseVolume](Act(d.State(), at(d, 1))); ok {
		t.Fatal("the volume is closed while its VM is being saved")
	}
	id := g.Saving.Id
	d.must(savedOf(id, 1, 1))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	if _, ok := find[CloseVolume](Act(d.State(), at(d, 1))); !ok {
		t.Fatal("the volume is not closed after its VM was saved")
	}
	d.must(maintenance(false, false))
	if s, ok := find[StartMachine](Act(d.State(), at(d, 2))); !ok || s.Saved != id {
		t.Fatalf("StartMachine after the maintenance = %+v, want a start from saved state %d", s, id)
	}
	d.refused(save(false), "the start of sql is in progress (task ")
	// The VM cannot be saved in its current state, or the save fails.
	d = newDB(t)
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_PAUSED))
	d.refused(save(false), "--stop")
	d.must(save(true))
	if g := d.State().Groups["sql"]; g.Desire != pb.Desire_DESIRE_STOPPED {
		t.Fatalf("group = %v, want stopped", g)
	}
	d = newDB(t)
	d.must(save(false))
	d.must(EndSave("sql", d.State().Groups["sql"].Saving.Id, message.Plain("no room")))
	if why := NotSavedFor(d.State(), d.State().Volumes["Volume1"]).String(); !strings.Contains(why, "no room") {
		t.Fatalf("NotSavedFor = %q, want the reason of the failed save", why)
	}
	d.must(maintenance(false, false))
	if g := d.State().Groups["sql"]; g.Desire != pb.Desire_DESIRE_STARTED || g.Saving != nil {
		t.Fatalf("group = %v, want started and not being saved", g)
	}
}

// plays runs a scenario once for each combination of choices. pick chooses among n, with at most faults
// non-default choices per run.
func plays(faults int, story func(pick func(n int) int)) (runs int) {
	var path, width []int
	for {
		at, left := 0, faults
		story(func(n int) int {
			if at == len(path) {
				path, width = append(path, 0), append(width, n)
				if left == 0 {
					width[at] = 1
				}
			}
			c := path[at]
			at++
			if c > 0 {
				left--
			}
			return c
		})
		runs++
		for len(path) > 0 && path[len(path)-1]+1 >= width[len(path)-1] {
			path, width = path[:len(path)-1], width[:len(width)-1]
		}
		if len(path) == 0 {
			return runs
		}
		path[len(path)-1]++
	}
}

// stage simulates two nodes that execute the actions of Act for one VM, as package node does.
type stage struct {
	*db
	pick   func(int) int
	procs  map[uint64]*proc // by node
	files  map[uint64]int   // by save ID: the age of the saved memory
	disk   int              // how often a process of the VM has begun to run
	flight []late           // proposed, and not yet committed
	down   map[uint64]bool
	lost   bool // a node was lost
	story  []string
	ended  int // processes that were killed although they ran or had used the saved state
}

// proc is a process of the VM.
type proc struct {
	incoming, running, used bool
	memory                  int
}

func (x *stage) tell(f string, a ...any) { x.story = append(x.story, fmt.Sprintf(f, a...)) }

func (x *stage) fail(f string, a ...any) {
	x.t.Fatalf("%s\n%s", fmt.Sprintf(f, a...), strings.Join(x.story, "\n"))
}

// run resumes the vCPUs of a process.
func (x *stage) run(node uint64) {
	p := x.procs[node]
	for other, o := range x.procs {
		if o.running {
			x.fail("it runs on node %d and on node %d", other, node)
		}
	}
	if p.memory != x.disk {
		x.fail("the VM resumes on node %d with stale memory", node)
	}
	x.disk++
	p.running, p.memory = true, x.disk
	x.tell("runs on %d", node)
}

// crash unwinds an action whose clusterd is gone.
type crash struct{}

// point is a moment at which a node or its clusterd may be killed.
func (x *stage) point(node uint64) {
	switch x.pick(3) {
	case 1:
		x.tell("clusterd of %d is killed", node)
		panic(crash{})
	case 2:
		x.tell("node %d is lost", node)
		delete(x.procs, node)
		x.down[node], x.lost = true, true
		x.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: node, Epoch: x.s.Nodes[node].Epoch, Fencer: 3 - node}}})
		x.must(proof(node, x.s.Nodes[node].Epoch, pb.ProofKind_PROOF_KIND_SAID_STOPPED, ""))
		panic(crash{})
	}
}

// late is a command that is committed after some more reconcile passes.
type late struct {
	*pb.Command
	looks int
}

// arrive commits the delayed commands that are due.
func (x *stage) arrive() {
	for i := range x.flight {
		if x.flight[i].looks--; x.flight[i].looks == 0 {
			res := x.do(x.flight[i].Command)
			x.tell("late: %T %s", x.flight[i].Kind, res.Message)
		}
	}
	x.flight = slices.DeleteFunc(x.flight, func(l late) bool { return l.looks == 0 })
}

// propose commits a command. known is false if the proposer does not learn the result; the command may then
// be committed now or later.
func (x *stage) propose(c *pb.Command) (res *pb.Result, known bool) {
	x.id++
	c.Id = x.id
	how := x.pick(4)
	if how >= 2 {
		x.tell("in flight: %T", c.Kind)
		x.flight = append(x.flight, late{c, 4*how - 7}) // 1, or 5
		return nil, false
	}
	res, err := x.Apply(c, 7)
	if err != nil {
		x.t.Fatal(err)
	}
	x.tell("%T %s (known: %v)", c.Kind, res.Message, how == 0)
	return res, how == 0
}

func (x *stage) local(node uint64) Local {
	l := at(x.db, node)
	l.WallMS = 1 << 50 // all delays have passed
	if p := x.procs[node]; p != nil {
		l.Machines["sql"] = LocalMachine{Running: p.running, Paused: "paused", Incoming: p.incoming}
	}
	return l
}

// look runs one reconcile pass on a node, and reports whether it had any actions.
func (x *stage) look(node uint64) (did bool) {
	defer func() {
		if r := recover(); r != nil {
			if _, ok := r.(crash); !ok {
				panic(r)
			}
			did = true
		}
	}()
	for _, a := range Act(x.State(), x.local(node)) {
		switch a := a.(type) {
		case Report:
			x.propose(a.Command)
		case StartMachine:
			x.start(node, a)
		case SaveMachine:
			x.save(node, a)
		case RecoverMachine:
			x.recover(node, a)
		case KillMachine, StopMachine:
			x.kill(node)
		default:
			continue
		}
		did = true
	}
	return did
}

func (x *stage) kill(node uint64) {
	if p := x.procs[node]; p != nil && (p.running || p.used) {
		x.ended++
	}
	delete(x.procs, node)
}

func (x *stage) clear() {
	g := x.s.Groups["sql"]
	maps.DeleteFunc(x.files, func(id uint64, _ int) bool {
		return id != g.Saved.GetId() && id != g.Saving.GetId() && id <= x.s.NextSave
	})
}

func (x *stage) save(node uint64, a SaveMachine) {
	p := x.procs[node]
	x.clear()
	p.running = false
	x.point(node)
	x.files[a.Save] = -1 // the file is only partly written
	x.point(node)
	failed := x.pick(2) == 1 // the volume is full
	if !failed {
		x.files[a.Save] = p.memory
		x.point(node)
		res, known := x.propose(savedOf(a.Save, a.Epoch, a.NodeEpoch))
		x.point(node)
		switch {
		case !known:
			return
		case res.Code == pb.Code_CODE_OK:
			x.kill(node)
			return
		}
	}
	delete(x.files, a.Save)
	x.point(node)
	if _, known := x.propose(EndSave("sql", a.Save, message.Plain("full"))); !known {
		return
	}
	x.point(node)
	if g := x.s.Groups["sql"]; g.Saved == nil && g.Owner == node && g.Epoch == a.Epoch {
		x.run(node)
	}
}

func (x *stage) start(node uint64, a StartMachine) {
	res, known := x.propose(starting(node, a.Epoch, a.Saved, pb.GroupState_GROUP_STATE_STARTING, ""))
	if !known || res.Code != pb.Code_CODE_OK {
		return
	}
	x.clear()
	x.point(node)
	if a.Saved == 0 && !x.lost {
		x.fail("it starts from its disk, and no node was lost")
	}
	if a.Saved == 0 {
		x.procs[node] = &proc{memory: x.disk}
		x.point(node)
		x.run(node)
	} else if !x.restore(node, a, res.Number) {
		return
	}
	x.point(node)
	x.propose(status(node, a.Epoch, pb.GroupState_GROUP_STATE_ONLINE))
}

func (x *stage) restore(node uint64, a StartMachine, attempt uint64) bool {
	memory, ok := x.files[a.Saved]
	if !ok || memory < 0 || x.pick(2) == 1 {
		x.tell("it cannot be loaded on %d", node)
		x.propose(starting(node, a.Epoch, 0, pb.GroupState_GROUP_STATE_FAILED, "no"))
		return false
	}
	x.procs[node] = &proc{incoming: true, memory: memory}
	x.point(node)
	cmd := resumeOf(a.Saved, a.Epoch, a.NodeEpoch, attempt)
	res, known := x.propose(cmd)
	for !known {
		x.point(node)
		x.flight = slices.DeleteFunc(x.flight, func(l late) bool { return l.Command == cmd })
		again := proto.Clone(cmd).(*pb.Command)
		res, _ = x.Apply(again, 7) // under the same id
		known = true
	}
	x.point(node)
	if res.Code != pb.Code_CODE_OK {
		x.kill(node)
		return false
	}
	x.procs[node].used = true
	delete(x.files, a.Saved)
	x.point(node)
	x.run(node)
	return true
}

func (x *stage) recover(node uint64, a RecoverMachine) {
	g := x.s.Groups["sql"]
	if cmd := Settle(g, node); cmd != nil {
		x.propose(cmd)
		return
	}
	p := x.procs[node]
	run, sent := migration.Paused, migration.TransferCompleted
	if !p.incoming || p.used {
		run = migration.Sent
	}
	switch migration.Recover(a.Incoming && !p.used, run, sent, OwnerOfLeftover(g, node, a.Incoming)) {
	case migration.ActResume:
		x.run(node)
		x.clear()
	case migration.ActKill, migration.ActRestart:
		x.kill(node)
	}
}

// settle runs the nodes until nothing more happens.
func (x *stage) settle() {
	for range 40 {
		did := len(x.flight) > 0
		for _, node := range []uint64{1, 2} {
			if x.down[node] {
				other := 3 - node
				if g := x.s.Groups["sql"]; g.Owner == node {
					x.do(assign(g.Epoch, other))
				}
				x.do(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: node, Epoch: x.s.Nodes[node].Epoch}}})
				x.do(&pb.Command{
					Kind: &pb.Command_VolumeReport{
						VolumeReport: &pb.VolumeReport{
							Name: "Volume1", Node: node, NodeEpoch: x.s.Nodes[node].Epoch, Status: &pb.VolumeStatus{State: "direct"},
						},
					},
				})
				x.down[node], did = false, true
				continue
			}
			did = x.look(node) || did
			x.arrive()
		}
		if !did {
			return
		}
	}
	x.fail("it does not come to rest")
}

func newStage(t *testing.T, pick func(int) int) *stage {
	x := &stage{db: newDB(t), pick: pick, procs: map[uint64]*proc{2: {}}, files: map[uint64]int{}, down: map[uint64]bool{}}
	x.run(2)
	return x
}

// TestSaveAndResumeSurviveCrashes saves and resumes a VM with up to three faults at any step: a killed
// clusterd, a lost node, a full volume, a lost response or a late commit. It checks that the VM never runs
// twice or with memory older than its disk, loses its memory only with a node, and finally runs with nothing
// left over.
func TestSaveAndResumeSurviveCrashes(t *testing.T) {
	for _, to := range []uint64{0, 1} {
		runs := plays(3, func(pick func(int) int) {
			x := newStage(t, pick)
			x.do(saveOf(to))
			x.settle()
			x.do(desire("sql", pb.Desire_DESIRE_STARTED))
			x.settle()
			for x.s.Groups["sql"].Saved.GetFault() != "" {
				x.do(desire("sql", pb.Desire_DESIRE_STARTED))
				x.settle()
			}
			n := 0
			for _, p := range x.procs {
				if p.running {
					n++
				}
			}
			g := x.s.Groups["sql"]
			if x.ended > 0 {
				x.fail("a process was ended that had the only memory")
			}
			if n != 1 || len(x.procs) != 1 || g.Saving != nil || g.Saved != nil || len(x.files) > 0 {
				x.fail("in the end %d of %d processes run, files %v, %v", n, len(x.procs), x.files, g)
			}
		})
		t.Logf("to %d: %d runs", to, runs)
		if runs < 5000 {
			t.Errorf("only %d scenarios were run, want at least 5000", runs)
		}
	}
}
