package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

// allOperations returns the operations on a VM.
func allOperations() (all []pb.Operation) {
	for number := range len(pb.Operation_name) - 1 {
		if op := pb.Operation(number + 1); !isAside(op) {
			all = append(all, op)
		}
	}
	return all
}

func TestTasksAsideNeitherWaitNorBlock(t *testing.T) {
	for _, aside := range []pb.Operation{opVerify, opUpload, opVolumeDrain} {
		for _, op := range allOperations() {
			d, _ := during(t, op, players[op].running)
			d.must(claimOf(aside, "sql"))
			task := d.taskOf(aside)
			if why := TaskWaits(d.s, task).String(); task.Waiting || why != "" {
				t.Errorf("%v waits during %v, because %q", aside, op, why)
			}
			d.must(cancelTask(task.Id, true))
			if task.Outcome != taskCancelled {
				t.Errorf("%v is %v after it was cancelled", aside, task)
			}
		}
		d := withTarget(t)
		d.must(claimOf(aside, "sql"))
		for _, op := range allOperations() {
			if why := WaitsFor(d.s, "sql", op, 0).String(); why != "" {
				t.Errorf("%v is held up, because %s", op, why)
			}
		}
	}
}

func TestEveryOperationHasItsRow(t *testing.T) {
	for _, op := range allOperations() {
		row := operations[op]
		if row.name == "" || row.noun.IsZero() || row.participle.IsZero() || OperationNamed(row.name) != op {
			t.Errorf("%v has the row %+v, want a name of its own, a noun and a participle", op, row)
		}
		if o := row.overlaps; o.beside&o.wait|o.beside&o.interrupt|o.wait&o.interrupt != 0 {
			t.Errorf("the row of %v has an operation in two of its sets", op)
		}
		if _, tested := players[op]; !tested {
			t.Errorf("%v is missing from the test of all pairs", op)
		}
	}
}

// Nodes of different versions apply the same log, so no released cell may change. The file has one letter for each cell, and its
// columns are in the order of its rows.
func TestOverlapsAreAsReleased(t *testing.T) {
	text, err := os.ReadFile("testdata/overlaps-format-16.txt")
	if err != nil {
		t.Fatal(err)
	}
	var released []pb.Operation
	var rows []string
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		released = append(released, OperationNamed(fields[0]))
		rows = append(rows, strings.Join(fields[1:], ""))
	}
	if cells := len(strings.Join(rows, "")); cells != 27*27 {
		t.Fatalf("the file has %d cells, want 729", cells)
	}
	for i, running := range released {
		for j, next := range released {
			if got, want := OverlapOf(running, next), Overlap(rows[i][j]); got != want {
				t.Errorf("%v during %v is %c, want %c", next, running, got, want)
			}
		}
	}
}

func TestPhasesAreAsReleased(t *testing.T) {
	passing := map[pb.Operation]Overlap{opBackup: Beside, opReplication: Beside, opSettingsChange: Beside, opDiskChange: Beside}
	for _, c := range []struct {
		phase   activity
		differs map[pb.Operation]Overlap
	}{
		{activity{op: opMigration, yields: true}, passing},
		{activity{op: opStorageMove, yields: true, unshared: true}, passing},
		{activity{op: opStorageMove, finishing: true}, map[pb.Operation]Overlap{opSettingsChange: Waits}},
		{activity{op: opStorageMove, unshared: true}, map[pb.Operation]Overlap{opBackup: Waits, opReplication: Waits}},
		{activity{op: opMerge, besideFill: true}, map[pb.Operation]Overlap{opDelete: Waits}},
	} {
		for _, next := range allOperations() {
			if got, want := c.phase.overlap(next), cmp.Or(c.differs[next], OverlapOf(c.phase.op, next)); got != want {
				t.Errorf("%v during %+v is %c, want %c", next, c.phase, got, want)
			}
		}
	}
}

func TestManualHasTheTableOfOperations(t *testing.T) {
	manual, err := os.ReadFile("../docs/reference/tasks.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, running := range allOperations() {
		by := map[Overlap][]string{}
		for _, next := range allOperations() {
			if next != opStorageCleanup && next != opFill { // these cannot be requested
				by[OverlapOf(running, next)] = append(by[OverlapOf(running, next)], OperationName(next))
			}
		}
		cell := func(o Overlap) string { return strings.Join(by[o], ", ") }
		row := fmt.Sprintf("| %s | %s | %s | %s |\n", OperationName(running), cell(Beside), cell(Waits), cell(Interrupts))
		if !strings.Contains(string(manual), row) {
			t.Errorf("docs/reference/tasks.md lacks the row\n%s", row)
		}
	}
}

