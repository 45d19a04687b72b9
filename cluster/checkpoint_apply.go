package cluster

import (
	"cmp"
	"slices"
	"strconv"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// MaxCheckpoints is the most checkpoints that a VM can have, including deleted ones that are not
// merged yet. Each one keeps a file open for each disk, and may add a step to each read.
const MaxCheckpoints = 32

// applyCheckpoint applies commands about the checkpoints of VMs.
func (d *Database) applyCheckpoint(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_CheckpointCreate:
		return d.checkpointCreate(c, k.CheckpointCreate)
	case *pb.Command_CheckpointRevert:
		return d.checkpointRevert(c, k.CheckpointRevert)
	case *pb.Command_CheckpointRename:
		return d.checkpointRename(c, k.CheckpointRename)
	case *pb.Command_CheckpointDelete:
		return d.checkpointDelete(c, k.CheckpointDelete)
	case *pb.Command_CheckpointsBegin:
		return d.checkpointsBegin(c, k.CheckpointsBegin)
	case *pb.Command_CheckpointsStep:
		return d.checkpointsStep(c, k.CheckpointsStep)
	case *pb.Command_CheckpointsEnd:
		return d.checkpointsEnd(c, k.CheckpointsEnd)
	case *pb.Command_CheckpointsAdopt:
		return d.checkpointsAdopt(c, k.CheckpointsAdopt)
	case *pb.Command_FillReport:
		return d.fillReport(c, k.FillReport)
	case *pb.Command_CheckpointsWarn:
		return d.checkpointsWarn(c, k.CheckpointsWarn)
	}
	return nil
}

// checkpointsBusy reports whether a checkpoint operation on a VM is requested or in progress.
func checkpointsBusy(g *pb.Group) bool {
	return g.Checkpoints.GetRequest() != nil || g.Checkpoints.GetWork() != 0
}

// CheckpointsUnsettled reports whether the checkpoint list in a VM's directory may be out of date.
func CheckpointsUnsettled(g *pb.Group) bool {
	return g.GetCheckpoints().GetSettled() != g.GetCheckpoints().GetRevision()
}

// reverting reports whether a revert to a checkpoint is pending.
func reverting(g *pb.Group) bool { return g.Checkpoints.GetRequest().GetRevert() != 0 }

func refuseCheckpointsBusy(s *pb.State, g *pb.Group) *pb.Result {
	why := cmp.Or(WaitsFor(s, g.Name, opRename, 0), catalog.CheckpointListUnwritten.With())
	return refuse(pb.Code_CODE_REFUSED, catalog.VMIsBusy.With(g.Name, why))
}

// machineFor returns the VM that a command about checkpoints names.
func (d *Database) machineFor(name string) (*pb.Group, *pb.Result) {
	switch g := d.s.Groups[name]; {
	case g == nil:
		return nil, notFound(catalog.NoSuchGroup.With(name))
	case g.Type != TypeVM:
		return nil, refuse(pb.Code_CODE_REFUSED, catalog.CheckpointNeedsVM.With(name))
	default:
		return g, nil
	}
}

// refuseRequest refuses a new checkpoint or a revert that the VM's owner could not carry out.
func (d *Database) refuseRequest(c *pb.Command, g *pb.Group, op pb.Operation) *pb.Result {
	switch busy := d.admit(c, g.Name, op); {
	case busy != nil:
		return busy
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, catalog.OwnerOfVMDown.With(d.nodeName(g.Owner), g.Name))
	}
	return d.refuseClosed(g)
}

// isOnline reports whether a VM is running and is meant to run.
func isOnline(g *pb.Group) bool {
	return g.Desire == pb.Desire_DESIRE_STARTED && g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE && g.Status.Epoch == g.Epoch &&
		g.Saved == nil
}

