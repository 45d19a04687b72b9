package cluster

import (
	"cmp"
	"maps"
	"path"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// activeStorageMove returns the group's storage move that is in progress, or nil.
func activeStorageMove(g *pb.Group) *pb.StorageMove {
	if m := g.GetStorageMove(); m.GetStep() != pb.StorageStep_STORAGE_STEP_UNSPECIFIED && m.Step != pb.StorageStep_STORAGE_STEP_ENDED {
		return m
	}
	return nil
}

// copyingStorage reports whether a group's storage move is copying or queued.
func copyingStorage(g *pb.Group) bool {
	return activeStorageMove(g).GetStep() == pb.StorageStep_STORAGE_STEP_COPYING
}

// sharesDisks reports whether a storage move is in the phase that allows a concurrent backup. A mirror can
// neither start nor finish while a backup has its filter in QEMU.
func sharesDisks(g *pb.Group) bool {
	return copyingStorage(g) && g.StorageMove.Shared && !g.StorageMove.Finishing
}

// copiesOn returns the VMs that are moving to or from a volume.
func copiesOn(s *pb.State, volume string) []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		if g := s.Groups[name]; copyingStorage(g) && (g.StorageMove.To == volume || g.StorageMove.From == volume) {
			out = append(out, name)
		}
	}
	return out
}

// refuseVolumeCopying refuses to close a volume while VMs are moving to or from it.
func refuseVolumeCopying(s *pb.State, volume string) *pb.Result {
	names := copiesOn(s, volume)
	if len(names) == 0 {
		return nil
	}
	return refuse(pb.Code_CODE_REFUSED, catalog.VolumeCannotClose.With(volume, WaitsFor(s, names[0], opStorageMove, 0)))
}

func (d *Database) storageMoveStart(c *pb.Command, k *pb.StorageMoveStart) *pb.Result {
	g, to := d.s.Groups[k.Group], d.s.Volumes[k.To]
	switch busy, misfit := d.admit(c, k.Group, opStorageMove), d.refuseMovedPart(g, k); {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Group))
	case g.Type == TypeCluster:
		return refuseCluster(g)
	case g.Type == TypeRole:
		return refuse(pb.Code_CODE_REFUSED, catalog.StorageMoveNeedsVM.With(g.Name))
	case to == nil:
		return notFound(catalog.NoSuchVolume.With(k.To))
	case busy != nil:
		return busy
	case g.Saved != nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.StorageMoveOfSavedVM.With(g.Name))
	case misfit != nil:
		return misfit
	case wantsClosed(to):
		return refuse(pb.Code_CODE_REFUSED, catalog.TargetVolumeClosed.With(k.To))
	case k.Bandwidth > maxRate:
		return refuse(pb.Code_CODE_INVALID, catalog.BandwidthTooHigh.With(uint64(maxRate)))
	case !d.up(g.Owner):
		return refuse(pb.Code_CODE_REFUSED, catalog.OwnerOfVMDown.With(d.nodeName(g.Owner), g.Name))
	case to.Status[g.Owner].GetState() != "direct" && to.Status[g.Owner].GetState() != "redirected":
		return refuse(pb.Code_CODE_REFUSED, catalog.OwnerLacksVolume.With(d.nodeName(g.Owner), k.To, g.Name))
	case !isStopped(g) && !hasMovableProcess(d.s, g):
		return refuse(pb.Code_CODE_REFUSED, catalog.StorageMoveWrongState.With(g.Name, GroupStateOf(g.Status.GetState())))
	}
	d.s.NextMigration++
	g.StorageMove = &pb.StorageMove{
		Id: d.s.NextMigration, From: cmp.Or(k.From, g.Volume), To: k.To, Step: pb.StorageStep_STORAGE_STEP_COPYING, Bandwidth: k.Bandwidth,
		Disk: k.Disk, MovedDisk: k.MovedDisk,
	}
	if k.Disk == "" {
		d.event(c, g.Name, catalog.StorageMoveStarted.With(g.Name, g.Volume, k.To))
	} else {
		d.event(c, g.Name, catalog.DiskMoveStarted.With(path.Base(k.Disk), g.Name, k.From, k.To))
	}
	return &pb.Result{Number: g.StorageMove.Id}
}

