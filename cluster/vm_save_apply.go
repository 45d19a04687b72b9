package cluster

import (
	"cmp"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

// pausedStaysFormat is the format from which a paused VM refuses a quick migration. Earlier formats resume it.
const pausedStaysFormat = 17

// A VM's memory is valid either in a file on its volume or in one process, never in both. The commands below
// transfer it: groupSaved to the file, groupResume to a process. The last one committed decides which copy
// may continue, and the other never runs again. A failure before the command changes nothing. After a failure
// that follows it, the VM boots from disk.

func (d *Database) groupSave(c *pb.Command, k *pb.GroupSave) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case g.Type == TypeCluster:
		return refuseCluster(g)
	}
	if res := d.refuseSave(g); res != nil {
		return res
	}
	if k.To != 0 && pausedOnRequest(g) && FormatOf(d.s) >= pausedStaysFormat { // its guest would run on the target
		return refuse(pb.Code_CODE_REFUSED, catalog.ResumeItFirst.With(g.Name))
	}
	if res := d.refuseTarget(g, k.To); res != nil {
		return res
	}
	if res := refuseInShutdown(d.s, g.Name, opMigration); res != nil && k.To != 0 {
		return res
	}
	d.beginSave(c, g, k.To)
	return &pb.Result{Number: g.Saving.Id}
}

// refuseSave refuses a VM that cannot be saved in its current state.
func (d *Database) refuseSave(g *pb.Group) *pb.Result {
	switch busy := d.admit(nil, g.Name, opSave); {
	case g.Type == TypeRole:
		return refuse(pb.Code_CODE_REFUSED, catalog.SaveNeedsVM.With(g.Name))
	case busy != nil:
		return busy
	case g.Saved != nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.AlreadySaved.With(g.Name))
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, catalog.OwnerOfVMDown.With(d.nodeName(g.Owner), g.Name))
	case !isOnline(g) && !pausedOnRequest(g):
		return refuse(pb.Code_CODE_REFUSED, catalog.SaveNeedsRunningVM.With(g.Name, GroupStateOf(g.Status.GetState())))
	}
	return nil
}

// refuseTarget refuses a node on which a saved VM cannot resume. Node 0 means that no target was given.
func (d *Database) refuseTarget(g *pb.Group, to uint64) *pb.Result {
	switch {
	case to == 0:
		return nil
	case d.s.Nodes[to] == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(to))
	case !d.up(to):
		return refuse(pb.Code_CODE_REFUSED, catalog.CheckedNodeDown.With(d.nodeName(to)))
	case to == g.Owner:
		return refuse(pb.Code_CODE_REFUSED, catalog.AlreadyOnNode.With(g.Name, d.nodeName(to)))
	case !mounted(d.s, g, to):
		return refuse(pb.Code_CODE_REFUSED, catalog.TargetLacksVolume.With(d.nodeName(to), unmountedVolume(d.s, g, to), g.Name))
	}
	if res := cmp.Or(d.refuseDraining(to), d.refuseQuarantined(to, g.Owner)); res != nil {
		return res
	}
	return cmp.Or(d.refuseBarred(g, to), d.refuseFollowers(g, to))
}

func (d *Database) beginSave(c *pb.Command, g *pb.Group, to uint64) {
	d.s.NextSave++
	g.Saving = &pb.Saving{Id: d.s.NextSave, To: to}
	g.NotSaved, g.CodedNotSaved = "", nil
	if to == 0 {
		d.event(c, g.Name, catalog.GroupSaving.With(g.Name))
		return
	}
	d.recordRuleNode(g, to)
	d.s.NextMigration++
	g.Saving.Move = d.s.NextMigration
	d.event(c, g.Name, catalog.GroupSavingToMove.With(g.Name, d.nodeName(to)))
}