func (d *Database) checkpointCreate(c *pb.Command, k *pb.CheckpointCreate) *pb.Result {
	g, res := d.machineFor(k.Group)
	if res != nil {
		return res
	}
	if res := d.refuseRequest(c, g, opCheckpoint); res != nil {
		return res
	}
	state := GroupStateOf(g.Status.GetState())
	switch {
	case k.Memory && !isOnline(g):
		return refuse(pb.Code_CODE_REFUSED, catalog.NoMemoryToKeep.With(g.Name, state))
	case k.Freeze && k.Memory:
		return refuse(pb.Code_CODE_INVALID, catalog.FreezeWithMemory.With(g.Name))
	case k.Freeze && g.Saved != nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.FreezeOfSavedVM.With(g.Name))
	case !isOnline(g) && !isStopped(g):
		return refuse(pb.Code_CODE_REFUSED, catalog.CheckpointWrongState.With(g.Name, state))
	case len(g.Checkpoints.GetList()) >= MaxCheckpoints:
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyCheckpoints.With(g.Name, MaxCheckpoints))
	}
	var names []string
	for _, have := range UsableCheckpoints(g.Checkpoints) {
		names = append(names, have.Name)
	}
	name := cmp.Or(k.Name, freeCheckpointName(names))
	if slices.Contains(names, name) {
		return refuse(pb.Code_CODE_INVALID, catalog.CheckpointExists.With(g.Name, name))
	}
	if err := CheckNewLabel(d.s, catalog.NounCheckpoint.With(), name, slices.Values(names)); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	return request(c, g, &pb.CheckpointRequest{Name: name, Memory: k.Memory, Freeze: k.Freeze && isOnline(g)})
}

func (d *Database) checkpointRename(c *pb.Command, k *pb.CheckpointRename) *pb.Result {
	g, res := d.machineFor(k.Group)
	if res != nil {
		return res
	}
	renamed, res := usableCheckpoint(g, k.Id)
	if res = cmp.Or(res, d.admitAtOnce(c, g.Name, opCheckpoint)); res != nil {
		return res
	}
	var names []string
	for _, other := range UsableCheckpoints(g.Checkpoints) {
		if other.Id != renamed.Id {
			names = append(names, other.Name)
		}
	}
	if slices.Contains(names, k.Name) {
		return refuse(pb.Code_CODE_INVALID, catalog.CheckpointExists.With(g.Name, k.Name))
	}
	if err := CheckNewLabel(d.s, catalog.NounCheckpoint.With(), k.Name, slices.Values(names)); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	d.event(c, g.Name, catalog.CheckpointRenamed.With(renamed.Name, g.Name, k.Name))
	renamed.Name = k.Name
	g.Checkpoints.Revision++
	return ok()
}

// freeCheckpointName returns a numbered name that comes after all those that are taken.
func freeCheckpointName(taken []string) string {
	const prefix = "checkpoint-"
	last := 0
	for _, name := range taken {
		if len(name) > len(prefix) && name[:len(prefix)] == prefix {
			if n, err := strconv.ParseUint(name[len(prefix):], 10, 30); err == nil {
				last = max(last, int(n))
			}
		}
	}
	return prefix + strconv.Itoa(last+1)
}

// request assigns an ID to a checkpoint request and stores it for the VM's owner.
func request(c *pb.Command, g *pb.Group, r *pb.CheckpointRequest) *pb.Result {
	if g.Checkpoints == nil {
		g.Checkpoints = &pb.Checkpoints{}
	}
	g.Checkpoints.Next++
	r.Id, r.By, g.Checkpoints.Request = g.Checkpoints.Next, c.AskedBy, r
	return &pb.Result{Number: r.Id}
}

// usableCheckpoint returns the checkpoint that a command names.
func usableCheckpoint(g *pb.Group, id uint64) (*pb.Checkpoint, *pb.Result) {
	if c := CheckpointOf(g.Checkpoints, id); c != nil && c.Complete && !c.Deleted {
		return c, nil
	}
	return nil, refuse(pb.Code_CODE_NOT_FOUND, catalog.NoSuchCheckpointID.With(g.Name, id))
}

