package changes

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/host/files/beneath"
	"quorate/host/files/durable"
	"quorate/internal/catalog"
	"quorate/resources/vm"
)

// completed returns the change with the values that derive from the VM's directory: the name of a new file,
// or the format and size of an existing file.
func (c AddDisk) completed(folder string, s vm.Settings) (AddDisk, error) {
	if c.Path == "" {
		c.Format, c.blank = "raw", true
		path, err := newDiskPath(vm.Place{Settings: s, Folder: folder}, c.Volume)
		c.Path = path
		return c, err
	}
	if path := filepath.Clean(c.Path); vm.IsAnnexed(folder, path) {
		c.Path = path
		return c.measured(vm.OpenAnnexed(folder, path, os.O_RDONLY))
	}
	named := c.Path
	if rel, err := filepath.Rel(folder, c.Path); err == nil && filepath.IsAbs(c.Path) {
		c.Path = rel
	}
	c.Path = filepath.Clean(c.Path)
	base := filepath.Base(c.Path)
	if !filepath.IsLocal(c.Path) || strings.HasPrefix(base, ".") || base == filepath.Base(vm.SettingsPath(folder)) ||
		filepath.Ext(base) == ".state" {
		return c, catalog.DiskFileOutside.Err(ErrRefused, named, folder)
	}
	f, err := beneath.Open(folder, c.Path, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return c, catalog.DiskFileMissing.Err(ErrRefused, c.Path, folder)
	}
	return c.measured(f, err)
}

// newDiskPath returns the path for the settings of a new disk on a volume. No other disk of the VM has the same file name, so that
// commands can name it by that.
func newDiskPath(p vm.Place, volume string) (string, error) {
	dir := p.DirectoryOn(volume)
	for n := 0; ; n++ {
		name := fmt.Sprintf("disk%d.raw", n)
		_, err := os.Lstat(filepath.Join(dir, name))
		switch {
		case err == nil, slices.ContainsFunc(p.Disks, func(d vm.Disk) bool { return filepath.Base(d.Path) == name }):
		case !errors.Is(err, fs.ErrNotExist):
			return "", err
		case dir == p.Folder:
			return name, nil
		default:
			return filepath.Join(dir, name), nil
		}
	}
}

// measured returns the change with the format and the size of its file, which was opened with this result.
func (c AddDisk) measured(f *os.File, err error) (AddDisk, error) {
	if err != nil {
		return c, catalog.WithCause.Err(ErrRefused, err)
	}
	defer f.Close()
	if c.Format, err = formatOf(f, c.Path, c.Format); err == nil {
		c.Size, err = vm.ReadSize(f, c.Format)
	}
	if err != nil {
		return c, catalog.ThreeParts.Err(ErrRefused, c.Path, err)
	}
	return c, nil
}

// formatOf is the format of a disk's file. The contents do not decide it: the guest of a raw disk
// could write the header of another format there, with a base image.
func formatOf(f *os.File, name, format string) (string, error) {
	if format != "" {
		return strings.ToLower(format), nil
	}
	if strings.EqualFold(filepath.Ext(name), ".qcow2") {
		return "qcow2", nil
	}
	if _, err := vm.ReadSize(f, "qcow2"); err == nil {
		return "", catalog.DiskFormatAmbiguous.Err()
	}
	return "raw", nil
}

// located returns the change with whether the disk of the VM in folder is annexed.
func (c RemoveDisk) located(folder string, s vm.Settings) RemoveDisk {
	if d, err := diskNamed(&s, c.Disk); err == nil {
		c.annexed = vm.IsAnnexed(folder, d.Path)
	}
	return c
}

// checkSize returns an error if a disk cannot become as large as requested.
func (c GrowDisk) checkSize(h *vm.Host, folder string, s vm.Settings) error {
	d, err := diskNamed(&s, c.Disk)
	if err != nil {
		return catalog.WithCause.Err(ErrRefused, err)
	}
	size, err := h.SizeOf(folder, *d)
	if err == nil && vm.DiskSize(c.Size) < size {
		err = catalog.DiskCannotShrink.Err(sizeText(size), sizeText(c.Size))
	}
	if err != nil {
		return catalog.ThreeParts.Err(ErrRefused, d.Path, err)
	}
	return nil
}

// createDisk durably makes an empty disk for a path in the settings. undo removes it, also after an error.
func createDisk(folder, path string, size int64) (undo func() error, err error) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(folder, path)
	} else if err := vm.MakeAnnex(path); err != nil {
		return nil, err
	}
	f, err := beneath.File(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o640)
	if err != nil {
		vm.PruneAnnex(path)
		return nil, err
	}
	err = errors.Join(f.Truncate(size), f.Sync(), f.Close(), durable.SyncDir(filepath.Dir(path)))
	return func() error { defer vm.PruneAnnex(path); return os.Remove(path) }, err
}

// deleteDisk removes the file of a disk that no VM uses any more.
func deleteDisk(folder string, s vm.Settings, d vm.Disk, trash Discarder) error {
	name := d.Path
	if vm.IsAnnexed(folder, d.Path) {
		folder, name = filepath.Split(d.Path)
		defer vm.PruneAnnex(d.Path)
	}
	root, err := beneath.Root(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.Lstat(name); err == nil && trash != nil { // os.Root follows no link out of the directory
		if kept, err := trash.Discard(s, d, filepath.Join(folder, name)); err != nil {
			return catalog.DiskFileStays.Err(d.Path, err)
		} else if kept {
			return nil
		}
	}
	if err := root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return catalog.DiskFileNotDeleted.Err(d.Path, err)
	}
	return nil // it need not be durable: after a crash, there is a file that nothing uses
}

// refuseWithCheckpoints refuses a change after which the checkpoints of the VM in folder would not
// fit its disks.
func refuseWithCheckpoints(folder string, c Change) error {
	switch c.(type) {
	case AddDisk, GrowDisk, RemoveDisk:
	default:
		return nil
	}
	overlays, err := vm.OverlaysIn(folder)
	if err == nil && len(overlays) > 0 {
		err = catalog.CheckpointsNeedDisks.Err(ErrRefused, filepath.Base(folder))
	}
	return err
}
