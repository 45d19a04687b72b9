package backups

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/effect"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/provision"
	"quorate/node/provision/quota"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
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
		if _, stored := p.Sizes[name]; !stored && p.Present[name].Path == "" {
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
		if err := r.describeReplacement(restored, slices.Collect(maps.Values(p.Present)), to); err != nil {
			return plan, err
		}
	}
	if plan.Bytes, err = r.store.DataSize(ctx, r.reading(r.key)); err != nil {
		return plan, withRPCCode(r.recordIfDamaged(ctx, err))
	}
	for _, d := range p.Present {
		plan.Bytes += trash.SpaceOf(restored.PathOf(d))
	}
	// Only the sum of the data is known, so this is the least that remains for the directory. A full volume fails the restore cleanly.
	for _, d := range restored.Annexed() {
		plan.Bytes = max(plan.Bytes-d.Size, 0)
	}
	return plan, nil
}

func (r reading) describeReplacement(restored vm.Place, kept []vm.Disk, to *apipb.BackupUpdate) error {
	if err := r.m.Agent.PrepareTrash(to.Volume); err != nil {
		return rpcerr.Refused(err)
	}
	to.TrashKeepMs = r.m.Agent.TrashKeep().Milliseconds()
	present, _ := vm.Load(restored.Folder) // its directory may be lost
	for _, d := range present.Disks {
		// A restore gives a disk of the point another name if it was a qcow2 image, or outside the directory.
		if _, has := r.Disk(d.Path); !has && !slices.Contains(kept, d) &&
			!slices.ContainsFunc(restored.Disks, func(o vm.Disk) bool { return o.Path == filepath.Clean(d.Path) }) {
			to.DroppedDisks = append(to.DroppedDisks, d.Path)
		}
	}
	return nil
}

// withPresentDisks keeps those of the VM's own disks that exist nowhere else: they were excluded from its restore point, or added later.
func (r reading) withPresentDisks(p vm.FromPoint) (vm.FromPoint, error) {
	wanted, err := p.Original()
	if err != nil {
		return p, withRPCCode(err)
	}
	current, known := member.PlaceOf(p.Folder), len(wanted.Disks)
	if !strings.EqualFold(current.UUID, wanted.UUID) {
		return p, nil
	}
	p.Present = map[string]vm.Disk{}
	for _, present := range current.Disks {
		i := slices.IndexFunc(wanted.Disks, func(d vm.Disk) bool {
			named, _ := changes.Counterpart(current.Settings, d)
			return named == present || d.Serial != "" && d.Serial == present.Serial
		})
		path := present.Path
		if i >= 0 {
			path = wanted.Disks[i].Path
		}
		if _, stored := p.Sizes[path]; stored {
			continue
		}
		if err := r.m.ReachesDisks(vm.Place{Name: current.Name, Disks: []vm.Disk{present}, Folder: p.Folder}); err != nil {
			return p, err
		}
		if _, err := os.Lstat(current.PathOf(present)); errors.Is(err, fs.ErrNotExist) {
			continue // a lost disk may be the reason for the restore
		} else if err != nil {
			return p, err
		}
		// Only the disk's own file is copied. The database does not know the checkpoints of a VM that is not highly available.
		if overlays, err := vm.OverlaysIn(p.Folder); err != nil {
			return p, err
		} else if len(overlays[present.Path]) > 0 {
			return p, rpcerr.Refused(catalog.RestoreOverCheckpoints.Err(current.Name))
		}
		p.Present[path] = present
		if i < 0 {
			present.Slot = wanted.FreeSlot(cmp.Or(present.Bus, vm.VirtIO))
			wanted.Disks = append(wanted.Disks, present)
		}
	}
	if len(wanted.Disks) == known {
		return p, nil
	}
	return p.WithSettings(func(vm.Settings) (vm.Settings, error) { return wanted, nil })
}

// restoreEffects returns what the plan of a restore has found.
func restoreEffects(to *apipb.BackupUpdate) (effects []*apipb.EffectInfo) {
	machine := effect.VM(to.Name)
	for _, disk := range to.EmptyDisks {
		effects = append(effects, machine.With(effect.LeftOut, catalog.EffectEmptyDisk.With(disk)))
	}
	for _, disk := range to.DroppedDisks {
		effects = append(effects, machine.Part(effect.Removed, effect.ObjectDisk, disk))
	}
	if to.Twin != "" {
		effects = append(effects, machine.With(effect.Warning, catalog.EffectTwinOnNetwork.With(to.Twin)))
	}
	if to.Warning != "" {
		effects = append(effects, machine.With(effect.Warning, to.CodedWarning.Text(to.Warning)))
	}
	return effects
}