// cancelSave cancels a save that is requested or in progress, if any.
func (d *Database) cancelSave(c *pb.Command, g *pb.Group, reason message.Text) {
	if g.Saving == nil {
		return
	}
	to := g.Saving.To
	g.Saving = nil
	g.NotSaved, g.CodedNotSaved = reason.String(), d.coded(reason)
	if to == 0 {
		d.forgetHeld(g.Name)
	}
	d.recordSetback(g, to, reason)
	d.failTask(g, opSave, reason)
	d.event(c, g.Name, catalog.GroupNotSaved.With(g.Name, reason))
}

func (d *Database) groupSaveEnd(c *pb.Command, k *pb.GroupSaveEnd) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case g.Saving.GetId() != k.Id || k.Id == 0:
		return refuse(pb.Code_CODE_STALE, catalog.SaveHasEnded.With(k.Id, g.Name))
	}
	d.cancelSave(c, g, k.CodedReason.Text(k.Reason))
	return ok()
}

// refuseStaleOwner refuses a report that is not from the current owner of a group, at its current
// epoch.
func (d *Database) refuseStaleOwner(g *pb.Group, epoch, nodeEpoch uint64) *pb.Result {
	switch {
	case g.Epoch != epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, epoch)
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, catalog.OwnerOfVMDown.With(d.nodeName(g.Owner), g.Name))
	case d.s.Nodes[g.Owner].Epoch != nodeEpoch:
		return stale(catalog.NamedNode.With(d.nodeName(g.Owner)), d.s.Nodes[g.Owner].Epoch, nodeEpoch)
	}
	return nil
}

func (d *Database) groupSaved(c *pb.Command, k *pb.GroupSaved) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case g.Saving.GetId() != k.Id || k.Id == 0:
		return refuse(pb.Code_CODE_STALE, catalog.SaveHasEnded.With(k.Id, g.Name))
	}
	if res := d.refuseStaleOwner(g, k.Epoch, k.NodeEpoch); res != nil {
		return res
	}
	g.Saved = &pb.SavedState{Id: k.Id, Size: k.Size, Crc32C: k.Crc32C, AtMs: c.AtMs, To: g.Saving.To, Move: g.Saving.Move, By: k.By}
	g.Saving = nil
	if g.Saved.To == 0 {
		g.Desire, g.HardStop = pb.Desire_DESIRE_STOPPED, false
	}
	d.event(c, g.Name, catalog.GroupSaved.With(g.Name, k.Size, g.Volume))
	return ok()
}

// handOverSaved assigns a saved VM to its target node once the VM's process on the owner has exited. If the
// target is down, the VM resumes on its owner.
func (d *Database) handOverSaved(c *pb.Command, g *pb.Group) {
	to := g.Saved.GetTo()
	if to == 0 {
		return
	}
	g.Saved.To = 0
	if res := d.refuseTarget(g, to); res != nil {
		why := res.CodedMessage.Text(res.Message)
		g.NotSaved, g.CodedNotSaved = d.split(why)
		d.event(c, g.Name, catalog.GroupNotMoved.With(g.Name, d.nodeName(g.Owner), why))
		return
	}
	g.Saved.From = g.Owner
	d.changeOwner(c, g, to, catalog.SavedToContinue.With())
}

// describeMove returns the event text for a group that got another owner or, if from is 0, the same owner
// again.
func describeMove(d *Database, group string, from, to uint64, why message.Text) message.Text {
	if from == 0 {
		return catalog.RestartsFromDisk.With(group, d.nodeName(to), why)
	}
	return catalog.MovedBetweenNodes.With(group, d.nodeName(from), d.nodeName(to), why)
}

// changeOwner gives a VM without a process to another node.
func (d *Database) changeOwner(c *pb.Command, g *pb.Group, to uint64, why message.Text) {
	from := g.Owner
	g.Owner = to
	g.Epoch++
	g.Restarts = 0
	g.NotBeforeMs = 0
	g.Away = 0
	d.recordMove(g.Name, from, to)
	d.recordRuleNode(g, to)
	g.Status = &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_OFFLINE, Node: to, Epoch: g.Epoch, AtMs: c.AtMs}
	d.event(c, g.Name, catalog.GroupMovedSaved.With(describeMove(d, g.Name, from, to, why)))
}

