package sites

import (
	"path/filepath"

	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources/vm"
)

// withPermittedFiles removes from a peer's settings the boot files that the peer may not give to a VM here. The settings will belong to
// root, and such settings can name any file of a node.
func (k *vmBuilder) withPermittedFiles(p vm.FromPoint) (vm.FromPoint, error) {
	original, err := p.Original()
	if err != nil {
		return p, err
	}
	permitted := original
	changed := false
	for _, path := range []*string{&permitted.ISO, &permitted.Drivers, &permitted.Kernel, &permitted.Initrd} {
		if *path == "" || filepath.IsLocal(*path) { // a new directory has only the files of the restore point
			continue
		}
		if err := k.m.Server.CheckFileFromPeer(*path); err != nil {
			k.reportStep(catalog.StepFileMissing.With(original.Name, *path, message.OfError(err)))
			*path = ""
			changed = true
		}
	}
	if !changed {
		return p, nil
	}
	if permitted.Kernel == "" {
		permitted.Initrd, permitted.Append = "", ""
	}
	return p.WithSettings(func(vm.Settings) (vm.Settings, error) { return permitted, nil })
}
