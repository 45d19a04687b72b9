package pairs

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/test/chaos/rig"
)

const (
	opStart   = pb.Operation_OPERATION_START
	opStop    = pb.Operation_OPERATION_STOP
	opCleanup = pb.Operation_OPERATION_STORAGE_CLEANUP
	opRevert  = pb.Operation_OPERATION_REVERT
	opMerge   = pb.Operation_OPERATION_MERGE
	opPause   = pb.Operation_OPERATION_PAUSE
	opRestore = pb.Operation_OPERATION_RESTORE
)

// unpaired are the operations that the lab does not pair with others.
var unpaired = []pb.Operation{
	pb.Operation_OPERATION_UNSPECIFIED,
	// No command requests the first by itself, and the second never ends by itself. Their rows are tested in package cluster, and by
	// the scenarios restore-started and backup-attach.
	pb.Operation_OPERATION_DISK_COPY, pb.Operation_OPERATION_ATTACH,
	// These touch no VM of the cluster themselves.
	pb.Operation_OPERATION_VERIFY, pb.Operation_OPERATION_UPLOAD, pb.Operation_OPERATION_VOLUME_DRAIN,
	pb.Operation_OPERATION_DRILL, pb.Operation_OPERATION_CALL, pb.Operation_OPERATION_REHEARSAL, pb.Operation_OPERATION_ESTATE_IMPORT,
	// This is only for VMs that are not highly available.
	pb.Operation_OPERATION_OFFLINE_MOVE,
}

// TestEveryOperationIsKnown needs no lab, so that `make test` notices a new operation.
func TestEveryOperationIsKnown(t *testing.T) {
	for number, name := range pb.Operation_name {
		op := pb.Operation(number)
		if _, paired := operations[op]; paired == slices.Contains(unpaired, op) {
			t.Errorf("%s must be either in operations or in unpaired", name)
		}
	}
}

func allOperations() []pb.Operation { return slices.Sorted(maps.Keys(operations)) }

// fixtureFor prepares a VM for an operation, and for as many of the other given operations as are compatible.
func fixtureFor(first operation, others ...operation) fixture {
	f := first.needs
	f.absent, f.running = !first.running && !first.off, first.running
	for _, o := range others {
		f.checkpoints = f.checkpoints || o.needs.checkpoints && !first.plain
		f.replica = f.replica || o.needs.replica && !first.unreplicated && len(others) == 1
		f.point = f.point || o.needs.point
		f.running = f.running && (o.running || !o.off || !first.off)
	}
	if f.absent {
		return fixture{absent: true}
	}
	return f
}

// fits reports whether a VM meets an operation's prerequisites.
func (f fixture) fits(o operation) bool {
	if !o.running && !o.off || f.absent {
		return f.absent && !o.running && !o.off
	}
	excluded := o.plain && f.checkpoints || o.unreplicated && f.replica
	return (f.running && o.running || !f.running && o.off) && f.names(o) && !excluded
}

// names reports whether all that the command of an operation names exists.
func (f fixture) names(o operation) bool {
	return f.absent == (!o.running && !o.off) && (f.checkpoints || !o.needs.checkpoints) && (f.replica || !o.needs.replica)
}

// held is an operation that is paused midway.
type held struct {
	*command
	op   pb.Operation
	task uint64
	path string
}

func hold(t *testing.T, v *vm, op pb.Operation) *held {
	t.Helper()
	name := cluster.OperationName(op)
	h := &held{op: op, path: filepath.Join(holds, name+"."+v.name)}
	if at := operations[op].hold; at != "" {
		h.path = filepath.Join(holds, at+"."+v.name)
	}
	if err := os.WriteFile(h.path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.release)
	h.command = begin(t, "s2", operations[op].command(v, "a"))
	await(t, "the "+name+" is in its middle", func() bool {
		if h.ended() {
			t.Fatalf("the %s ended before its hold point: %+v", name, h.result)
		}
		_, err := os.Stat(h.path + ".held")
		return err == nil
	})
	tasks := openTasks(t, v.name)
	i := slices.IndexFunc(tasks, func(k task) bool { return k.Operation == name })
	if i < 0 {
		t.Fatalf("open tasks = %+v, want one for the held %s", tasks, name)
	}
	h.task = tasks[i].ID
	return h
}