// restoreFailed handles a saved VM that could not resume on its owner. If it was saved for a quick migration,
// it returns to its previous node. An unusable saved state is not retried without a request.
func (d *Database) restoreFailed(c *pb.Command, g *pb.Group, useless bool, why message.Text) {
	from := g.Saved.From
	g.Saved.From = 0
	switch {
	case from != 0 && from != g.Owner && d.up(from) && !draining(d.s.Nodes[from]):
		g.NotSaved, g.CodedNotSaved = d.split(catalog.CouldNotContinue.With(d.nodeName(g.Owner), why))
		d.changeOwner(c, g, from, g.CodedNotSaved.Text(g.NotSaved))
	case useless:
		g.Saved.Fault, g.Saved.CodedFault = why.String(), d.coded(why)
		g.Desire = pb.Desire_DESIRE_STOPPED
		g.HardStop = false
		d.event(c, g.Name, catalog.GroupStateRefused.With(g.Name, why))
	}
}

// recordColdStart notes that a VM starts, with an event if it starts from its disk because the
// process with its memory ended before it was reported to run.
func (d *Database) recordColdStart(c *pb.Command, g *pb.Group) {
	if g.Resumed != 0 {
		d.event(c, g.Name, catalog.GroupStateLost.With(g.Name))
	}
	g.Resumed = 0
}

// groupResume marks a saved state as used: it can never be used again.
func (d *Database) groupResume(c *pb.Command, k *pb.GroupResume) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case g.Saved.GetId() != k.Id || k.Id == 0:
		return refuse(pb.Code_CODE_STALE, catalog.SavedStateUsed.With(k.Id, g.Name))
	case g.Saved.Attempt != k.Attempt:
		return refuse(pb.Code_CODE_STALE, catalog.ResumeAttemptEnded.With(k.Attempt, g.Name))
	case g.Desire != pb.Desire_DESIRE_STARTED:
		return refuse(pb.Code_CODE_REFUSED, catalog.MeantToStayOff.With(g.Name))
	}
	if res := d.refuseStaleOwner(g, k.Epoch, k.NodeEpoch); res != nil {
		return res
	}
	if !mutant.On("state used twice") {
		g.Saved = nil
	}
	g.Resumed = g.Epoch
	d.event(c, g.Name, catalog.GroupResumed.With(g.Name, d.nodeName(g.Owner)))
	return ok()
}

func (d *Database) groupDiscard(c *pb.Command, k *pb.GroupDiscard) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case g.Saved == nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.NoSavedState.With(g.Name))
	}
	id := g.Saved.Id
	g.Saved = nil
	g.Restarts = 0
	g.NotBeforeMs = 0
	d.eventAt(c, d.warningUnlessPlanned(true), g.Name, catalog.GroupDiscarded.With(g.Name))
	return &pb.Result{Number: id}
}

// groupMove gives another owner to a VM that is off or saved.
func (d *Database) groupMove(c *pb.Command, k *pb.GroupMove) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case g.Type == TypeCluster:
		return refuseCluster(g)
	case g.Desire != pb.Desire_DESIRE_STOPPED || !isStopped(g):
		return refuse(pb.Code_CODE_REFUSED, catalog.MoveNeedsStoppedVM.With(g.Name, GroupStateOf(g.Status.GetState())))
	case copyingStorage(g):
		return d.admit(c, g.Name, opMigration)
	case k.To == 0:
		return refuse(pb.Code_CODE_INVALID, catalog.MoveCommandEmpty.With(g.Name))
	}
	if res := d.refuseTarget(g, k.To); res != nil {
		return res
	}
	if res := d.refuseTakeover(g); res != nil {
		return res
	}
	d.changeOwner(c, g, k.To, cmp.Or(k.CodedReason.Text(k.Reason), catalog.AdministratorRequested.With()))
	return ok()
}
