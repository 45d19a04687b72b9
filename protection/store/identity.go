package store

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"quorate/internal/input/edited"
	"quorate/protection"

	"golang.org/x/sys/unix"
)

// ownerFile is the file in a VM's directory that identifies the VM. A directory is never renamed, because an
// archive has copies under its name.
const ownerFile = ".machine.json"

// settingsFile is the small file with the settings of the VM.
const settingsFile = "settings.yaml"

// Identity describes a VM whose restore points will be stored.
type Identity struct {
	UUID string `json:"uuid"`
	Name string `json:"name"`
	// Since is when the VM got its name, or zero. An old encrypted restore point does not reveal its UUID,
	// and is attributed to the VM if it is stored under that name and is not older.
	Since time.Time `json:"since,omitzero"`
}

type owner struct {
	Identity
	// Directory differs from the directory's actual name if a user has copied or renamed the directory.
	Directory string `json:"directory"`
}

func (d dir) readOwner() (o owner, valid bool) {
	text, err := d.read(ownerFile, maxIndex)
	if err != nil || json.Unmarshal(text, &o) != nil {
		return owner{}, false
	}
	return o, o.UUID != "" && o.Directory == path.Base(d.Name())
}

// uuidIn returns the UUID in the settings of a VM, or an empty string.
func uuidIn(settings []byte) string {
	var s struct {
		UUID string `yaml:"uuid"`
	}
	if edited.Lenient(settings, &s) != nil {
		return ""
	}
	return strings.ToLower(s.UUID)
}

// uuidOf returns the UUID of a restore point's VM, or an empty string. Old restore points have the UUID only
// in their settings.
func (d dir) uuidOf(p protection.Point) string {
	if p.UUID != "" {
		return p.UUID
	}
	f, err := d.Open(path.Join(p.ID, smallFiles))
	if err != nil {
		return ""
	}
	defer f.Close()
	for in := tar.NewReader(f); ; {
		h, err := in.Next()
		if err != nil {
			return ""
		}
		if h.Name == settingsFile {
			settings, _ := io.ReadAll(io.LimitReader(in, maxIndex)) // a part that cannot be parsed has no UUID
			return uuidIn(settings)
		}
	}
}

// Listed is a restore point with information about its VM. Point.Machine is the name of its directory.
// Point.UUID is empty only if unknown. Point.Damage is also set if the index of the restore point or of an
// ancestor is unreadable.
type Listed struct {
	protection.Point
	// LastName is the latest name of the VM that the target knows.
	LastName string
	// SetAside means that a user has copied or renamed the directory. LastName is then the directory's name.
	SetAside bool
}

// listed returns the restore points in a VM's directory, oldest first.
func (d dir) listed(j *job) (out []Listed, err error) {
	all, err := d.entries(j)
	if err != nil {
		return nil, err
	}
	markDependents(all)
	all = slices.DeleteFunc(all, func(e entry) bool { return e.removed })
	o, owned := d.readOwner()
	aside := !owned && len(all) > 0 && d.wasMoved(o, all[len(all)-1].ID)
	lastName := map[string]string{} // by UUID
	for _, e := range all {
		if e.UUID = d.uuidOf(e.Point); e.UUID == "" && owned && !e.Time.Before(o.Since) {
			e.UUID = o.UUID
		}
		if e.Name != "" {
			lastName[e.UUID] = e.Name
		}
		out = append(out, Listed{Point: e.Point, LastName: e.Machine, SetAside: aside})
	}
	if owned {
		lastName[o.UUID] = o.Name
	}
	for i, p := range out {
		if name := lastName[p.UUID]; name != "" && !aside {
			out[i].LastName = name
		}
	}
	return out, j.step()
}

// wasMoved reports whether the directory had another name when its owner file, or else its newest point, was written.
func (d dir) wasMoved(o owner, newest string) bool {
	written := o.Directory
	if text, err := d.read(path.Join(newest, indexFile), maxIndex); err == nil && written == "" {
		p, _ := parseIndex(text) // a damaged index names no directory
		written = p.Machine
	}
	return written != "" && written != path.Base(d.Name())
}