func (h *held) release() { _ = os.Remove(h.path + ".held") } // release may be called twice

func (h *held) isOpen(t *testing.T, v *vm) bool {
	return slices.ContainsFunc(openTasks(t, v.name), func(k task) bool { return k.ID == h.task })
}

func (h *held) isNamedIn(text string) bool {
	return strings.Contains(text, fmt.Sprintf("(task %d, begun by root@s2, ", h.task))
}

// outcome is the result of an operation's command.
type outcome struct {
	op  pb.Operation
	tag string
	rig.Result
}

func TestEveryPair(t *testing.T) {
	requireLab(t)
	for _, first := range allOperations() {
		t.Run(cluster.OperationName(first), func(t *testing.T) {
			var refused []pb.Operation
			for _, second := range allOperations() {
				switch {
				case second == opCleanup: // no command requests a cleanup
				case cluster.OverlapOf(first, second) == cluster.Refused:
					refused = append(refused, second)
				default:
					t.Run(cluster.OperationName(second), func(t *testing.T) { t.Parallel(); testPair(t, first, second) })
				}
			}
			t.Run("refused", func(t *testing.T) { t.Parallel(); testRefusals(t, first, refused) })
		})
	}
}

// testRefusals requests all operations that the table refuses during one operation. They can share a VM,
// since none may change anything.
func testRefusals(t *testing.T, first pb.Operation, seconds []pb.Operation) {
	var others []operation
	for _, second := range seconds {
		others = append(others, operations[second])
	}
	v := newVM(t, fixtureFor(operations[first], others...))
	h := hold(t, v, first)
	var outcomes []outcome
	for _, second := range seconds {
		res := ctl(t, operations[second].command(v, "b")...)
		if res.Status == 0 || v.names(operations[second]) && !h.isNamedIn(res.Stderr) {
			t.Errorf("`%s` has the status %d and says %q, want a refusal that names task %d", res.Command, res.Status, res.Stderr, h.task)
		}
		if second != first && (first != opCleanup || second != pb.Operation_OPERATION_STORAGE_MOVE) { // those have the same effect
			outcomes = append(outcomes, outcome{second, "b", res})
		}
	}
	h.release()
	if err := h.wait().Err(); err != nil {
		t.Errorf("the first operation has failed: %v", err)
	}
	checkOutcomes(t, v, append(outcomes, outcome{first, "a", h.result}))
}

func testPair(t *testing.T, first, second pb.Operation) {
	v := newVM(t, fixtureFor(operations[first], operations[second]))
	h := hold(t, v, first)
	c := begin(t, "s1", operations[second].command(v, "b"))
	name := cluster.OperationName(second)
	answer, fits := cluster.OverlapOf(first, second), v.fits(operations[second])
	if first == opStart || first == opStop { // the VM is between the two states
		fits = v.names(operations[second]) && first != second
	}
	switch {
	case !fits, first == opMerge && second == opMerge:
		await(t, "the "+name+" has ended, or has joined the tasks", func() bool {
			return c.ended() || first == second || len(openTasks(t, v.name)) > 1
		})
	case answer == cluster.Beside:
		await(t, "the "+name+" has ended beside the first operation", c.ended)
		// The new owner of a VM does its cleanup, and is not held.
		if err := c.result.Err(); err != nil || !h.isOpen(t, v) && (first != opCleanup || second != pb.Operation_OPERATION_MIGRATION) {
			t.Errorf("the %s has ended with %v, want it to succeed while task %d is still open", name, err, h.task)
		}
	case answer == cluster.Waits:
		await(t, "the "+name+" waits for the first operation", func() bool {
			if c.ended() {
				t.Fatalf("the operation did not wait: %+v", c.result)
			}
			return slices.ContainsFunc(openTasks(t, v.name), func(k task) bool {
				return k.Operation == name && k.State == "waiting" && h.isNamedIn(k.Reason)
			})
		})
	default:
		await(t, "the first operation is interrupted", func() bool { return c.ended() || !h.isOpen(t, v) })
	}
	h.release()
	// Backups and merges wait for as long as the VM stays paused.
	if first == opPause && answer == cluster.Waits && h.wait().Status == 0 || second == opPause && c.wait().Status == 0 {
		must(t, "vm", "resume", v.name)
	}
	outcomes := []outcome{{first, "a", h.wait()}, {second, "b", c.wait()}}
	if err := h.result.Err(); err != nil && answer != cluster.Interrupts && (first != opRevert || second != opStop) {
		t.Errorf("the first operation has failed: %v", err)
	}
	if err := c.result.Err(); err != nil && fits && answer == cluster.Interrupts {
		t.Errorf("the second operation has failed: %v", err)
	}
	if c.result.Status == 0 && (second == opRestore || second == pb.Operation_OPERATION_DELETE) {
		outcomes = outcomes[1:] // the second operation has undone the first
	}
	if c.result.Status == 0 && first == pb.Operation_OPERATION_SETTINGS_CHANGE && second == opRevert {
		if operations[first].done(v, "a") {
			t.Error("the VM has kept the added NIC, want the settings of the checkpoint")
		}
		outcomes = outcomes[1:]
	}
	checkOutcomes(t, v, outcomes)
}

