package vmimport

import (
	"context"
	"errors"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/node/member"
	"quorate/resources/vm"
)

// Opened is a VM with the hardware that an import would give it, and its open files. It has no place in the cluster: its name is
// not checked, and its NICs have their former networks.
type Opened struct {
	Settings vm.Settings
	// Images has an image for each disk of the settings.
	Images []vm.Image
	// Suspended is true if the disks lack what the VM has in its saved memory.
	Suspended bool

	files *importer
}

// Names returns the names of the VMs that the files of a request describe.
func Names(ctx context.Context, m *member.Member, r *apipb.VmImportRequest) ([]string, error) {
	files, err := newImporter(ctx, m, r)
	if err != nil {
		return nil, err
	}
	defer files.end()
	err = files.read(r.Files)
	return files.names(), err
}

// Open opens the VM of a request, so that it can run from its files. It does not compare them with a manifest.
func Open(ctx context.Context, m *member.Member, r *apipb.VmImportRequest) (*Opened, error) {
	files, err := newImporter(ctx, m, r)
	if err != nil {
		return nil, err
	}
	o := &Opened{files: files}
	if err = o.read(ctx, m, r); err == nil {
		err = o.measure(ctx)
	}
	if err != nil {
		o.Close()
		return nil, err
	}
	return o, nil
}

// Close closes the files. o may be nil.
func (o *Opened) Close() {
	if o != nil {
		o.files.end()
	}
}

func (o *Opened) read(ctx context.Context, m *member.Member, r *apipb.VmImportRequest) error {
	if err := o.files.read(r.Files); err != nil {
		return err
	}
	if count := len(o.files.machines); count > 1 && r.Vm == "" {
		return catalog.RehearsalNeedsOneVM.Err(count)
	}
	a, err := adopt(ctx, m, o.files, r)
	if err != nil {
		return err
	}
	o.Settings, o.Images = a.settings, a.images
	o.Suspended = a.was.SavedState != ""
	var described apipb.VmImportResponse
	describeImport(&described, a.was, o.Settings, &apipb.VmImportRequest{DiscardState: true})
	if len(described.Needs) > 0 {
		return errors.New(strings.Join(described.Needs, "; "))
	}
	return nil
}

// measure gives the disks the sizes of their images.
func (o *Opened) measure(ctx context.Context) (err error) {
	for i, image := range o.Images {
		if image.Packed != nil {
			return catalog.RehearsedImagePacked.Err(image.Name)
		}
		if image.File == nil {
			continue
		}
		if o.Settings.Disks[i].Size, err = image.Measure(ctx); err != nil {
			return err
		}
	}
	return nil
}
