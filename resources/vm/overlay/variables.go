package overlay

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"quorate/internal/bounded"
	"quorate/resources/vm"
	"quorate/resources/vm/qemuimg"
)

// ReadVariables returns the UEFI variables that are in a disk as of these layers. The VM may be running.
func (d Disks) ReadVariables(ctx context.Context, variables vm.Disk, layers []uint64) ([]byte, error) {
	disk := slices.IndexFunc(d.All, func(other vm.Disk) bool { return other.Path == variables.Path })
	if disk < 0 || len(layers) < 2 {
		return vm.ReadVariables(d.Folder, variables)
	}
	if d.All[disk].Size > vm.MaxVariables {
		return nil, fmt.Errorf("%s is too large for UEFI variables", variables.Path)
	}
	flat, err := os.CreateTemp("", "quorate-variables-")
	if err != nil {
		return nil, err
	}
	defer flat.Close()
	defer func() { _ = os.Remove(flat.Name()) }() // the system cleans its temporary directory
	img, err := d.image(disk, layers, 0)
	if err != nil {
		return nil, err
	}
	// The guest's QEMU can write the size in an overlay's header, so dd limits the copy.
	err = qemuimg.Command{
		Args: []string{
			"dd", "-U", "-O", "raw", "--image-opts", "if=" + img.options, "of=/flat", "bs=64k", fmt.Sprint("count=", vm.MaxVariables>>16),
		},
		Files: append(slices.Clone(img.files), qemuimg.File{Name: "flat", File: flat, Writable: true}),
	}.Run(ctx)
	if err = errors.Join(err, img.close()); err != nil {
		return nil, fmt.Errorf("read %s: %w", variables.Path, err)
	}
	return bounded.Read(flat, vm.MaxVariables)
}
