package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// The owner of a VM changes its layers only between checkpointsBegin and checkpointsEnd. Meanwhile the VM
// does not start, move or get another owner, unless its node is fenced. The steps are ordered so that the
// committed layers always contain all data that the VM wrote:
//
//   - A new layer is committed while it is empty, and the VM writes to it afterwards.
//   - A merge into the top layer is committed while the VM is paused and both layers are equal.

// mayBeginWork reports whether no other operation is using a VM's disks.
func mayBeginWork(g *pb.Group) bool {
	return g.Migration == nil && g.Saving == nil && g.Saved.GetTo() == 0 && activeStorageMove(g) == nil && !CaptureOpen(g) &&
		g.Control == nil && (isOnline(g) || isStopped(g))
}

// workClaimed reports whether a claim blocks the next checkpoint operation on a VM.
func workClaimed(s *pb.State, g *pb.Group) bool {
	_, holdsRequest := blockingClaim(s, g.Name, opCheckpoint)
	_, holdsMerge := blockingClaim(s, g.Name, opMerge)
	switch {
	case checkpointsBusy(g):
		return holdsRequest
	case CheckpointsUnsettled(g): // the work writes only the list of checkpoints, which a backup waits for
		return holdsRequest && holdsMerge
	}
	return holdsMerge
}

func (d *Database) checkpointsBegin(c *pb.Command, k *pb.CheckpointsBegin) *pb.Result {
	g, res := d.machineFor(k.Group)
	switch {
	case res != nil:
		return res
	case g.Epoch != k.Epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, k.Epoch)
	case g.Checkpoints == nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.VMWithoutCheckpoints.With(g.Name))
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, catalog.OwnerOfVMDown.With(d.nodeName(g.Owner), g.Name))
	case g.Checkpoints.Work == 0 && (!mayBeginWork(g) || workClaimed(d.s, g)):
		return refuse(pb.Code_CODE_REFUSED, catalog.VMInTransition.With(g.Name))
	}
	if !postponed(g.Checkpoints, c.AtMs) {
		g.Checkpoints.PostponedMs = 0
	}
	d.interruptCheckpoints(c, g, catalog.WasInterrupted.With())
	g.Checkpoints.Next++
	g.Checkpoints.Work = g.Checkpoints.Next
	return &pb.Result{Number: g.Checkpoints.Work}
}

// abandonedWorkFormat is the first format in which the next owner of a VM tidies up after the work of a lost one.
const abandonedWorkFormat = 17

// abandonCheckpointWork ends the work of an owner that was lost. It may have made files that it has not committed, so a new revision
// makes the next owner begin a work, which removes them.
func (d *Database) abandonCheckpointWork(c *pb.Command, g *pb.Group) {
	if g.Checkpoints.GetWork() != 0 && FormatOf(d.s) >= abandonedWorkFormat {
		g.Checkpoints.Revision++
	}
	d.interruptCheckpoints(c, g, catalog.ItsNodeWasLost.With())
}

// interruptCheckpoints aborts the checkpoint operation on a VM. An incomplete checkpoint is deleted, because
// the VM may have continued to write to its layer.
func (d *Database) interruptCheckpoints(c *pb.Command, g *pb.Group, why message.Text) {
	cp := g.Checkpoints
	if cp == nil {
		return
	}
	cp.Work = 0
	if last := CheckpointOf(cp, cp.Current); last != nil && !last.Complete && !last.Deleted {
		last.Deleted = true
		cp.Revision++
		if cp.Request.GetId() == last.Id {
			d.failRequest(c, g, why)
		}
	}
}

// failRequest fails a VM's pending checkpoint request, if any.
func (d *Database) failRequest(c *pb.Command, g *pb.Group, why message.Text) {
	cp := g.Checkpoints
	r := cp.Request
	if r == nil {
		return
	}
	cp.Request = nil
	cp.Failed = r.Id
	cp.FailedWhy, cp.CodedFailedWhy = why.String(), d.coded(why)
	d.failTask(g, opCheckpoint, why)
	d.failTask(g, opRevert, why)
	text := catalog.CheckpointNotMade.With(r.Name, g.Name)
	if r.Revert != 0 {
		text = catalog.NotReverted.With(g.Name, r.Name)
	}
	d.event(c, g.Name, catalog.CheckpointFailed.With(text, why))
}

func (d *Database) checkpointsStep(c *pb.Command, k *pb.CheckpointsStep) *pb.Result {
	g, res := d.machineFor(k.Group)
	if res != nil {
		return res
	}
	if k.Work == 0 || g.Checkpoints.GetWork() != k.Work {
		return refuse(pb.Code_CODE_STALE, catalog.CheckpointWorkEnded.With(k.Work, g.Name))
	}
	switch step := k.Step.(type) {
	case *pb.CheckpointsStep_LayerMade:
		res = d.layerMade(c, g, step.LayerMade)
	case *pb.CheckpointsStep_Taken:
		res = d.checkpointTaken(c, g, step.Taken)
	case *pb.CheckpointsStep_Merged:
		res = d.checkpointMerged(c, g, step.Merged)
	case *pb.CheckpointsStep_Filled:
		res = d.filled(c, g, step.Filled)
	default:
		res = refuse(pb.Code_CODE_INVALID, catalog.CheckpointReportEmpty.With(g.Name))
	}
	if res.Code == pb.Code_CODE_OK {
		g.Checkpoints.Revision++
	}
	return res
}

