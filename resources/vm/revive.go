package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"quorate/host/files/beneath"
	"quorate/host/files/durable"
	"quorate/host/files/sparse"
	"quorate/internal/bounded"
	"quorate/internal/catalog"
)

// Revival restores the directory of a VM from the trash of its volume.
type Revival struct {
	// From is where the directory is now, and Name the name that the VM had.
	From, Name string
	// Folder is the destination directory. If the name changes, Renew gives the VM a new UUID and new MAC
	// addresses.
	Folder string
	Renew  bool
	// Discard moves the directory of a VM that is in the way, and returns where to. nil: ErrExists.
	Discard func(folder string) (movedTo string, err error)
}

func (r Revival) oldSettings() string { return filepath.Join(r.From, r.Name+".yaml") }

// Settings returns the settings that the VM will have, and their text.
func (r Revival) Settings() (Settings, []byte, error) {
	f, err := beneath.File(r.oldSettings(), os.O_RDONLY, 0)
	if err != nil {
		return Settings{}, nil, err
	}
	defer f.Close()
	text, err := bounded.Read(f, bounded.Settings)
	if err != nil {
		return Settings{}, nil, err
	}
	name := filepath.Base(r.Folder)
	if name == r.Name {
		s, err := parseIn(r.Folder, text)
		return s, text, err
	}
	text, s, err := Amend(r.Folder, text, func(fields *yaml.Node) {
		setField(fields, "name", name)
		if r.Renew {
			renew(fields, name)
		} else {
			renewGeneration(fields)
		}
	})
	if err == nil { // this refuses absolute paths into the old directory
		_, err = NewHome(s, r.oldFolder(), r.Folder, 0, false)
	}
	if err == nil {
		err = r.checkBases(s)
	}
	return s, text, err
}

func (r Revival) oldFolder() string { return filepath.Join(filepath.Dir(r.Folder), r.Name) }

// checkBases refuses an image that names its base by an absolute path into the old directory. Another VM may
// have a file there now.
func (r Revival) checkBases(s Settings) error {
	for _, d := range s.Disks {
		image := layer{resolve(r.From, d.Path), d.Format}
		for n := 0; n < maxLayers && image.path != "" && image.format != "raw" && within(r.From, image.path); n++ {
			image, _ = baseOf(allowedFiles{}, image.path) // a start reports an image that cannot be read
			if image.path != "" && within(r.oldFolder(), image.path) {
				return catalog.RevivalBreaksBase.Err(d.Path, image.path, r.Name)
			}
		}
	}
	return nil
}

// Warnings lists the changes to the restored VM's files since it was moved to the trash. Files outside its
// directory are not protected meanwhile.
func (r Revival) Warnings(since time.Time) (warnings []string) {
	s, err := Load(r.Folder)
	if err != nil {
		return nil
	}
	place := Place{Settings: s, Folder: r.Folder}
	for _, path := range place.Files() {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			warnings = append(warnings, "it uses "+path+", which does not exist any more")
		}
	}
	for _, d := range s.Disks {
		bases, err := layers(allowedFiles{}, r.Folder, d)
		if _, absent := os.Stat(resolve(r.Folder, d.Path)); err != nil && absent == nil {
			warnings = append(warnings, strings.TrimPrefix(err.Error(), "vm: "))
		}
		for _, base := range bases {
			if info, err := os.Stat(base.path); err == nil && !within(r.Folder, base.path) && info.ModTime().After(since) {
				warnings = append(warnings, fmt.Sprintf("its disk %s is based on %s, which has changed meanwhile: "+
					"put the previous contents back before you start it", d.Path, base.path))
			}
		}
	}
	return warnings
}

// Do moves the directory. After a crash, the directory is intact in one of the two places.
func (r Revival) Do() error {
	renamed := filepath.Base(r.Folder) != r.Name
	next := filepath.Join(r.From, filepath.Base(SettingsPath(r.Folder)))
	if renamed {
		_, text, err := r.Settings()
		if err != nil {
			return err
		}
		info, err := os.Stat(r.oldSettings())
		if err == nil {
			err = durable.WriteLike(next, text, info)
		}
		if err != nil {
			return err
		}
	} else if s, text, err := r.Settings(); err == nil && s.GenerationID != "" { // another copy of the VM may have run meanwhile
		if err := renewGenerationIn(r.oldSettings(), r.Folder, text); err != nil {
			return err
		}
	}
	if err := r.move(); err != nil {
		if renamed {
			_ = os.Remove(next) // err is more informative than a failure of this call
		}
		return err
	}
	if renamed {
		if err := os.Remove(filepath.Join(r.Folder, r.Name+".yaml")); err != nil {
			return err
		}
	}
	return errors.Join(syncPath(r.Folder), syncPath(filepath.Dir(r.Folder)), syncPath(filepath.Dir(r.From)))
}

func (r Revival) move() error {
	if _, err := os.Lstat(r.Folder); err != nil || r.Discard == nil {
		return publish(r.From, r.Folder)
	}
	if old, err := Load(r.Folder); err == nil { // without settings it cannot have been started
		old.Disks = slices.DeleteFunc(old.Disks, func(d Disk) bool {
			_, err := os.Stat(resolve(r.Folder, d.Path))
			return errors.Is(err, fs.ErrNotExist)
		})
		unlock, err := preventStart(r.Folder, old)
		if err != nil {
			return err
		}
		defer unlock()
	}
	aside, err := r.Discard(r.Folder)
	if err != nil {
		return err
	}
	if err := publish(r.From, r.Folder); err != nil {
		return errors.Join(err, publish(aside, r.Folder))
	}
	return nil
}

// CopyDisk copies the file of a disk to a new one, durably and with its holes. After an error there is no copy.
func CopyDisk(ctx context.Context, from, to string) error {
	src, err := beneath.File(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := beneath.File(to, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o640)
	if err != nil {
		return err
	}
	if err := errors.Join(sparse.Copy{From: src}.To(ctx, dst), dst.Sync(), dst.Close(), syncPath(filepath.Dir(to))); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}

// CopyDiskInto is like CopyDisk, but the new file is in a VM's directory, and appears only when it is
// complete. SweepIncomplete removes the leftovers of a crash.
func CopyDiskInto(ctx context.Context, from, folder, name string) error {
	tmp, end, err := beginCreate(filepath.Dir(folder), filepath.Base(folder))
	if err != nil {
		return err
	}
	defer func() {
		_ = end()                 // nothing was written to the lock
		_ = removeIncomplete(tmp) // on an error, the next sweep retries
	}()
	copied := filepath.Join(tmp, "disk")
	if err := CopyDisk(ctx, from, copied); err != nil {
		return err
	}
	if err := publish(copied, filepath.Join(folder, name)); err != nil {
		return err
	}
	return syncPath(folder)
}

// StateSettings returns the settings with which a VM continues from a saved state.
func StateSettings(path string) (Settings, error) {
	f, err := openState(path, os.O_RDONLY)
	if err != nil {
		return Settings{}, catalog.WithCause.Err(ErrState, err)
	}
	defer f.Close()
	head, err := readHeader(f)
	if err != nil {
		return Settings{}, catalog.ThreeParts.Err(ErrState, path, err)
	}
	return head.Settings, nil
}

// Matches reads the file of a saved state, and reports whether it has this size and checksum.
func (i StateInfo) Matches(path string) bool { return matchesState(path, i) }