// refuseMovedPart returns why the directory or the disk that a command names cannot move, or nil. g may be nil.
func (d *Database) refuseMovedPart(g *pb.Group, k *pb.StorageMoveStart) *pb.Result {
	runsOnLayers := len(g.GetCheckpoints().GetList()) > 0 && isOnline(g)
	switch isDisk := k.Disk != ""; {
	case isDisk != (k.From != "") || isDisk != (k.MovedDisk != ""):
		return refuse(pb.Code_CODE_INVALID, catalog.MovedDiskAbsent.With(k.Group, k.Disk))
	case k.To == cmp.Or(k.From, g.GetVolume()):
		return refuse(pb.Code_CODE_REFUSED, catalog.AlreadyOnNode.With(k.Group, k.To))
	case !isDisk && runsOnLayers && len(g.DiskVolumes) > 0:
		return refuse(pb.Code_CODE_REFUSED, catalog.StorageMoveWithCheckpoints.With(g.Name, g.DiskVolumes[0]))
	case !isDisk:
		return nil
	case runsOnLayers:
		return refuse(pb.Code_CODE_REFUSED, catalog.DiskMoveWithCheckpoints.With(g.Name))
	case k.Home != g.GetVolume():
		return refuse(pb.Code_CODE_STALE, catalog.VMMovedRunAgain.With(k.Group))
	case d.s.Volumes[k.From] == nil:
		return notFound(catalog.NoSuchVolume.With(k.From))
	case wantsClosed(d.s.Volumes[k.From]):
		return refuse(pb.Code_CODE_REFUSED, catalog.VMVolumeInMaintenance.With(k.Group, k.From))
	}
	return nil
}

// describeStorageMove returns which part of a move is not finished.
func describeStorageMove(g *pb.Group) message.Text {
	m := g.StorageMove
	switch m.Step {
	case pb.StorageStep_STORAGE_STEP_UNDOING:
		return catalog.CopyNotRemovedYet.With(g.Name, m.To)
	case pb.StorageStep_STORAGE_STEP_CLEANING:
		return catalog.OldFilesNotRemovedYet.With(g.Name, m.From)
	}
	return catalog.AlreadyMovingToVolume.With(g.Name, m.To)
}

// findStorageMove returns the move that a command names, or a refusal if it has ended.
func (d *Database) findStorageMove(name string, id uint64) (*pb.Group, *pb.StorageMove, *pb.Result) {
	g := d.s.Groups[name]
	if g == nil {
		return nil, nil, notFound(catalog.NoSuchGroup.With(name))
	}
	m := activeStorageMove(g)
	if m == nil || m.Id != id {
		return nil, nil, refuse(pb.Code_CODE_REFUSED, catalog.StorageMoveHasEnded.With(id, name))
	}
	return g, m, nil
}

// storageMoveBegin records that a node has started copying. If a node finds a begun move that it is not
// running, the copy was interrupted.
func (d *Database) storageMoveBegin(k *pb.StorageMoveBegin) *pb.Result {
	g, m, res := d.findStorageMove(k.Group, k.Id)
	switch {
	case res != nil:
		return res
	case m.Step != pb.StorageStep_STORAGE_STEP_COPYING || m.Begun != (k.Finishing || k.Shared):
		return refuse(pb.Code_CODE_REFUSED, describeStorageMove(g))
	case k.Finishing && len(claimsOn(d.s, g.Name)) > 0:
		return refuse(pb.Code_CODE_REFUSED, catalog.SettingsBeingChanged.With(g.Name))
	}
	if a, kept := keepsInQueue(d.s, g, opStorageMove); kept && !m.Begun {
		return refuse(pb.Code_CODE_REFUSED, catalog.VMWaits.With(g.Name, a.describe()))
	}
	m.Begun = true
	m.Finishing = m.Finishing || k.Finishing
	m.Shared = m.Shared || k.Shared
	return ok()
}

// storageMoveSwitch assigns the VM to the new volume, from which it starts the next time. The two copies are
// equal, and the VM writes nothing until it is notified of the switch.
func (d *Database) storageMoveSwitch(c *pb.Command, k *pb.StorageMoveSwitch) *pb.Result {
	g, m, res := d.findStorageMove(k.Group, k.Id)
	switch {
	case res != nil:
		return res
	case g.Epoch != k.Epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, k.Epoch)
	case m.Step != pb.StorageStep_STORAGE_STEP_COPYING || !m.Begun:
		return refuse(pb.Code_CODE_REFUSED, catalog.StaysOnVolume.With(g.Name, m.From, m.CodedReason.Text(m.Reason)))
	case d.s.Volumes[m.To] == nil:
		return notFound(catalog.NoSuchVolume.With(m.To))
	}
	m.Step = pb.StorageStep_STORAGE_STEP_CLEANING
	m.Moved = true
	if m.Disk != "" {
		d.switchDisk(c, g, m)
		return ok()
	}
	g.Volume = m.To
	d.event(c, g.Name, catalog.StorageMoved.With(g.Name, m.To, m.From))
	return ok()
}

