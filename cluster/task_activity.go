package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
	"quorate/internal/shell"
	"quorate/resources"
)

// activity is an operation on a VM that was requested and has not ended.
type activity struct {
	op      pb.Operation
	machine string
	// ref is the operation's ID in the group's fields. detail is the text that follows "the migration of
	// web".
	ref    uint64
	detail message.Text
	// idle is true if the operation blocks no other. queued is true if it reserves the VM, but no node has
	// started work.
	idle, queued bool
	// silent is true for a short follow-up step, which gets no task.
	silent bool
	// finishing is true for a storage move in its last step, which copies the settings. unshared is true
	// while the move does not allow a concurrent backup.
	finishing, unshared bool
	// yields is true for a queued migration or storage move that lets backups and changes go first.
	yields bool
	// besideFill is true for the short checkpoint work of a VM whose disks are being copied. It merges nothing.
	besideFill bool
	// node is the name of the node that holds the claim, if the activity is a claim.
	node string
	// task is the operation's task record; nil if the operation is silent or the database format has no
	// tasks.
	task *pb.Task
}

// overlap returns how the activity affects a newly requested operation.
func (a activity) overlap(next pb.Operation) Overlap {
	for _, p := range operations[a.op].phases {
		if answer := p.overlaps.of(next); answer != Refused && p.includes(a) {
			return answer
		}
	}
	return OverlapOf(a.op, next)
}

// activitiesOf returns the operations that are recorded in a group's own fields.
func activitiesOf(s *pb.State, g *pb.Group) (out []activity) {
	if g == nil || g.Type == TypeCluster {
		return nil
	}
	add := func(a activity) {
		a.machine = g.Name
		for _, t := range s.Tasks[g.Name].GetList() {
			if t.Operation == a.op && t.Ref == a.ref {
				a.task = t
			}
		}
		out = append(out, a)
	}
	addMoves(s, g, add)
	addCheckpointWork(g, add)
	addBackups(s, g, add)
	if ctl := g.Control; ctl != nil && !ctl.Paused {
		add(activity{op: ctl.Operation, ref: ctl.Id, silent: ctl.Silent, idle: ctl.Silent})
	}
	state, current := g.Status.GetState(), g.Status.GetEpoch() == g.Epoch
	starting := current && state == pb.GroupState_GROUP_STATE_STARTING
	switch {
	case g.Desire == pb.Desire_DESIRE_STARTED && (!current || !hasProcess(state)):
		add(activity{op: opStart, idle: !starting, silent: starting && g.Status.Detail == movedHere})
	case g.Desire != pb.Desire_DESIRE_STARTED && !isStopped(g) && !reverting(g) && g.Saved == nil:
		add(activity{op: opStop})
	}
	return out
}

func addMoves(s *pb.State, g *pb.Group, add func(activity)) {
	toNode := func(id uint64) message.Text {
		if id == 0 {
			return message.Text{}
		}
		return catalog.TaskToNode.With(nodeNamed(s, id))
	}
	if m := g.Migration; m != nil {
		add(activity{op: opMigration, ref: m.Id, detail: toNode(m.To), queued: !m.Begun, yields: yieldsInQueue(s, m.Begun)})
	}
	if g.Saving != nil {
		add(activity{op: opSave, ref: g.Saving.Id, detail: toNode(g.Saving.To)})
	} else if g.Saved.GetTo() != 0 {
		add(activity{op: opSave, ref: g.Saved.Id, detail: toNode(g.Saved.To)})
	}
	m := g.StorageMove
	if copyingStorage(g) {
		add(activity{
			op: opStorageMove, ref: m.Id, detail: catalog.TaskToVolume.With(m.To), queued: !m.Begun, yields: yieldsInQueue(s, m.Begun),
			finishing: m.Finishing, unshared: !sharesDisks(g),
		})
	} else if StorageLeft(g) {
		add(activity{op: opStorageCleanup, ref: m.Id, detail: catalog.TaskOnVolume.With(leftoverVolume(m))})
	}
}

func addCheckpointWork(g *pb.Group, add func(activity)) {
	cp := g.Checkpoints
	if cp == nil {
		return
	}
	switch r := cp.Request; {
	case r.GetRevert() != 0:
		add(activity{op: opRevert, ref: r.Id, detail: catalog.TaskToCheckpoint.With(r.Name), queued: cp.Work == 0})
	case r != nil:
		add(activity{op: opCheckpoint, ref: r.Id, detail: catalog.TaskNamed.With(r.Name), queued: cp.Work == 0})
	}
	if cp.Fill != nil {
		add(activity{op: opFill, ref: cp.Fill.Id, detail: fillDetail(cp.Fill.Source)})
	}
	_, merges := NextMerge(cp)
	if works := cp.Work != 0 && cp.Request == nil; works || merges {
		add(activity{op: opMerge, idle: !works, silent: !merges, besideFill: cp.Fill != nil})
	}
}