// player requests one kind of operation on the VM sql, which has one checkpoint.
type player struct {
	// running and off are the VM states in which the operation can be requested.
	running, off bool
	ask          func(d *db) *pb.Command
	// begin commits the owner's first step, so that the operation is in progress.
	begin func(d *db)
	// begins reports whether an action of the owner carries the operation out.
	begins func(a Action) bool
}

func is[A Action](a Action) bool { _, is := a.(A); return is }

func claimOf(op pb.Operation, name string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_TaskBegin{TaskBegin: &pb.TaskBegin{Operation: op, Machine: name, Node: 1, NodeEpoch: 1, Token: 7}}}
}

func claimer(op pb.Operation, running, off bool) player {
	return player{running: running, off: off, ask: func(*db) *pb.Command { return claimOf(op, "sql") }, begin: func(*db) {}}
}

func beginAttempt(d *db) {
	g := d.s.Groups["sql"]
	d.must(beginBackup(RunBackup{Group: "sql", Job: g.Backups.Jobs[0].Id, Epoch: 1, Off: isStopped(g)}))
}

// leaveQueue returns the command that takes the migration or storage move of sql out of the queue.
func leaveQueue(d *db) *pb.Command {
	if m := d.s.Groups["sql"].Migration; m != nil {
		return &pb.Command{AtMs: 1, Kind: &pb.Command_MigrationBegin{MigrationBegin: &pb.MigrationBegin{Group: "sql", Id: m.Id}}}
	}
	return storageBegin(d.s.Groups["sql"].StorageMove.Id)
}

func asks(c *pb.Command) func(*db) *pb.Command {
	return func(*db) *pb.Command { return proto.CloneOf(c) }
}

var players = map[pb.Operation]player{
	opStart: {
		off: true, ask: asks(desire("sql", pb.Desire_DESIRE_STARTED)), begins: is[StartMachine],
		begin: func(d *db) { d.must(status(2, 1, pb.GroupState_GROUP_STATE_STARTING)) },
	},
	opStop: {running: true, ask: asks(desire("sql", pb.Desire_DESIRE_STOPPED)), begin: func(*db) {}, begins: is[StopMachine]},
	opSave: {running: true, ask: asks(saveOf(0)), begin: func(*db) {}, begins: is[SaveMachine]},
	opMigration: {
		running: true, begin: func(d *db) { d.must(leaveQueue(d)) },
		ask:    asks(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}}),
		begins: func(a Action) bool { r, _ := a.(Report); return r.Command.GetMigrationBegin() != nil },
	},
	opStorageMove: {
		running: true, off: true, ask: asks(storageStart("Volume2")), begins: is[MoveStorage],
		begin: func(d *db) {
			d.must(storageBegin(d.s.NextMigration))
			d.must(StorageShared("sql", d.s.NextMigration))
		},
	},
	opStorageCleanup: {running: true, off: true, ask: asks(storageStart("Volume2")), begin: func(d *db) {
		d.must(storageBegin(d.s.NextMigration))
		d.must(StorageFailed("sql", d.s.NextMigration, message.Plain("it failed")))
	}},
	opCheckpoint: {
		running: true, off: true, ask: asks(createCheckpoint("", false)), begin: func(d *db) { d.must(beginWork()) }, begins: is[TendCheckpoints],
	},
	opRevert: {running: true, off: true, ask: asks(revertTo(1)), begin: func(*db) {}},
	opMerge: {
		running: true, off: true, ask: asks(deleteCheckpoints(1)),
		begin: func(d *db) { d.must(beginWork()); d.endWork(""); d.must(beginWork()) },
	},
	opBackup: {running: true, off: true, ask: asks(askBackup("sql")), begin: beginAttempt, begins: is[RunBackup]},
	opReplication: {running: true, off: true, begin: beginAttempt, begins: is[RunBackup], ask: func(d *db) *pb.Command {
		d.s.Peers = map[string]*pb.Peer{"b": {Name: "b"}}
		d.s.Replicas = map[string]*pb.Replica{"sql": {Machine: "sql", Peer: "b", Role: primary}}
		d.s.Alive = &pb.Alive{Term: 7}
		return &pb.Command{Kind: &pb.Command_ReplicaDue{ReplicaDue: &pb.ReplicaDue{Machine: "sql"}}}
	}},
	opRestore:         claimer(opRestore, false, true),
	opClone:           claimer(opClone, false, true),
	opCheckpointClone: claimer(opCheckpointClone, true, true),
	opCreate:          claimer(opCreate, false, false),
	opImport:          claimer(opImport, false, false),
	opRename:          claimer(opRename, false, true),
	opTemplate:        claimer(opTemplate, false, true),
	opOfflineMove:     claimer(opOfflineMove, false, true),
	opDelete:          claimer(opDelete, false, true),
	opSettingsChange:  claimer(opSettingsChange, true, true),
	opDiskChange:      claimer(opDiskChange, true, true),
	opAttach:          claimer(opAttach, true, false),
	opRestart:         {running: true, ask: asks(control(opRestart)), begin: func(*db) {}, begins: is[StopMachine]},
	opReset:           {running: true, ask: asks(control(opReset)), begin: func(*db) {}, begins: is[ControlMachine]},
	opPause:           {running: true, ask: asks(control(opPause)), begin: func(*db) {}, begins: is[ControlMachine]},
	opResume:          {running: true, ask: asks(control(opResume)), begin: func(*db) {}, begins: is[ControlMachine]},
	opFill:            {running: true, off: true, ask: adoptFill, begin: func(d *db) { d.must(beginWork()); d.endWork("") }},
}

