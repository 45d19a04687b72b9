package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"
	"golang.org/x/sys/unix"

	"quorate/internal/bounded"
	"quorate/internal/durable"
	"quorate/internal/sparse"
	"quorate/resources/vm/hostfile"
)

// Revival brings back the directory of a machine that was put aside on its volume.
type Revival struct {
	// From is where the directory is now, and Name the name that the machine had.
	From, Name string
	// Folder is the directory that it gets. With another name than before, Renew gives it a UUID and MAC
	// addresses of its own.
	Folder string
	Renew  bool
	// Discard moves the directory of a machine that is in the way, and returns where to. nil: ErrExists.
	Discard func(folder string) (movedTo string, err error)
}

func (r Revival) oldSettings() string { return filepath.Join(r.From, r.Name+".yaml") }

// Settings returns the settings that the machine will have, and their text.
func (r Revival) Settings() (Settings, []byte, error) {
	f, err := hostfile.Open(r.oldSettings(), unix.O_RDONLY)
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
		if setField(fields, "name", name); r.Renew {
			renew(fields, name)
		}
	})
	if err == nil { // which refuses absolute paths into the old directory
		_, err = NewHome(s, filepath.Join(filepath.Dir(r.Folder), r.Name), r.Folder, 0, false)
	}
	return s, text, err
}

// Do moves the directory. After a crash it is whole, in one of the two places.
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
	}
	if err := r.move(); err != nil {
		if renamed {
			_ = os.Remove(next) // err says more than its failure could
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
		unlock, err := keepOff(r.Folder, old)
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
	src, err := hostfile.Open(from, unix.O_RDONLY|unix.O_NOFOLLOW)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o640)
	if err != nil {
		return err
	}
	if err := errors.Join(sparse.Copy{From: src}.To(ctx, dst), dst.Sync(), dst.Close(), syncPath(filepath.Dir(to))); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}

// StateSettings returns the settings with which a machine continues from a saved state.
func StateSettings(path string) (Settings, error) {
	f, err := os.Open(path)
	if err != nil {
		return Settings{}, fmt.Errorf("%w: %w", ErrState, err)
	}
	defer f.Close()
	head, err := readHeader(f)
	if err != nil {
		return Settings{}, fmt.Errorf("%w: %s: %w", ErrState, path, err)
	}
	return head.Settings, nil
}

// Matches reads the file of a saved state, and reports whether it has this size and checksum.
func (i StateInfo) Matches(path string) bool { return whole(path, i) }
