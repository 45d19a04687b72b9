package vm

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/resources/vm/hostfile"
)

// An annex is a directory with a VM's disks on a volume other than that of the VM's directory. It is in the volume's root, and named
// NAME@RANDOM. No VM can have such a name, and no later VM gets the same annex, so the settings of a VM in the trash never name the disk
// of another. The settings have the absolute paths of annexed disks, which stay when the VM is renamed or its directory is moved.
var annexName = regexp.MustCompile(`^[^.].*@[a-z2-7]{6}$`)

// storageOf returns the directory in which the volumes are mounted.
func storageOf(folder string) string { return filepath.Dir(filepath.Dir(filepath.Clean(folder))) }

// VolumeOf returns the name of the volume that an absolute path is on, or "". storage is where the volumes are mounted.
func VolumeOf(storage, path string) string {
	if rel, err := filepath.Rel(storage, path); err == nil && filepath.IsAbs(path) && filepath.IsLocal(rel) {
		volume, _, _ := strings.Cut(rel, "/")
		return volume
	}
	return ""
}

// IsAnnexed reports whether a path in the settings of the VM in folder is that of a file in an annex.
func IsAnnexed(folder, path string) bool {
	annex := filepath.Dir(path)
	return filepath.IsAbs(path) && path == filepath.Clean(path) && annexName.MatchString(filepath.Base(annex)) &&
		storageOf(annex) == storageOf(folder)
}

// Annexed returns the VM's disks that are in annexes.
func (p Place) Annexed() []Disk {
	return slices.DeleteFunc(slices.Clone(p.Disks), func(d Disk) bool { return !IsAnnexed(p.Folder, d.Path) })
}

// DirectoryOn returns the directory for a new disk on a volume: the VM's own, its annex, or an annex that does not exist yet.
func (p Place) DirectoryOn(volume string) string {
	root := filepath.Join(storageOf(p.Folder), volume)
	if volume == "" || root == filepath.Dir(p.Folder) {
		return p.Folder
	}
	for _, d := range p.Annexed() {
		if annex := filepath.Dir(d.Path); filepath.Dir(annex) == root {
			return annex
		}
	}
	return filepath.Join(root, filepath.Base(p.Folder)+"@"+strings.ToLower(rand.Text()[:6]))
}

// MakeAnnex durably creates the annex for the disk at path, unless it exists.
func MakeAnnex(path string) error {
	annex := filepath.Dir(path)
	return beneath.In(filepath.Dir(annex), filepath.Base(annex), 0o750, func(string) error { return syncPath(filepath.Dir(annex)) })
}

// PruneAnnex removes the annex that had the disk at path, if it is empty now.
func PruneAnnex(path string) {
	if annex := filepath.Dir(path); annexName.MatchString(filepath.Base(annex)) {
		_ = unix.Rmdir(annex) // it fails if the annex has other files
	}
}

// OpenAnnexed opens an annexed disk of the VM in folder. Another user who can write the VM's settings or the index of its checkpoints
// could name the disk of any VM there, so such a VM is refused, as it is at a start.
func OpenAnnexed(folder, path string, flags int) (*os.File, error) {
	volume, err := os.Stat(filepath.Dir(folder))
	if err != nil {
		return nil, err
	}
	index := filepath.Join(folder, CheckpointIndex)
	for _, naming := range []string{folder, SettingsPath(folder), filepath.Dir(index), index} {
		if _, err := os.Lstat(naming); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if !hostfile.WritableOnlyBy(naming, os.Geteuid(), int(volume.Sys().(*syscall.Stat_t).Uid)) {
			return nil, fmt.Errorf("%s is on another volume, and users other than root can write %[2]s: run `chown root: %[2]s && chmod go-w %[2]s`",
				path, naming)
		}
	}
	annex, err := beneath.Subdir(filepath.Dir(filepath.Dir(path)), filepath.Base(filepath.Dir(path)), 0)
	if errors.Is(err, unix.ELOOP) || errors.Is(err, unix.ENOTDIR) {
		return nil, fmt.Errorf("%s is not a directory", filepath.Dir(path))
	} else if err != nil {
		return nil, err
	}
	defer annex.Close()
	return beneath.Entry(annex, filepath.Base(path), flags, 0o600)
}

// relocated returns the annex that a disk of another VM gets in this new VM, if it was annexed and stays on its volume; otherwise "". The
// disks that were relocated before must be in p.Disks. keeps may be nil.
func (p Place) relocated(path string, keeps func(volume string) bool) string {
	volume := VolumeOf(storageOf(p.Folder), path)
	if keeps == nil || !IsAnnexed(p.Folder, path) || !keeps(volume) {
		return ""
	}
	if dir := p.DirectoryOn(volume); dir != p.Folder {
		return dir
	}
	return ""
}

// newAnnexes are the annexes of a VM that is being created, by their final paths. Like the VM's directory, they have temporary names
// until they are complete, and a sweep removes them after a crash.
type newAnnexes map[string]*newAnnex

type newAnnex struct {
	tmp       string
	unlock    func() error
	published bool
}

// fileFor returns where to write the annexed disk that will have this path.
func (all newAnnexes) fileFor(path string) (string, error) {
	annex := filepath.Dir(path)
	if all[annex] == nil {
		sweep(filepath.Dir(annex))
		tmp, unlock, err := beginCreate(filepath.Dir(annex), filepath.Base(annex))
		if err != nil {
			return "", err
		}
		all[annex] = &newAnnex{tmp: tmp, unlock: unlock}
	}
	return filepath.Join(all[annex].tmp, filepath.Base(path)), nil
}

// publish durably gives the annexes their names. The VM's directory follows, so a crash cannot leave a VM without its disks.
func (all newAnnexes) publish() error {
	for _, a := range all {
		if err := errors.Join(os.Chmod(a.tmp, 0o750), syncTree(a.tmp)); err != nil {
			return err
		}
	}
	for annex, a := range all {
		if err := publish(a.tmp, annex); err != nil {
			return err
		}
		a.published = true
		if err := errors.Join(os.Remove(filepath.Join(annex, makingLock)), syncPath(filepath.Dir(annex))); err != nil {
			return err
		}
	}
	return nil
}

// end unlocks the annexes, and removes them unless the VM was created.
func (all newAnnexes) end(created bool) {
	for annex, a := range all {
		_ = a.unlock() // nothing was written to the lock
		switch {
		case created:
		case a.published:
			_ = Delete(annex) // the error of the creation is reported
		default:
			_ = removeIncomplete(a.tmp) // the next sweep retries
		}
	}
}