func (d *Database) checkpointRevert(c *pb.Command, k *pb.CheckpointRevert) *pb.Result {
	g, res := d.machineFor(k.Group)
	if res != nil {
		return res
	}
	to, res := usableCheckpoint(g, k.Id)
	if res = cmp.Or(res, d.refuseRequest(c, g, opRevert)); res != nil {
		return res
	}
	start := g.Desire == pb.Desire_DESIRE_STARTED && !k.StayOff
	if res := d.groupDesire(c, &pb.GroupDesire{Name: g.Name, Desire: pb.Desire_DESIRE_STOPPED, Hard: true}); res.Code != pb.Code_CODE_OK {
		return res
	}
	return request(c, g, &pb.CheckpointRequest{Revert: to.Id, Name: to.Name, Start: start, WithoutMemory: k.WithoutMemory, Trash: k.Trash})
}

func (d *Database) checkpointDelete(c *pb.Command, k *pb.CheckpointDelete) *pb.Result {
	g, res := d.machineFor(k.Group)
	if res != nil {
		return res
	}
	if len(k.Ids) == 0 {
		return refuse(pb.Code_CODE_INVALID, catalog.CheckpointCommandEmpty.With(g.Name))
	}
	if res := d.admit(c, g.Name, opMerge); res != nil {
		return res
	}
	for _, id := range k.Ids {
		if _, res := usableCheckpoint(g, id); res != nil {
			return res
		}
	}
	cp := g.Checkpoints
	for _, gone := range cp.List {
		if slices.Contains(k.Ids, gone.Id) {
			gone.Deleted, gone.Memory = true, nil
			d.event(c, g.Name, catalog.CheckpointDeleted.With(gone.Name, g.Name))
		}
	}
	prune(cp)
	if FormatOf(d.s) >= TaskFormat && (cp.Settled == cp.Revision || cp.OnlyDeletions == cp.Revision) {
		cp.OnlyDeletions = cp.Revision + 1
	}
	cp.Revision++
	cp.FaultMs, cp.PostponedMs = 0, 0 // a merge that has failed or was cancelled is retried at once
	return ok()
}

// checkpointsAdopt imports the checkpoints found in a VM's directory.
func (d *Database) checkpointsAdopt(c *pb.Command, k *pb.CheckpointsAdopt) *pb.Result {
	g, res := d.machineFor(k.Group)
	if res != nil {
		return res
	}
	if k.AfterRestore != 0 {
		if g.InterruptedRestore == k.AfterRestore {
			g.InterruptedRestore = 0
		}
		return ok()
	}
	was, found := g.Checkpoints, StoredCheckpoints(k.Checkpoints)
	switch {
	case found.Revision <= was.GetRevision():
		return ok()
	case !isTree(found):
		return refuse(pb.Code_CODE_INVALID, catalog.CheckpointListDamaged.With(g.Name))
	}
	found.Next = max(found.Next, was.GetNext())
	found.Work = was.GetWork()
	found.Request = was.GetRequest()
	g.Checkpoints = found
	d.failRequest(c, g, catalog.UnknownCheckpointsFound.With())
	if n := len(UsableCheckpoints(found)); n > 0 {
		d.event(c, g.Name, catalog.CheckpointsFound.With(g.Name, n))
	}
	return ok()
}

func (d *Database) checkpointsWarn(c *pb.Command, k *pb.CheckpointsWarn) *pb.Result {
	g, res := d.machineFor(k.Group)
	if res != nil {
		return res
	}
	remedy := catalog.DeleteCheckpointsAdvice.With(g.Name)
	switch old := CheckpointOf(g.Checkpoints, k.Old); {
	case g.Checkpoints == nil:
	case old != nil && !old.Warned:
		old.Warned = true
		d.event(c, g.Name, catalog.CheckpointOld.With(old.Name, g.Name, remedy))
	case k.Old == 0:
		if g.Checkpoints.Large == 0 && k.Large != 0 {
			d.event(c, g.Name, catalog.CheckpointsLarge.With(g.Name, k.Large>>20, g.Volume, remedy))
		}
		g.Checkpoints.Large = k.Large
	}
	return ok()
}
