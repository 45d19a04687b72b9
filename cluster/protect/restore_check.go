package protect

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/cluster/internal/quota"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/resources/vm"
)

// checkRestore refuses a restore that could not complete, or whose VM could not replace the existing one. It
// lists in the update what would be lost. Nothing is written.
func (r reading) checkRestore(ctx context.Context, p vm.FromPoint, to *apipb.BackupUpdate) error {
	settings, _, files, err := p.Settings()
	if err != nil {
		return withRPCCode(err)
	}
	if err := quota.Admit(ctx, quota.Demand{Machine: to.Name, Tags: settings.Tags, Size: quota.SizeOf(settings)}); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if _, stored := p.Sizes[name]; !stored {
			to.EmptyDisks = append(to.EmptyDisks, filepath.Base(files[name]))
		}
	}
	if to.Replaces {
		if err := r.checkReplacement(vm.Place{Settings: settings, Folder: p.Folder}, to); err != nil {
			return err
		}
	}
	need, err := r.store.DataSize(ctx, r.reading(r.key))
	if err != nil {
		return withRPCCode(r.recordIfDamaged(ctx, err))
	}
	// Only the sum of the data is known, so this is the least that remains for the directory. A full volume fails the restore cleanly.
	for _, d := range (vm.Place{Settings: settings, Folder: p.Folder}).Annexed() {
		need = max(need-d.Size, 0)
	}
	free, err := r.m.Bin(to.Volume).AvailableFor(need)
	if err != nil || free >= need {
		return err
	}
	remedy := "free some space, or restore to another volume with --to"
	if to.Replaces {
		remedy = fmt.Sprintf("the current disks stay until the restore is complete. Free some space, restore to another volume with --as and "+
			"--to, or delete the VM first with `clusterctl vm delete %s`", shell.Quote(to.Name))
	}
	return rpcerr.Refusedf("the restore point %s of %s has %d MiB of data, and %s has %d MiB free, so nothing was changed: %s",
		r.ID, r.Machine, (need+1<<20-1)>>20, to.Volume, free>>20, remedy)
}

func (r reading) checkReplacement(restored vm.Place, to *apipb.BackupUpdate) error {
	if other, shared := r.m.SharedWithOthers(restored, to.Name); other != "" {
		return rpcerr.Refusedf("the restore point has %s, which %s has now: restore with --as NAME and without --keep-identity, "+
			"or change %[2]s first", shared, other)
	}
	if path, user := r.m.UsedByOthers(to.Name, restored.Folder); path != "" {
		return rpcerr.Refusedf("%s uses %s, which would be replaced with %s: give it a file of its own first", user, path, to.Name)
	}
	if err := r.m.PrepareTrash(to.Volume); err != nil {
		return rpcerr.Refusedf("%w", err)
	}
	to.TrashKeepMs = r.m.TrashKeep().Milliseconds()
	present, _ := vm.Load(restored.Folder) // its directory may be lost
	for _, d := range present.Disks {
		// A restore gives a disk of the point another name if it was a qcow2 image, or outside the directory.
		if _, has := r.Disk(d.Path); !has &&
			!slices.ContainsFunc(restored.Disks, func(o vm.Disk) bool { return o.Path == filepath.Clean(d.Path) }) {
			to.DroppedDisks = append(to.DroppedDisks, d.Path)
		}
	}
	return nil
}