func addBackups(s *pb.State, g *pb.Group, add func(activity)) {
	job := func(id uint64, target string, idle bool) {
		if IsReplicaTarget(target) {
			add(activity{
				op: opReplication, ref: id,
				detail: catalog.TaskToPeer.With(cmp.Or(message.Plain(s.Replicas[g.Name].GetPeer()), catalog.ItsPeer.With())), idle: idle,
			})
		} else {
			add(activity{op: opBackup, ref: id, detail: catalog.TaskToPeer.With(target), idle: idle})
		}
	}
	attempt := g.GetBackups().GetAttempt()
	if attempt != nil {
		job(attempt.Job, attempt.Target, false)
	}
	for _, j := range g.GetBackups().GetJobs() {
		if j.Id != attempt.GetJob() {
			job(j.Id, j.Target, true)
		}
	}
}

// claimsOn returns the claims on a name, oldest first. A name that a clone or a rename reserves is claimed as by a creation.
func claimsOn(s *pb.State, name string) (out []activity) {
	for _, t := range s.Claims {
		if isAside(t.Operation) {
			continue
		}
		a := activity{
			op: t.Operation, machine: t.Machine, detail: t.CodedDetail.Text(t.Detail), queued: t.Waiting, node: nodeNamed(s, t.Node),
			task: t,
		}
		if resources.SameLabel(t.Machine, name) {
			out = append(out, a)
		} else if resources.SameLabel(t.NewName, name) {
			a.op = opCreate
			out = append(out, a)
		}
	}
	return out
}

// activities returns all operations on a name.
func activities(s *pb.State, name string) []activity {
	return append(activitiesOf(s, s.Groups[name]), claimsOn(s, name)...)
}

// findConflict returns the first operation on a VM whose entry for op in the overlap table satisfies matches.
// It ignores the claim with the ID own.
func findConflict(s *pb.State, name string, op pb.Operation, own uint64, matches func(Overlap) bool) (activity, bool) {
	for _, a := range activities(s, name) {
		if !a.idle && (own == 0 || a.task.GetId() != own) && matches(a.overlap(op)) {
			return a, true
		}
	}
	return activity{}, false
}

func isRefused(o Overlap) bool { return o == Refused }
func notBeside(o Overlap) bool { return o != Beside }

// admit rejects an operation that the overlap table refuses. Every command that requests an operation calls
// it. c may be nil.
func (d *Database) admit(c *pb.Command, name string, op pb.Operation) *pb.Result {
	return d.admitUnless(c, name, op, isRefused)
}

// admitAtOnce is admit for a command that is the whole operation, and so cannot wait.
func (d *Database) admitAtOnce(c *pb.Command, name string, op pb.Operation) *pb.Result {
	return d.admitUnless(c, name, op, func(o Overlap) bool { return o == Refused || o == Waits })
}

func (d *Database) admitUnless(c *pb.Command, name string, op pb.Operation, refuses func(Overlap) bool) *pb.Result {
	own := claimByID(d.s, c.GetClaim())
	if c.GetClaim() != 0 && own == nil {
		return refuseLostClaim(d.s, c.GetClaim())
	}
	if res := refuseInShutdown(d.s, name, op); res != nil {
		return res
	}
	if own != nil && !own.Waiting && !isAside(own.Operation) && (own.Machine == name || own.NewName == name) {
		return nil // the claim has already excluded all conflicting operations
	}
	a, is := findConflict(d.s, name, op, c.GetClaim(), refuses)
	if is && (operations[a.op].kind == byOwner || !mutant.On("claim is ignored")) {
		return refuseFor(name, op, a)
	}
	return nil
}

func refuseFor(name string, op pb.Operation, a activity) *pb.Result {
	return refuse(pb.Code_CODE_REFUSED, catalog.VMBusy.With(name, operations[op].participle, a.describe()))
}

