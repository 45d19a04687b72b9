package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/hold"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/node/localdb"
	"quorate/resources/vm"
	"quorate/resources/vm/overlay"
)

// StateTimeout is the part of StateTime that does not depend on the VM's memory.
const StateTimeout = 30 * time.Minute

// save writes a VM's state to its volume. The order is: pause the VM, make the file durable, commit, kill the
// process. If the outcome of the commit is unknown, the process stays paused until RecoverMachine resolves
// it.
func (a *Agent) save(ctx context.Context, act cluster.SaveMachine) error {
	ctx, cancel := a.withTimeout(ctx, a.StateTime(act.Group))
	defer cancel()
	mc := a.Machine(act.Group)
	if mc == nil {
		return nil
	}
	g, err := a.GroupNow(ctx, act.Group)
	if err != nil {
		return err
	}
	if g.Saving.GetId() != act.Save || g.Epoch != act.Epoch || g.Owner != a.ID.NodeID {
		return nil // the local replica was stale
	}
	if _, err := a.Storage.settle(ctx, act.Group); err != nil {
		return err
	}
	folder := filepath.Join(a.Server.Opt.StorageDir, act.Volume, act.Folder)
	path := vm.StatePath(folder, act.Save)
	began := a.now()
	if g.Saving.To != 0 {
		q := a.NewQuick(act.Group, act.Save, a.ID.NodeID, g.Saving.To)
		a.spawn(func() { a.Moves.followQuick(q, path) })
	}
	cmd, err := a.writeState(ctx, mc, act, g.Saving.To, folder, path)
	if err != nil {
		return a.abortSave(ctx, mc, act, err)
	}
	_, err = a.Propose(ctx, cmd)
	switch {
	case localdb.IsRefused(err):
		return a.abortSave(ctx, mc, act, errors.Join(err, a.World.Machines.RemoveState(path)))
	case err != nil:
		return catalog.SaveFailed.Err(act.Group, err)
	}
	a.Log.Info("VM saved", zap.String("name", act.Group), zap.Uint64("save", act.Save), zap.Int64("bytes", cmd.GetGroupSaved().Size),
		zap.Duration("took", a.since(began)))
	return mc.Kill(ctx)
}

// writeState writes a state file, and returns the command that records it. On failure no file remains.
func (a *Agent) writeState(ctx context.Context, mc Machine, act cluster.SaveMachine, to uint64, folder, path string) (*pb.Command, error) {
	a.clearStates(folder, act.Group)
	settings, err := mc.Now(ctx)
	if err != nil {
		return nil, err
	}
	by, err := a.World.Machines.SavedBy(ctx, settings)
	if err != nil {
		return nil, err
	}
	if to != 0 {
		bad, err := a.World.Machines.Misfits(ctx, settings, act.Volume, to)
		if err != nil {
			return nil, err
		}
		if len(bad) > 0 {
			return nil, errors.New(strings.Join(bad, "; "))
		}
	}
	if err := a.checkStateSpace(folder, act.Volume, settings.MemoryMiB); err != nil {
		return nil, err
	}
	// A task that was cancelled by force may have left its disks, with which the saved state could not be resumed.
	if err := a.detachOnce(ctx, act.Group, func(uint64) bool { return true }); err != nil {
		return nil, err
	}
	wctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.spawn(func() { a.watchSave(wctx, cancel, act) })
	hold.At(wctx, "save", act.Group)
	info, err := mc.Save(wctx, path)
	switch {
	case wctx.Err() != nil && ctx.Err() == nil && err == nil: // cancelled when the file was complete
		return nil, errors.Join(context.Cause(wctx), a.World.Machines.RemoveState(path))
	case wctx.Err() != nil && ctx.Err() == nil:
		return nil, context.Cause(wctx)
	case errors.Is(err, unix.ENOSPC):
		return nil, catalog.SaveOutOfSpace.Err(act.Volume, settings.MemoryMiB, err)
	case err != nil:
		return nil, err
	}
	return &pb.Command{Kind: &pb.Command_GroupSaved{GroupSaved: &pb.GroupSaved{
		Name: act.Group, Id: act.Save, Epoch: act.Epoch, NodeEpoch: act.NodeEpoch, Size: info.Size, Crc32C: info.CRC32C, By: by,
	}}}, nil
}