// during returns a database in which an operation is in progress, and the operation's task.
func during(t *testing.T, op pb.Operation, runs bool) (*db, *pb.Task) {
	d := withTarget(t)
	d.checkpoint("first")
	d.checkpoint("second")
	if !runs {
		d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
		d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	}
	if op == opCreate || op == opImport {
		d.must(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql"}}})
	}
	ask := players[op].ask(d)
	ask.AskedBy = "alice"
	d.must(ask)
	players[op].begin(d)
	return d, d.taskOf(op)
}

// taskOf returns the newest open task of an operation.
func (d *db) taskOf(op pb.Operation) *pb.Task {
	d.t.Helper()
	for _, t := range slices.Backward(OpenTasks(d.s)) {
		if t.Operation == op {
			return t
		}
	}
	d.t.Fatalf("found no task for %v among the open tasks %v", op, OpenTasks(d.s))
	return nil
}

// ownerActs returns the actions of the node that owns sql.
func (d *db) ownerActs(runs bool) []Action {
	l := Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, WallMS: 60_000, Machines: map[string]LocalMachine{},
		Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}, "Volume2": {State: "direct"}},
	}
	if runs {
		l.Machines["sql"] = *running
	}
	return Act(d.s, l)
}

// TestEveryPairOfOperationsGetsTheAnswerOfTheTable checks the database and the owner's decisions. test/pairs does the same with real
// daemons and checks the data.
func TestEveryPairOfOperationsGetsTheAnswerOfTheTable(t *testing.T) {
	for _, first := range allOperations() {
		for _, second := range allOperations() {
			for _, runs := range []bool{true, false} {
				p := players[first]
				if second == opStorageCleanup || second == opFill || runs && !p.running || !runs && !p.off && p.running {
					continue
				}
				t.Run(fmt.Sprintf("%s/%s/running=%v", OperationName(first), OperationName(second), runs), func(t *testing.T) {
					checkPair(t, first, second, runs)
				})
			}
		}
	}
}

func checkPair(t *testing.T, first, second pb.Operation, runs bool) {
	d, task := during(t, first, runs)
	next, answer := players[second], OverlapOf(first, second)
	ask := next.ask(d)
	if second == opMerge || second == opRevert {
		ask = map[pb.Operation]*pb.Command{opMerge: deleteCheckpoints(3), opRevert: revertTo(3)}[second]
	}
	before := proto.CloneOf(d.s)
	res := d.do(ask)
	if err := CheckTasks(d.s); err != nil {
		t.Fatal(err)
	}
	if res.Code != pb.Code_CODE_OK {
		before.Recent = d.s.Recent
		if !proto.Equal(before, d.s) {
			t.Errorf("the refusal %q has changed the database", res.Message)
		}
	}
	exists := d.s.Groups["sql"] != nil
	names := strings.Contains(res.Message, fmt.Sprintf("(task %d, begun by ", task.Id))
	// The request is refused because of the VM's state before the overlap table is consulted, or the VM is
	// already in the requested state.
	unfit := runs && !next.running || !runs && !next.off || !exists || first == opStart || first == opStop || first == opRevert
	switch {
	case answer == Refused && res.Code == pb.Code_CODE_OK:
		t.Fatalf("the second operation is accepted, want a refusal")
	case answer == Refused && !names && exists == (second != opCreate && second != opImport) &&
		(exists || next.begins == nil && second > opReplication):
		t.Fatalf("the refusal is %q, want it to name task %d", res.Message, task.Id)
	case answer != Refused && (names || res.Code != pb.Code_CODE_OK && !unfit):
		t.Fatalf("the second operation is refused with %q, want the answer %c", res.Message, answer)
	case res.Code != pb.Code_CODE_OK, runs && !next.running, !runs && !next.off, first == second && operations[first].kind == byOwner:
		return
	}
	checkOrder(t, d, first, second, runs)
}

