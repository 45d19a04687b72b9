package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// TaskFormat is the format from which the database has tasks and claims.
const TaskFormat = 16

// maxEndedTasks is the number of tasks that are kept after their end.
const maxEndedTasks = 500

const (
	taskDone      = pb.TaskOutcome_TASK_OUTCOME_DONE
	taskFailed    = pb.TaskOutcome_TASK_OUTCOME_FAILED
	taskCancelled = pb.TaskOutcome_TASK_OUTCOME_CANCELLED
)

// followTasks is called after each command with the groups that it may have changed. It creates a task for
// each new operation in their fields, and ends the tasks of operations that have finished.
func (d *Database) followTasks(c *pb.Command, changed []string, all bool) {
	if FormatOf(d.s) < TaskFormat {
		return
	}
	switch k := c.Kind.(type) {
	case *pb.Command_CheckpointsBegin:
		changed = []string{k.CheckpointsBegin.Group}
	case *pb.Command_CheckpointsEnd:
		changed = []string{k.CheckpointsEnd.Group}
	case *pb.Command_BackupBegin:
		changed = []string{k.BackupBegin.Machine}
	case *pb.Command_BackupEnd:
		changed = []string{k.BackupEnd.Machine}
	case *pb.Command_ReplicaDue:
		changed = []string{k.ReplicaDue.Machine}
	case *pb.Command_BackupRun, *pb.Command_BackupSlot:
		all = true
	}
	if all {
		changed = namesWithTasks(d.s)
	}
	for _, name := range changed {
		d.followTasksOf(c, name)
	}
}