// switchDisk commits the new path of a disk. The owner writes it to the VM's directory before it removes the old file, and before each
// start until then. The VM keeps the old volume until the owner releases it.
func (d *Database) switchDisk(c *pb.Command, g *pb.Group, m *pb.StorageMove) {
	if path.IsAbs(m.MovedDisk) {
		g.DiskVolumes = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(g.DiskVolumes), m.To))))
	}
	for _, disk := range g.Checkpoints.GetDisks() {
		if disk.Path == m.Disk {
			disk.Path = m.MovedDisk
		}
	}
	d.event(c, g.Name, catalog.DiskMoved.With(path.Base(m.Disk), g.Name, m.To, m.From))
}

// storageMoveFail cancels a storage move, so that a later switch is refused. Cancelling is possible until the
// switch.
func (d *Database) storageMoveFail(c *pb.Command, k *pb.StorageMoveFail) *pb.Result {
	g, m, res := d.findStorageMove(k.Group, k.Id)
	switch {
	case res != nil:
		return res
	case m.Step == pb.StorageStep_STORAGE_STEP_CLEANING:
		return refuse(pb.Code_CODE_REFUSED, catalog.AlreadyOnNode.With(g.Name, m.To))
	}
	if c.AskedBy != "" { // without a user, the node itself reported the failure
		d.markCancelled(c, g, opStorageMove)
	}
	d.cancelStorageMove(c, g, k.CodedReason.Text(k.Reason))
	return ok()
}

// cancelStorageMove cancels the copying of the files of a group, if it is in progress.
func (d *Database) cancelStorageMove(c *pb.Command, g *pb.Group, reason message.Text) {
	if !copyingStorage(g) {
		return
	}
	m := g.StorageMove
	m.Step = pb.StorageStep_STORAGE_STEP_UNDOING
	m.Reason, m.CodedReason = reason.String(), d.coded(reason)
	d.failTask(g, opStorageMove, reason)
	if !m.Begun {
		m.Step = pb.StorageStep_STORAGE_STEP_ENDED
	}
	if m.Disk == "" {
		d.event(c, g.Name, catalog.StorageMoveFailed.With(g.Name, m.From, m.To, reason))
	} else {
		d.event(c, g.Name, catalog.DiskMoveFailed.With(path.Base(m.Disk), g.Name, m.From, m.To, reason))
	}
}

// storageMoveEnd records that the remaining files were removed, or are left for later.
func (d *Database) storageMoveEnd(c *pb.Command, k *pb.StorageMoveEnd) *pb.Result {
	g, m, res := d.findStorageMove(k.Group, k.Id)
	switch {
	case res != nil:
		return res
	case m.Step == pb.StorageStep_STORAGE_STEP_COPYING:
		return refuse(pb.Code_CODE_REFUSED, describeStorageMove(g))
	}
	if k.Left {
		d.recordLeftover(c, g)
	}
	m.Step = pb.StorageStep_STORAGE_STEP_ENDED
	return ok()
}

// abandonStorageMoves ends the moves with files left on a volume that was removed from the cluster.
func (d *Database) abandonStorageMoves(c *pb.Command, volume string) {
	d.abandonLeftovers(c, volume)
	for _, name := range slices.Sorted(maps.Keys(d.s.Groups)) {
		g := d.s.Groups[name]
		if leftoverVolume(activeStorageMove(g)) == volume {
			g.StorageMove.Step = pb.StorageStep_STORAGE_STEP_ENDED
			d.event(c, name, catalog.StorageMoveLeftVolumeRemoved.With(name, volume))
		}
	}
}

// StorageLeft reports whether a group's last storage move still needs cleanup: QEMU must be told the result,
// and a directory must be removed.
func StorageLeft(g *pb.Group) bool { return leftoverVolume(g.GetStorageMove()) != "" }

// leftoverVolume returns the volume from which the files of a move must be removed, or an empty
// string.
func leftoverVolume(m *pb.StorageMove) string {
	switch m.GetStep() {
	case pb.StorageStep_STORAGE_STEP_UNDOING:
		return m.To
	case pb.StorageStep_STORAGE_STEP_CLEANING:
		return m.From
	}
	return ""
}
