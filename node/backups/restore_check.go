package backups

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/provision"
	"quorate/node/provision/quota"
	"quorate/resources/vm"
)

// describeRestore reserves the quota for a VM, and lists in the update what would be lost. Nothing is written.
func (r reading) describeRestore(ctx context.Context, p vm.FromPoint, to *apipb.BackupUpdate) (plan provision.Plan, err error) {
	settings, _, files, err := p.Settings()
	if err != nil {
		return plan, withRPCCode(err)
	}
	if err := quota.Admit(ctx, quota.Demand{Machine: to.Name, Tags: settings.Tags, Size: quota.SizeOf(settings)}); err != nil {
		return plan, err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if _, stored := p.Sizes[name]; !stored {
			to.EmptyDisks = append(to.EmptyDisks, filepath.Base(files[name]))
		}
	}
	plan = provision.Plan{
		Origin: catalog.RestorePointOfVM.With(r.ID, r.Machine), Identity: &settings, MayShare: true,
		IfShared: catalog.RestoreIdentityAdvice.With(),
		IfFull:   catalog.RestoreSpaceAdvice.With(),
	}
	restored := vm.Place{Settings: settings, Folder: p.Folder}
	if to.Replaces {
		plan.IfFull = catalog.ReplaceSpaceAdvice.With(to.Name)
		if err := r.describeReplacement(restored, to); err != nil {
			return plan, err
		}
	}
	if plan.Bytes, err = r.store.DataSize(ctx, r.reading(r.key)); err != nil {
		return plan, withRPCCode(r.recordIfDamaged(ctx, err))
	}
	// Only the sum of the data is known, so this is the least that remains for the directory. A full volume fails the restore cleanly.
	for _, d := range restored.Annexed() {
		plan.Bytes = max(plan.Bytes-d.Size, 0)
	}
	return plan, nil
}

func (r reading) describeReplacement(restored vm.Place, to *apipb.BackupUpdate) error {
	if err := r.m.Agent.PrepareTrash(to.Volume); err != nil {
		return rpcerr.Refused(err)
	}
	to.TrashKeepMs = r.m.Agent.TrashKeep().Milliseconds()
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