// checkOrder checks that an operation that was accepted begins only if the table lets it run beside the first one.
func checkOrder(t *testing.T, d *db, first, second pb.Operation, runs bool) {
	takesTurn := (first == opBackup || first == opReplication) && (second == opMigration || second == opStorageMove)
	if takesTurn {
		d.must(leaveQueue(d))
	}
	answer := OverlapOf(first, second)
	g := d.s.Groups["sql"]
	acts := d.ownerActs(runs)
	begins := false
	switch next := players[second]; {
	case operations[second].kind != byOwner:
		begins = !d.taskOf(second).Waiting
	case next.begins == nil, second == opStart && first != opCheckpoint && operations[first].kind == byOwner, second == opStop:
		begins = answer == Beside // the operations share the VM's lane on its owner, or have no action of their own
	case second == opRestart && answer == Interrupts, first == opPause && second == opResume:
		// The operations share the VM's lane too, and a backup needs no running process to end.
	case takesTurn: // the agent's storage move waits for the end of the attempt, which the simulator checks
		begins = slices.ContainsFunc(acts, is[MoveMachine])
	case first == opMerge && (second == opCheckpoint || second == opMigration):
		// The checkpoint action belongs to the merge until the merge has yielded, and a migration may leave
		// its queue meanwhile.
	default:
		begins = slices.ContainsFunc(acts, next.begins)
	}
	if begins != (answer == Beside) {
		t.Errorf("the second operation begins: %v, but the table's answer is %c", begins, answer)
	}
	var interrupted bool
	switch first {
	case opBackup, opReplication:
		yields := func(a Action) bool { r, _ := a.(Report); return r.Command.GetReplicaYield() != nil }
		interrupted = g.Backups.Attempt.Interrupted != "" || slices.ContainsFunc(acts, yields)
	case opMerge:
		interrupted = MergeYields(d.s, g, runs)
	case opAttach:
		interrupted = InterruptsAttachment(d.s, "sql").String() != ""
	case opSave:
		interrupted = g.Saving == nil
	case opRestart, opReset, opPause, opResume:
		interrupted = ControlTask(d.s, "sql", first, 1).Outcome != pb.TaskOutcome_TASK_OUTCOME_NONE
	default:
		return
	}
	if interrupted != (answer == Interrupts) {
		t.Errorf("the first operation is interrupted: %v, but the table's answer is %c", interrupted, answer)
	}
}

func cancelTask(id uint64, force bool) *pb.Command {
	return &pb.Command{AtMs: 1000, AskedBy: "bob", Kind: &pb.Command_TaskCancel{TaskCancel: &pb.TaskCancel{Id: id, Force: force}}}
}

func TestEveryOperationCanBeCancelled(t *testing.T) {
	for _, op := range slices.Sorted(maps.Keys(players)) {
		t.Run(OperationName(op), func(t *testing.T) {
			d, task := during(t, op, players[op].running)
			if !Cancellable(op) {
				d.refused(cancelTask(task.Id, false), map[pb.Operation]string{opStorageCleanup: "ends by itself", opFill: "vm delete sql"}[op])
				return
			}
			if task.By != "alice" {
				t.Errorf("the task was begun by %q, want alice", task.By)
			}
			d.must(cancelTask(task.Id, true))
			g := d.s.Groups["sql"]
			switch op {
			case opMigration:
				d.must(&pb.Command{Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{Group: "sql", Id: task.Ref, Reason: "cancelled"}}})
			case opBackup, opReplication:
				d.endAttempt(&pb.BackupEnd{Reason: g.Backups.Attempt.Interrupted, CodedReason: g.Backups.Attempt.CodedInterrupted})
			case opMerge:
				if !MergeYields(d.s, g, true) {
					t.Error("the merge does not yield after it was cancelled")
				}
				d.endWork("")
				if slices.ContainsFunc(d.ownerActs(true), is[TendCheckpoints]) || !checkpointsDue(d.s, Local{WallMS: 2 * 3600_000}, g) {
					t.Error("the cancelled merge begins again at once or never, want it retried within two hours")
				}
				return
			}
			if task.Outcome != taskCancelled || task.CancelledBy != "bob" || !slices.Contains(d.s.EndedTasks, task) {
				t.Errorf("the task is %v, want it cancelled by bob", task)
			}
			d.refused(cancelTask(task.Id, false), "has already ended")
		})
	}
}
