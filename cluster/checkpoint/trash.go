package checkpoint

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/trash"
	"quorate/resources/vm"
	"quorate/resources/vm/overlay"
)

// A revert discards the top layer. That layer and the checkpoint below it are the whole previous state,
// so the trash gets the layer, and a later revert to that checkpoint can use it instead of an empty one.
//
// The layer goes to the trash after the revert is committed, when the machine can never write to it again,
// and before the index in the directory is replaced, which says what the layer was. A crash repeats the step.

// TrashID returns the ID of the entry that a revert of a machine makes in the trash. base is the checkpoint
// on which the discarded state is based.
func TrashID(machine string, base *pb.Checkpoint, revert uint64) string {
	return trash.IDFor(fmt.Sprint(machine, "/", base.GetId(), "/", base.GetAtMs(), "/", revert))
}

// BaseOf returns the checkpoint on which an entry of the trash is based, or nil if that was deleted.
func BaseOf(cp *pb.Checkpoints, e trash.Entry) *pb.Checkpoint {
	usable := cluster.UsableCheckpoints(cp)
	if i := slices.IndexFunc(usable, func(c *pb.Checkpoint) bool { return c.Id == e.Checkpoint.ID && c.AtMs == e.Checkpoint.AtMS }); i >= 0 {
		return usable[i]
	}
	return nil
}

// keepDiscarded puts the state that the index of a directory still describes into the trash.
func (s Server) keepDiscarded(ctx context.Context, folder string, cp *pb.Checkpoints) error {
	was, err := s.Index(ctx, folder)
	if err != nil || was == nil || s.Discard == nil {
		return err
	}
	base := cluster.CheckpointOf(cp, was.Current)
	inUse := was.Top == cp.Top || slices.ContainsFunc(cp.List, func(c *pb.Checkpoint) bool { return c.Layer == was.Top })
	if base == nil || base.Deleted || !base.Complete || inUse {
		return nil
	}
	name := filepath.Base(folder)
	settings, _ := vm.Load(folder) // without its UUID the machine is found by its name
	s.Discard(folder, trash.Entry{
		ID: TrashID(name, base, cp.Reverted), Kind: trash.Reverted, Machine: name, UUID: settings.UUID,
		Checkpoint: trash.CheckpointInfo{ID: base.Id, AtMS: base.AtMs, Name: base.Name},
	}, func(content string) error { return DisksOf(folder, was).ExportLayer(was.Top, content) })
	return nil
}

// forgetRestored deletes the entry of the trash whose files have become the top layer: the machine is
// about to write to them.
func forgetRestored(folder string, cp *pb.Checkpoints) error {
	bin := trash.Bin{Volume: filepath.Dir(folder)}
	entries, _ := bin.List() // nothing can have been restored from a trash that is unreadable
	for _, e := range entries {
		if e.Kind == trash.Reverted && DisksOf(folder, cp).SharesLayer(cp.Top, bin.Content(e.ID)) {
			if err := bin.Delete(e.ID); err != nil && bin.Has(e.ID) {
				return err
			}
		}
	}
	return nil
}

// finishRevert does what belongs to a committed revert before the machine can start.
func (s Server) finishRevert(ctx context.Context, folder string, cp *pb.Checkpoints) error {
	if err := s.keepDiscarded(ctx, folder, cp); err != nil {
		return err
	}
	tpm := cp.Current
	if overlay.HasTPM(folder, cp.Reverted) { // it came from the trash
		if err := forgetRestored(folder, cp); err != nil {
			return err
		}
		tpm = cp.Reverted
	}
	return overlay.RestoreTPM(folder, tpm, folder)
}

// revertLayer makes the layer and the other files with which a machine continues after a revert.
func revertLayer(ctx context.Context, folder string, cp *pb.Checkpoints, to *pb.Checkpoint) error {
	r, disks := cp.Request, DisksOf(folder, cp)
	if volume, id, restores := strings.Cut(r.Trash, "/"); restores {
		bin := trash.Bin{Volume: filepath.Join(filepath.Dir(filepath.Dir(folder)), volume)}
		if !bin.Has(id) {
			return fmt.Errorf("%s: %w", id, trash.ErrNoEntry)
		}
		return disks.ImportLayer(ctx, bin.Content(id), r.Id, to.Layer)
	}
	err := disks.NewLayer(ctx, r.Id, to.Layer)
	if err == nil && to.Memory != nil && !r.WithoutMemory {
		err = overlay.LinkState(folder, to.Id, r.Id)
	}
	return err
}
