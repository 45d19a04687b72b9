package backups

import (
	"context"
	"slices"

	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

func (r reading) guestSettings(ctx context.Context) (vm.Settings, error) {
	files, err := r.store.Files(ctx, r.reading(r.key))
	if err != nil {
		return vm.Settings{}, withRPCCode(r.recordNewDamage(ctx, err))
	}
	settings, err := vm.FromPoint{Folder: r.Machine, Files: files}.Original()
	if err != nil {
		return settings, withRPCCode(err)
	}
	return settings, nil
}

// guestDisks returns the disks of a restore point that a user has named, or all that its guest had.
func (r reading) guestDisks(ctx context.Context, named ...string) (disks []vm.Disk, err error) {
	settings, err := r.guestSettings(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range settings.Disks {
		if _, stored := r.Disk(d.Path); stored && d.Bus != vm.Flash && len(named) == 0 {
			disks = append(disks, d)
		}
	}
	for _, name := range named {
		d, err := changes.DiskNamed(settings, name)
		if err != nil {
			return nil, rpcerr.NotFound(catalog.PointWithCause.Err(r.ID, r.Machine, err))
		} else if _, stored := r.Disk(d.Path); !stored {
			return nil, rpcerr.NotFound(catalog.DiskLeftOut.Err(d.Path, r.ID, r.Machine))
		}
		if !slices.Contains(disks, d) {
			disks = append(disks, d)
		}
	}
	return disks, nil
}