// inDirectory calls do with the open directory of a VM. It skips entries that cannot be VM directories, such
// as lost+found on a share.
func (d dir) inDirectory(name string, do func(dir) error) error {
	if protection.CheckMachine(name) != nil {
		return nil
	}
	machine, err := d.machine(name)
	if err == nil {
		defer machine.Close()
		err = do(machine)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	return err
}

// Inventory returns the restore points in the given directories, or in all, grouped by directory and oldest
// first. Unlike List, it includes damaged ones. If a directory is unreadable, it returns the others and the
// error.
func (s *Store) Inventory(ctx context.Context, directories ...string) ([]Listed, error) {
	return runInTarget(ctx, s, Pace{}, func(j *job, target dir) (all []Listed, err error) {
		if len(directories) == 0 {
			if directories, err = target.folders(); err != nil {
				return nil, err
			}
		}
		for _, name := range directories {
			err = errors.Join(err, target.inDirectory(name, func(d dir) error {
				points, err := d.listed(j)
				all = append(all, points...)
				return err
			}))
			if stop := j.step(); stop != nil {
				return nil, stop
			}
		}
		return all, err
	})
}

// Locate returns the directory for a VM's next restore point, for Request.Machine. That is the directory with
// its earlier restore points, under any former name. A VM without restore points gets a new directory, named
// after it unless that name is taken.
func (s *Store) Locate(ctx context.Context, vm Identity) (string, error) {
	if err := protection.CheckMachine(vm.Name); err != nil {
		return "", err
	}
	return runInTarget(ctx, s, Pace{}, func(j *job, target dir) (string, error) {
		name, err := target.findDirectory(j, vm)
		if err != nil {
			return "", err
		}
		if name != "" {
			_ = target.setOwner(j, name, vm) // on a full target the directory is still needed, to remove restore points
			return name, nil
		}
		for _, name := range []string{vm.Name, fmt.Sprintf("%s~%.8s", vm.Name, vm.UUID), vm.UUID} {
			if vacant, err := target.isVacant(j, name); err != nil {
				return "", err
			} else if !vacant {
				continue
			}
			d, err := s.createMachine(name)
			if err != nil {
				return "", err
			}
			return name, errors.Join(d.Close(), target.setOwner(j, name, vm))
		}
		return "", fmt.Errorf("%s has no free directory name for %s: move %s out of it", s.o.Dir, vm.Name, vm.UUID)
	})
}

// Rename records that a VM has a new name. It does nothing if the target has no directory for the VM.
func (s *Store) Rename(ctx context.Context, vm Identity, name string) error {
	_, err := runInTarget(ctx, s, Pace{}, func(j *job, target dir) (none, error) {
		directory, err := target.findDirectory(j, vm)
		if err == nil && directory != "" {
			vm.Name = name
			err = target.setOwner(j, directory, vm)
		}
		return none{}, err
	})
	return err
}

// findDirectory returns the directory that a VM owns, else an unowned directory whose newest restore point
// belongs to the VM, else "".
func (d dir) findDirectory(j *job, vm Identity) (found string, err error) {
	all, err := d.folders()
	if err != nil {
		return "", err
	}
	if i := slices.Index(all, vm.Name); i > 0 { // the directory named after the VM is usually the match
		all[0], all[i] = all[i], all[0]
	}
	var unowned []string
	for _, name := range all {
		_ = d.inDirectory(name, func(machine dir) error { // a directory that cannot be opened is of no use
			if o, owned := machine.readOwner(); !owned {
				unowned = append(unowned, name)
			} else if o.UUID == vm.UUID {
				found = name
			}
			return nil
		})
		if err := j.step(); err != nil || found != "" {
			return found, err
		}
	}
	for _, name := range unowned {
		err := d.inDirectory(name, func(machine dir) error {
			points, err := machine.listed(j)
			if len(points) > 0 && points[len(points)-1].continuesAs(vm) {
				found = name
			}
			return err
		})
		if found != "" || err != nil && name == vm.Name {
			return found, err
		}
	}
	return "", j.step()
}

// continuesAs reports whether a VM's next restore point belongs in the directory whose newest restore point
// is p.
func (p Listed) continuesAs(vm Identity) bool {
	if p.Machine == vm.Name {
		return p.UUID == vm.UUID || p.UUID == "" && !p.Time.Before(vm.Since)
	}
	return p.UUID == vm.UUID && !p.SetAside
}

// isVacant reports whether a name in the target is neither a file nor the directory of another VM.
func (d dir) isVacant(j *job, name string) (bool, error) {
	if _, err := d.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	vacant := false
	err := d.inDirectory(name, func(machine dir) error {
		folders, err := machine.folders()
		if err != nil {
			return err
		}
		points, err := machine.entries(j)
		_, owned := machine.readOwner()
		vacant = len(points) == 0 && (!owned || len(folders) == 0) // the owner may be writing its first restore point
		return err
	})
	return vacant, err
}

func (d dir) setOwner(j *job, directory string, vm Identity) error {
	machine, err := d.machine(directory)
	if err != nil {
		return err
	}
	defer machine.Close()
	if was, owned := machine.readOwner(); owned && was.UUID == vm.UUID {
		if was.Name == vm.Name {
			return nil
		}
		vm.Since = was.Since
	}
	return machine.replaceJSON(j, ownerFile, owner{vm, directory})
}