// watchSave aborts a save that has been cancelled in the database.
func (a *Agent) watchSave(ctx context.Context, cancel context.CancelCauseFunc, act cluster.SaveMachine) {
	for {
		next := a.DB.Next()
		over := message.Text{}
		a.DB.View(func(s *pb.State) {
			if g := s.Groups[act.Group]; g.GetSaving().GetId() != act.Save {
				over = cmp.Or(g.GetCodedNotSaved().Text(g.GetNotSaved()), catalog.WasCancelled.With())
			}
		})
		if !over.IsZero() {
			cancel(over.Err())
			return
		}
		if a.waitClosed(ctx, next) != nil {
			return
		}
	}
}

// checkStateSpace checks that a VM's volume has space for its whole memory. The state is as large as the
// memory that the guest has used, which is not known in advance, and it must not take space that the VMs'
// disks are about to need.
func (a *Agent) checkStateSpace(folder, volume string, memoryMiB int64) error {
	free, err := a.World.Machines.Room(folder)
	if err != nil {
		return catalog.SaveSpaceUnknown.Err(err)
	}
	if free < memoryMiB {
		return catalog.SaveNeedsSpace.Err(volume, memoryMiB, free)
	}
	return nil
}

// abortSave commits the end of a failed save, and resumes the VM. If that fails, RecoverMachine takes over.
func (a *Agent) abortSave(ctx context.Context, mc Machine, act cluster.SaveMachine, why error) error {
	ctx = context.WithoutCancel(ctx)
	if _, err := a.Propose(ctx, cluster.EndSave(act.Group, act.Save, message.OfError(why))); err != nil && !localdb.IsRefused(err) {
		return errors.Join(why, err)
	}
	// The save can no longer be committed, but it may have been committed already.
	g, err := a.GroupNow(ctx, act.Group)
	if err != nil {
		return errors.Join(why, err)
	}
	if g.Saved != nil || g.Owner != a.ID.NodeID || g.Epoch != act.Epoch {
		return why
	}
	return errors.Join(catalog.SaveFailed.Err(act.Group, why), mc.Cont(ctx))
}

// restore resumes a VM from its saved state. The order is: load the state paused, commit that the state is
// consumed, remove the file, run. The file is removed first so that another incarnation of the cluster, which
// may lack the commit, cannot resume from the state after the disk has changed.
func (a *Agent) restore(ctx context.Context, folder string, act cluster.StartMachine, attempt uint64) (Machine, error) {
	var saved *pb.SavedState
	var volume string
	a.DB.View(func(s *pb.State) {
		volume = s.Groups[act.Group].GetVolume()
		if have := s.Groups[act.Group].GetSaved(); have.GetId() == act.Saved {
			saved = proto.Clone(have).(*pb.SavedState)
		}
	})
	if saved == nil {
		return nil, catalog.SavedStateDiscarded.Err(act.Saved)
	}
	bad, err := a.World.Machines.Unsuited(ctx, act.Group, volume, saved.By, a.ID.NodeID)
	if err == nil && len(bad) > 0 {
		err = catalog.SavedStateUnfit.Err(message.ListOf(bad, "; "))
	}
	if err != nil {
		return nil, err
	}
	path := vm.StatePath(folder, saved.Id)
	if saved.Revert != 0 {
		path = overlay.StatePath(folder, saved.Revert)
	}
	loading, end := a.whileStartWanted(ctx, act.Group)
	defer end()
	mc, err := a.World.Machines.Restore(loading, folder, path, vm.StateInfo{Size: saved.Size, CRC32C: saved.Crc32C})
	if err != nil {
		return nil, causeOr(loading, err)
	}
	err = a.checkEpoch(ctx, act.NodeEpoch)
	if err == nil {
		err = a.commitResume(ctx, act, attempt)
	}
	if err == nil {
		err = a.World.Machines.UseUp(path)
	}
	if err == nil {
		err = mc.Cont(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, mc.Kill(a.Ctx))
	}
	a.guests.markClockLate(mc)
	if err := mc.Announce(ctx); err != nil {
		a.Log.Warn("cannot announce the VM's new location to the network", zap.String("machine", act.Group), zap.Error(err))
	}
	return mc, nil
}

// errStartCancelled aborts the loading of a saved state. The state is kept.
var errStartCancelled = catalog.StartCancelled.Err()

// whileStartWanted returns a context that is cancelled when the VM should no longer start.
func (a *Agent) whileStartWanted(ctx context.Context, name string) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	a.spawn(func() {
		for ctx.Err() == nil {
			next := a.DB.Next()
			a.DB.View(func(s *pb.State) {
				if s.Groups[name].GetDesire() != pb.Desire_DESIRE_STARTED {
					cancel(errStartCancelled)
				}
			})
			_ = a.waitClosed(ctx, next)
		}
	})
	return ctx, func() { cancel(nil) }
}