// CheckOperation returns an error that names the conflicting operation if the overlap table refuses op on a
// VM now. In a database format without claims an operation cannot wait, so having to wait is an error too.
func CheckOperation(s *pb.State, name string, op pb.Operation) error {
	a, is := findConflict(s, name, op, 0, func(o Overlap) bool { return o == Refused || o == Waits && FormatOf(s) < TaskFormat })
	if is {
		refusal := refuseFor(name, op, a)
		return refusal.CodedMessage.Text(refusal.Message).Err()
	}
	return nil
}

// blockingClaim returns the claim that blocks or interrupts a byOwner operation. A claim that is not yet
// granted blocks only operations that it interrupts; otherwise two operations could wait for each other.
func blockingClaim(s *pb.State, name string, op pb.Operation) (activity, bool) {
	for _, a := range claimsOn(s, name) {
		if OverlapOf(op, a.op) == Interrupts || !a.queued && OverlapOf(a.op, op) != Beside {
			return a, !mutant.On("claim is ignored")
		}
	}
	return activity{}, false
}

// heldUp reports whether a migration or a save must not touch its VM yet.
func heldUp(s *pb.State, g *pb.Group, op pb.Operation) bool {
	_, claimed := blockingClaim(s, g.Name, op)
	return claimed || CaptureOpen(g)
}

// WaitsFor describes the operation for which an operation on a VM waits, or returns an empty text.
func WaitsFor(s *pb.State, name string, op pb.Operation, own uint64) message.Text {
	if a, is := findConflict(s, name, op, own, notBeside); is {
		return a.describe()
	}
	return message.Text{}
}

// describeFirst describes the first of some operations that a VM has, or returns the fallback.
func describeFirst(s *pb.State, g *pb.Group, fallback string, ops ...pb.Operation) message.Text {
	for _, a := range activitiesOf(s, g) {
		if a.task != nil && slices.Contains(ops, a.op) {
			return a.describe()
		}
	}
	return message.Plain(fallback)
}

// title names an activity, as in "the migration of web to s2".
func (a activity) title() message.Text {
	op := a.op
	if a.task != nil {
		op = a.task.Operation
	}
	object := cmp.Or(catalog.VMName.With(a.machine), a.detail)
	if a.machine != "" && !a.detail.IsZero() {
		object = catalog.VMWithDetail.With(a.machine, a.detail)
	}
	return catalog.TaskTitle.With(operations[op].noun, object)
}

// describe returns a text that names the activity, who started it, its progress, and how to cancel it.
func (a activity) describe() message.Text {
	text := catalog.TaskInProgress.With(a.title())
	if t := a.task; t != nil {
		text = message.Concat(text, catalog.TaskFacts.With(t.Id, cmp.Or(catalog.UserName.With(t.By), catalog.TheCluster.With()), a.progress()))
	}
	if cancel := a.cancelCommand(); cancel != "" {
		return catalog.WaitOrCancel.With(text, cancel)
	}
	switch {
	case a.task.GetCommitted():
		return catalog.StepNotCancellable.With(text, lastStepRemedy(a.node))
	case a.op == opStorageCleanup:
		return catalog.WaitAMinute.With(text)
	}
	return catalog.WaitForTask.With(text)
}

// lastStepRemedy tells the operator how to end a committed claim. There is no timeout, because a hung holder
// may wake up and change the VM's files.
func lastStepRemedy(node string) message.Text {
	return catalog.LastStepRemedy.With(node)
}

func (a activity) progress() message.Text {
	switch t := a.task; {
	case t.CancelledBy != "":
		return catalog.ProgressCancelling.With()
	case t.Committed:
		return catalog.ProgressLastStep.With(time.UnixMilli(t.CommittedMs).UTC().Format("2006-01-02 15:04:05 MST"))
	case t.Total > 0:
		return catalog.ProgressPercent.With(TaskPercent(t), t.Total)
	case a.queued:
		return catalog.ProgressQueued.With()
	}
	return catalog.ProgressUnknown.With()
}

// TaskPercent returns how much of a task is done, from 0 to 100; 0 if that is not known.
func TaskPercent(t *pb.Task) int {
	if t.Total <= 0 {
		return 0
	}
	return int(100 * (float64(min(max(t.Done, 0), t.Total)) / float64(t.Total)))
}

// cancelCommand returns the command that cancels an activity, or an empty string if there is none.
func (a activity) cancelCommand() string {
	switch row := operations[a.op]; {
	case row.uncancellable, a.task.GetCommitted():
		return ""
	case a.task != nil:
		return fmt.Sprintf("clusterctl task cancel %d", a.task.Id)
	case row.cancelCommand != "":
		return fmt.Sprintf(row.cancelCommand, shell.Quote(a.machine))
	}
	return ""
}