// checkOutcomes checks that exactly the commands that have succeeded had their effect, and then the data.
func checkOutcomes(t *testing.T, v *vm, outcomes []outcome) {
	t.Helper()
	await(t, "all tasks have ended", func() bool { return len(openTasks(t, v.name))+len(openTasks(t, v.name+"-b")) == 0 })
	returns := 0
	for _, o := range outcomes {
		succeeded := o.Status == 0
		if succeeded && (o.op == opRevert || o.op == opRestore) {
			returns++
		}
		if done := operations[o.op].done; done != nil && done(v, o.tag) != succeeded && (!succeeded || v.now() != "") &&
			!sharesEffect(o, outcomes) {
			t.Errorf("`%s` exited with %d (%s), but effect present = %v, want %v", o.Command, o.Status, o.Stderr, !succeeded, succeeded)
		}
		if succeeded && o.op == pb.Operation_OPERATION_BACKUP && v.now() != "" {
			must(t, "backup", "verify", v.now())
		}
		if succeeded && (o.op == pb.Operation_OPERATION_CLONE || o.op == pb.Operation_OPERATION_CHECKPOINT_CLONE) {
			v.checkCopy(v.name + "x" + o.tag)
		}
	}
	v.checkData(returns)
}

// sharesEffect reports whether an operation's effect is indistinguishable from that of another, successful
// operation.
func sharesEffect(o outcome, all []outcome) bool {
	return slices.ContainsFunc(all, func(other outcome) bool {
		leaves := other.op == pb.Operation_OPERATION_DELETE || other.op == pb.Operation_OPERATION_TEMPLATE
		return other.op != o.op && other.Status == 0 && leaves && (o.op == opMerge || o.op == pb.Operation_OPERATION_CHECKPOINT)
	})
}

// TestCancel cancels each operation midway.
func TestCancel(t *testing.T) {
	requireLab(t)
	for _, op := range allOperations() {
		if op == opCleanup {
			continue
		}
		t.Run(cluster.OperationName(op), func(t *testing.T) {
			t.Parallel()
			v := newVM(t, fixtureFor(operations[op]))
			h := hold(t, v, op)
			began := time.Now()
			must(t, "task", "cancel", fmt.Sprint(h.task))
			t.Logf("task cancel took %v", time.Since(began).Round(time.Millisecond))
			if op == opMerge { // the merge is postponed
				v.checkData(0)
				return
			}
			h.release()
			if res := h.wait(); res.Status == 0 || !strings.Contains(res.Stderr+res.Stdout, "cancel") && op != opStart {
				t.Errorf("`%s` has the status %d and says %q, want it to say that it was cancelled", res.Command, res.Status, res.Stderr)
			}
			checkOutcomes(t, v, []outcome{{op, "a", h.result}})
		})
	}
}
