package changes

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"uuid"

	"quorate/host/files/durable"
	"quorate/internal/catalog"
	"quorate/resources/vm"
)

// unfinishedDisk is the file to which a disk is restored. The next restore of a disk removes what a crash has left.
const unfinishedDisk = ".making-disk"

// RestoreDisk gives a VM that is off a disk from a restore point.
type RestoreDisk struct {
	// Disk is the disk in the settings of the restore point.
	Disk vm.Disk
	// Replace puts it in the place of its Counterpart. Otherwise it is added.
	Replace bool
	// Write durably creates the raw file. The VM is unchanged until it has returned.
	Write func(path string) error
	// Trash is as in RemoveDisk.
	Trash Discarder
}

// Counterpart returns the disk of a VM that is a later version of a disk in a restore point. It may have moved to another volume.
func Counterpart(s vm.Settings, of vm.Disk) (vm.Disk, bool) {
	d, err := DiskNamed(s, of.Path)
	return d, err == nil
}

// To restores the disk to the VM in folder, and returns its path in the settings.
func (c RestoreDisk) To(folder string) (path string, err error) {
	was, err := vm.Load(folder)
	if err == nil {
		err = refuseWithCheckpoints(folder, AddDisk{})
	}
	if err != nil {
		return "", err
	}
	old, replaces := Counterpart(was, c.Disk)
	replaces = replaces && c.Replace
	owned := replaces && (filepath.IsLocal(old.Path) || vm.IsAnnexed(folder, old.Path))
	path = old.Path
	if !owned || old.Format != "raw" {
		if path, err = newDiskPath(vm.Place{Settings: was, Folder: folder}, ""); err != nil {
			return "", err
		}
	}
	next, err := c.settings(was, old, replaces, path)
	if err != nil {
		return "", err
	}
	file := path
	if !filepath.IsAbs(file) {
		file = filepath.Join(folder, path)
	}
	unfinished := filepath.Join(filepath.Dir(file), unfinishedDisk)
	if err := os.Remove(unfinished); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	defer os.Remove(unfinished) //nolint:errcheck // it is gone after a success
	if err := c.Write(unfinished); err != nil {
		return "", err
	}
	if replaces && path == old.Path {
		return path, c.swap(folder, was, next, old, unfinished, file)
	}
	if err := rename(unfinished, file); err != nil {
		return "", err
	}
	if _, err := rewrite(folder, was, next); err != nil {
		return "", errors.Join(err, os.Remove(file))
	}
	if owned {
		err = deleteDisk(folder, was, old, c.Trash)
	}
	return path, err
}

// settings gives the VM a new generation ID too, because a part of its state goes back in time.
func (c RestoreDisk) settings(was vm.Settings, old vm.Disk, replaces bool, path string) (next vm.Settings, err error) {
	next = was
	if replaces {
		next.Disks = slices.Clone(was.Disks)
		d := &next.Disks[slices.Index(was.Disks, old)]
		d.Path = path
		d.Format = "raw"
		d.Size = c.Disk.Size
		d.LogicalSectorSize = c.Disk.LogicalSectorSize
		d.PhysicalSectorSize = c.Disk.PhysicalSectorSize
	} else {
		add := AddDisk{Path: path, Format: "raw", Size: c.Disk.Size, Bus: c.Disk.Bus, serial: c.Disk.Serial}
		add.LogicalSectorSize = c.Disk.LogicalSectorSize
		add.PhysicalSectorSize = c.Disk.PhysicalSectorSize
		if next, err = With(was, add, nil); err != nil {
			return next, err
		}
	}
	if next.GenerationID != "" {
		next.GenerationID = uuid.New().String()
	}
	return next, nil
}

// swap replaces a file under its name. After a crash the VM has the old file, the new one, or none while the trash has the old one.
func (c RestoreDisk) swap(folder string, was, next vm.Settings, old vm.Disk, unfinished, file string) error {
	putBack, err := rewrite(folder, was, next)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(file); err == nil && c.Trash != nil {
		if _, err := c.Trash.Discard(was, old, file); err != nil {
			return errors.Join(catalog.DiskNotTrashed.Err(old.Path, err), putBack())
		}
	}
	return rename(unfinished, file)
}

func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}