// namesWithTasks returns the names that have or need tasks, sorted.
func namesWithTasks(s *pb.State) []string {
	names := slices.Collect(maps.Keys(s.Tasks))
	for name, g := range s.Groups {
		if s.Tasks[name] == nil && len(activitiesOf(s, g)) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (d *Database) followTasksOf(c *pb.Command, name string) {
	g := d.s.Groups[name]
	var open []*pb.Task
	for _, a := range activitiesOf(d.s, g) {
		if a.silent {
			continue
		}
		if a.task == nil {
			d.s.NextTask++
			a.task = &pb.Task{
				Id: d.s.NextTask, Operation: a.op, Machine: name, Detail: a.detail.String(), CodedDetail: d.coded(a.detail),
				Ref: a.ref, BegunMs: c.AtMs,
			}
			if c.GetClusterUpgrade() == nil { // an upgrade only finds operations that other users began
				a.task.By = c.AskedBy
			}
			for _, t := range d.s.Tasks[name].GetList() {
				if t.Operation == operations[a.op].continues {
					a.task.By = t.By
				}
			}
		}
		a.task.Node = g.Owner
		if a.idle || a.yields {
			a.task.Done, a.task.Total = 0, 0
		}
		open = append(open, a.task)
	}
	for _, t := range d.s.Tasks[name].GetList() {
		if !slices.Contains(open, t) {
			d.recordEnd(c, t, d.outcomeOf(c, g, t))
		}
	}
	if len(open) == 0 {
		delete(d.s.Tasks, name)
		return
	}
	if d.s.Tasks == nil {
		d.s.Tasks = map[string]*pb.Tasks{}
	}
	d.s.Tasks[name] = &pb.Tasks{List: open}
}

// failTask records why an operation of a group is about to end without its effect.
func (d *Database) failTask(g *pb.Group, op pb.Operation, reason message.Text) {
	for _, t := range d.s.Tasks[g.Name].GetList() {
		if t.Operation == op {
			t.Reason, t.CodedReason = d.split(cmp.Or(reason, catalog.WasInterrupted.With()))
		}
	}
}

// markCancelled records the user who cancelled an operation of a group.
func (d *Database) markCancelled(c *pb.Command, g *pb.Group, op pb.Operation) {
	for _, t := range d.s.Tasks[g.Name].GetList() {
		if t.Operation == op {
			t.CancelledBy = canceller(c).String()
		}
	}
}

func canceller(c *pb.Command) message.Text {
	return cmp.Or(catalog.UserName.With(c.AskedBy), catalog.TheCluster.With())
}

// outcomeOf returns how a task has ended whose operation is no longer in the fields of its group, and completes its reason.
func (d *Database) outcomeOf(c *pb.Command, g *pb.Group, t *pb.Task) pb.TaskOutcome {
	started := g.GetDesire() == pb.Desire_DESIRE_STARTED
	switch {
	case t.Operation == opBackup:
		return d.backupOutcome(t)
	case t.Operation == opReplication:
		return d.replicationOutcome(t)
	case g == nil:
		t.Reason, t.CodedReason = d.split(catalog.RemovedOrRenamed.With())
		return taskCancelled
	case t.Operation == opStart && !started && g.Saved.GetFault() != "":
		t.Reason, t.CodedReason = g.Saved.Fault, g.Saved.CodedFault
	case t.Operation == opStart && !started, t.Operation == opStop && started:
		t.CancelledBy = cmp.Or(t.CancelledBy, canceller(c).String())
		return taskCancelled
	}
	switch {
	case t.Reason == "":
		return taskDone
	case t.CancelledBy != "":
		return taskCancelled
	}
	return taskFailed
}

func (d *Database) backupOutcome(t *pb.Task) pb.TaskOutcome {
	for _, j := range slices.Backward(d.s.EndedBackups) {
		if j.Id != t.Ref {
			continue
		}
		t.Reason, t.CodedReason = j.Reason, j.CodedReason
		if j.Outcome == pb.BackupOutcome_BACKUP_OUTCOME_DONE {
			return taskDone
		} else if j.Outcome != pb.BackupOutcome_BACKUP_OUTCOME_CANCELLED {
			return taskFailed
		}
	}
	return taskCancelled
}

func (d *Database) replicationOutcome(t *pb.Task) pb.TaskOutcome {
	switch r := d.s.Replicas[t.Machine]; {
	case t.CancelledBy != "":
		return taskCancelled
	case r.GetJob() != t.Ref:
		t.Reason, t.CodedReason = d.split(catalog.WasInterrupted.With())
		return taskCancelled
	case r.Fault != "":
		t.Reason, t.CodedReason = r.Fault, r.CodedFault
		return taskFailed
	}
	return taskDone
}

// recordEnd adds a task to those that have ended.
func (d *Database) recordEnd(c *pb.Command, t *pb.Task, outcome pb.TaskOutcome) {
	t.Outcome = outcome
	t.EndedMs = c.AtMs
	t.Waiting = false
	if outcome == taskDone {
		t.Done, t.CancelledBy = t.Total, ""
	}
	ended := d.s.EndedTasks
	if operations[t.Operation].frequent {
		ended = slices.DeleteFunc(ended, func(old *pb.Task) bool { return old.Operation == t.Operation && old.Machine == t.Machine })
	}
	ended = append(ended, t)
	d.s.EndedTasks = ended[max(len(ended)-maxEndedTasks, 0):]
}

// OpenTasks returns the tasks that have not ended, by their IDs. Callers must not change them.
func OpenTasks(s *pb.State) []*pb.Task {
	all := slices.Clone(s.Claims)
	for _, tasks := range s.Tasks {
		all = append(all, tasks.List...)
	}
	slices.SortFunc(all, func(a, b *pb.Task) int { return cmp.Compare(a.Id, b.Id) })
	return all
}

// TaskByID returns a task that is in progress or has recently ended, or nil.
func TaskByID(s *pb.State, id uint64) *pb.Task {
	all := append(OpenTasks(s), s.EndedTasks...)
	if i := slices.IndexFunc(all, func(t *pb.Task) bool { return t.Id == id }); i >= 0 {
		return all[i]
	}
	return nil
}

// TaskTitle names a task, as in "the migration of web to s2".
func TaskTitle(t *pb.Task) message.Text {
	return activity{machine: t.Machine, detail: t.CodedDetail.Text(t.Detail), task: t}.title()
}

// TaskWaits returns why no node works on an open task yet, or an empty text if one does.
func TaskWaits(s *pb.State, t *pb.Task) message.Text {
	if claim, held := blockingClaim(s, t.Machine, t.Operation); held && operations[t.Operation].waitsForClaims && !claim.queued {
		return claim.describe()
	}
	if t.Operation == opFill {
		progress := s.Groups[t.Machine].GetCheckpoints().GetFillProgress()
		return progress.GetCodedFault().Text(progress.GetFault())
	}
	all := activities(s, t.Machine)
	i := slices.IndexFunc(all, func(a activity) bool { return a.task.GetId() == t.Id })
	if i < 0 || !all[i].idle && !all[i].queued {
		return message.Text{}
	}
	why := WaitsFor(s, t.Machine, t.Operation, t.Id)
	switch g := s.Groups[t.Machine]; {
	case all[i].yields:
		why = cmp.Or(queuedBehind(s, g, t.Operation), why)
	case !why.IsZero():
	case t.Operation == opStart && g.Status.GetState() == pb.GroupState_GROUP_STATE_FAILED:
		why = catalog.RetriedAfterFailure.With(withReason(g.Status.CodedDetail.Text(g.Status.Detail)))
	case t.Operation == opStart:
		why = StartHeld(s, g)
	case t.Operation == opBackup, t.Operation == opReplication:
		why = cmp.Or(BackupWaits(s, g), BackupWaitsForPeer(s, g, BackupJobOf(g, t.Ref)),
			BackupJobOf(g, t.Ref).GetCodedReason().Text(BackupJobOf(g, t.Ref).GetReason()))
	case t.Operation == opMerge && g.Checkpoints.PostponedMs != 0:
		why = catalog.MergePostponed.With(mergePostponed)
	case t.Operation == opMerge && g.Status.GetState() == pb.GroupState_GROUP_STATE_PAUSED:
		why = catalog.IsPaused.With()
	case t.Operation == opMerge:
		why = g.Checkpoints.CodedFault.Text(g.Checkpoints.Fault)
	}
	return cmp.Or(why, catalog.IsQueued.With())
}

// CheckTasks returns an error if the tasks of a database differ from the operations in the fields of its groups.
func CheckTasks(s *pb.State) error {
	for _, name := range namesWithTasks(s) {
		all := slices.DeleteFunc(activitiesOf(s, s.Groups[name]), func(a activity) bool { return a.silent })
		if i := slices.IndexFunc(all, func(a activity) bool { return a.task == nil }); i >= 0 {
			return fmt.Errorf("%s has no task", all[i].title())
		}
		if tasks := s.Tasks[name].GetList(); len(tasks) != len(all) {
			return fmt.Errorf("%s has %d operations, but the tasks %v", name, len(all), tasks)
		}
	}
	return nil
}