// layerMade makes the new layer of a checkpoint request the VM's active layer.
func (d *Database) layerMade(c *pb.Command, g *pb.Group, k *pb.LayerMade) *pb.Result {
	cp := g.Checkpoints
	r := cp.Request
	switch {
	case r == nil || r.Id != k.GetRequest() || cp.Top == r.Id:
		return refuse(pb.Code_CODE_STALE, catalog.CheckpointRequestEnded.With(k.GetRequest(), g.Name))
	case r.Revert != 0:
		return d.reverted(c, g, r)
	case len(k.Disks) == 0:
		return refuse(pb.Code_CODE_INVALID, catalog.VMWithoutDisks.With(g.Name))
	}
	cp.List = append(cp.List, &pb.Checkpoint{Id: r.Id, Name: r.Name, Parent: cp.Current, Layer: cp.Top, AtMs: c.AtMs, By: r.By})
	cp.Current = r.Id
	cp.Top = r.Id
	cp.Disks = k.Disks
	return ok()
}

// reverted discards the current state of a VM that is off.
func (d *Database) reverted(c *pb.Command, g *pb.Group, r *pb.CheckpointRequest) *pb.Result {
	to, res := usableCheckpoint(g, r.Revert)
	if res != nil {
		return res
	}
	if !isStopped(g) {
		return refuse(pb.Code_CODE_REFUSED, catalog.VMIsNotOff.With(g.Name))
	}
	cp := g.Checkpoints
	cp.Current = to.Id
	cp.Top = r.Id
	cp.Reverted = r.Id
	cp.Request = nil
	g.Saved = nil
	prune(cp)
	if m := to.Memory; m != nil && !r.WithoutMemory {
		d.s.NextSave++
		g.Saved = &pb.SavedState{Id: d.s.NextSave, Size: m.Size, Crc32C: m.Crc32C, AtMs: to.AtMs, By: m.By, Revert: r.Id}
	}
	asked := &pb.Command{AtMs: c.AtMs, AskedBy: r.By}
	if r.Trash == "" { // otherwise the caller records the restored state
		d.eventAt(asked, d.warningUnlessPlanned(true), g.Name, catalog.CheckpointReverted.With(g.Name, to.Name))
	}
	if !r.Start {
		return ok()
	}
	if res := d.groupDesire(asked, &pb.GroupDesire{Name: g.Name, Desire: pb.Desire_DESIRE_STARTED}); res.Code != pb.Code_CODE_OK {
		d.event(asked, g.Name, catalog.CheckpointFailedStaysOff.With(g.Name, to.Name, res.CodedMessage.Text(res.Message)))
	}
	return ok()
}

func (d *Database) checkpointTaken(c *pb.Command, g *pb.Group, k *pb.CheckpointTaken) *pb.Result {
	cp := g.Checkpoints
	made := CheckpointOf(cp, k.GetId())
	if made == nil || made.Deleted || cp.Request.GetId() != made.Id {
		return refuse(pb.Code_CODE_STALE, catalog.CheckpointRequestEnded.With(k.GetId(), g.Name))
	}
	made.Complete = true
	made.Memory = k.Memory
	made.AtMs = c.AtMs
	cp.Request = nil
	with := message.Text{}
	if k.Memory != nil {
		with = catalog.WithMemory.With()
	}
	made.Frozen = k.Frozen
	if k.Frozen {
		with = catalog.WithFrozenFileSystems.With()
	}
	d.event(&pb.Command{AtMs: c.AtMs, AskedBy: made.By}, g.Name, catalog.CheckpointMade.With(made.Name, g.Name, with))
	return ok()
}

func (d *Database) checkpointMerged(c *pb.Command, g *pb.Group, id uint64) *pb.Result {
	cp := g.Checkpoints
	gone := CheckpointOf(cp, id)
	if gone == nil || !gone.Deleted || len(layersAbove(cp, id)) != 1 {
		return refuse(pb.Code_CODE_STALE, catalog.CheckpointNotMarked.With(id, g.Name))
	}
	applyMerge(cp, gone)
	cp.Fault, cp.CodedFault = "", nil
	cp.FaultMs = 0
	if len(cp.List) == 0 {
		cp.Disks, cp.Large = nil, 0
	}
	if gone.Complete {
		d.event(c, g.Name, catalog.CheckpointMerged.With(gone.Name, g.Name))
	}
	return ok()
}

func (d *Database) checkpointsEnd(c *pb.Command, k *pb.CheckpointsEnd) *pb.Result {
	g, res := d.machineFor(k.Group)
	switch {
	case res != nil:
		return res
	case g.Epoch != k.Epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, k.Epoch)
	case g.Checkpoints == nil || g.Checkpoints.Work != k.Work:
		return refuse(pb.Code_CODE_STALE, catalog.CheckpointWorkEnded.With(k.Work, g.Name))
	}
	cp := g.Checkpoints
	switch {
	case k.Request != 0 && k.Request == cp.Request.GetId():
		d.failRequest(c, g, k.CodedFault.Text(k.Fault))
	case k.Request == 0 && k.Fault != "":
		if cp.Fault == "" {
			d.event(c, g.Name, catalog.CheckpointFailedMerge.With(g.Name, k.CodedFault.Text(k.Fault)))
		}
		cp.Fault, cp.CodedFault = k.Fault, k.CodedFault
		cp.FaultMs = c.AtMs
	}
	d.interruptCheckpoints(c, g, catalog.WasInterrupted.With())
	cp.Settled = max(cp.Settled, k.Settled)
	if _, left := NextMerge(cp); !left && cp.Settled == cp.Revision {
		cp.Fault, cp.CodedFault = "", nil
		cp.FaultMs = 0
	}
	return ok()
}