// Unsuited lists why a node cannot resume a saved VM.
func (a *Agent) Unsuited(ctx context.Context, name, volume string, by *pb.SavedBy, node uint64) ([]string, error) {
	var memory uint64
	a.DB.View(func(s *pb.State) { memory = s.Groups[name].GetMemoryMib() })
	there, err := a.FactsAt(ctx, node, &apipb.MigrationFactsRequest{Networks: by.GetNetworks(), CpuModel: by.GetCpuModel()})
	if err != nil {
		return nil, err
	}
	needs := migration.Needs{
		Name: name, MemoryMiB: int64(memory), CPUModel: by.GetCpuModel(), MachineType: by.GetMachineType(), Volume: volume,
		Networks: by.GetNetworks(),
	}
	return message.Strings(faults(migration.Check(needs, factsOfSave(by), factsOf(there)))), nil
}

// factsOfSave describes the node that has saved a state, as it was then.
func factsOfSave(by *pb.SavedBy) migration.NodeFacts {
	return factsOf(&apipb.MigrationFactsResponse{
		Name: by.GetNode(), Kvm: by.GetKvm(), CpuVendor: by.GetCpuVendor(), CpuFamily: by.GetCpuFamily(), CpuModelNumber: by.GetCpuModelNumber(),
		QemuVersion: by.GetQemuVersion(),
		Cpu:         &apipb.CpuVerdict{Known: true, Missing: by.GetCpuMissing(), Features: by.GetCpuFeatures()},
	})
}

// FactsAt returns a node's migration facts for a VM with the given networks and CPU model.
func (a *Agent) FactsAt(ctx context.Context, node uint64, ask *apipb.MigrationFactsRequest) (*apipb.MigrationFactsResponse, error) {
	if node == a.ID.NodeID {
		return a.MigrationFacts(ctx, ask)
	}
	ctx, cancel := context.WithTimeout(ctx, FactsTimeout)
	defer cancel()
	r, done, err := a.RemoteTo(node)
	if err != nil {
		return nil, err
	}
	defer done()
	there, err := r.MigrationFacts(ctx, connect.NewRequest(ask))
	if err != nil {
		return nil, explainSilence(r.Name, err)
	}
	return there.Msg, nil
}

// commitResume commits that a saved state is consumed. It retries until the outcome is known.
func (a *Agent) commitResume(ctx context.Context, act cluster.StartMachine, attempt uint64) error {
	cmd := &pb.Command{Kind: &pb.Command_GroupResume{GroupResume: &pb.GroupResume{
		Name: act.Group, Id: act.Saved, Epoch: act.Epoch, NodeEpoch: act.NodeEpoch, Attempt: attempt,
	}}}
	_, err := a.Propose(ctx, cmd)
	for err != nil && !localdb.IsRefused(err) && ctx.Err() == nil {
		_, err = a.ProposeAgain(ctx, cmd)
	}
	return err
}

// clearStates removes the files left by crashed saves of a VM, and by interrupted discards.
func (a *Agent) clearStates(folder, name string) {
	a.ReportJob("removing old saved states of "+name, name, a.SweepStates(folder, name))
}

// SweepStates removes a VM's state files except the one recorded in the database. Files newer than the local
// replica are kept.
func (a *Agent) SweepStates(folder, name string) error {
	var keep, last uint64
	a.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		keep, last = max(g.GetSaved().GetId(), g.GetSaving().GetId()), s.NextSave
	})
	if last == 0 {
		return nil
	}
	return errors.Join(a.World.Machines.SweepStates(folder, keep, last), a.sweepRevertState(folder, name))
}

// sweepRevertState removes the memory that the last revert has provided, unless the VM is still to resume from it.
// The file's number comes from the directory's own index, so it is never that of a checkpoint in that directory.
func (a *Agent) sweepRevertState(folder, name string) error {
	index, err := a.Checkpoints.Folders.Index(a.Ctx, folder)
	revert := index.GetReverted()
	if err != nil || revert == 0 {
		return nil //nolint:nilerr // the VM's start reports an unreadable index
	}
	var obsolete bool
	a.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		// A replica that lacks this revert cannot tell whether its memory is needed.
		obsolete = g == nil || g.Checkpoints.GetReverted() == revert && g.Saved.GetRevert() != revert
	})
	if !obsolete {
		return nil
	}
	if err := a.World.Machines.RemoveState(overlay.StatePath(folder, revert)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
