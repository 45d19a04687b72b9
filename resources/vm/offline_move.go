package vm

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"quorate/host/files/beneath"
	"quorate/host/files/treecopy"
	"quorate/internal/catalog"
)

// The database does not know a template, or a VM that is not highly available, so the volumes alone say where it is. Its copy gets its
// name when it is complete, and then the original is removed. A crash in between leaves two equal ones, and a repetition removes the
// original if they still are.

// Stage calls build with a hidden directory in the root of a volume, and removes that afterwards. So does a sweep after a crash.
func Stage(volumeRoot string, build func(dir string) error) error {
	sweep(volumeRoot)
	tmp, unlock, err := beginCreate(volumeRoot, "move")
	if err != nil {
		return err
	}
	defer func() {
		_ = unlock()              // nothing was written to the lock
		_ = removeIncomplete(tmp) // on an error, the next sweep retries
	}()
	return build(tmp)
}

// Publish durably gives a staged file or directory its name. It returns ErrExists if the name is in use.
func Publish(staged, path string) error {
	if err := publish(staged, path); err != nil {
		return err
	}
	return syncPath(filepath.Dir(path))
}

// MoveOffline moves the directory of a VM that is not highly available. It calls commit before it changes anything that others see.
func (h *Home) MoveOffline(ctx context.Context, commit func() error) error {
	unlock, err := preventStart(h.from, h.settings)
	if err != nil {
		return err
	}
	if _, err = os.Lstat(h.to); errors.Is(err, fs.ErrNotExist) {
		err = Stage(filepath.Dir(h.to), func(dir string) error { return h.copyAndPublish(ctx, filepath.Join(dir, "vm"), commit) })
	} else if err == nil {
		err = commitIfEqual(h.to, commit, func() (bool, error) { return h.tree(h.to).Equal(ctx) })
	}
	unlock() // a volume frees no file that is open
	if err != nil {
		return err
	}
	return Delete(h.from)
}

func (h *Home) copyAndPublish(ctx context.Context, staged string, commit func() error) error {
	info, err := os.Lstat(h.from)
	if err != nil {
		return err
	}
	if err := errors.Join(h.checkFreeSpace(), os.Mkdir(staged, 0o700)); err != nil {
		return err
	}
	if err := errors.Join(h.tree(staged).Complete(ctx), treecopy.SetOwnerAndMode(staged, info)); err != nil {
		return wrapped(err)
	}
	if err := commit(); err != nil {
		return err
	}
	return Publish(staged, h.to)
}

func commitIfEqual(path string, commit func() error, isEqual func() (bool, error)) error {
	equal, err := isEqual()
	if err != nil {
		return err
	} else if !equal {
		return catalog.NameTakenOnTarget.Err(path)
	}
	if err := errors.Join(treecopy.Sync(path), syncPath(filepath.Dir(path))); err != nil { // the comparison may have read only a cache
		return err
	}
	return commit()
}

// MoveOffline moves a disk of a VM that is not highly available, like Home.MoveOffline. It ignores Copy.
func (d DiskMove) MoveOffline(ctx context.Context, commit func() error) error {
	s, err := Load(d.Folder)
	if err != nil {
		return err
	}
	unlock, err := preventStart(d.Folder, s)
	if err != nil {
		return err
	}
	from, to := resolve(d.Folder, d.From), resolve(d.Folder, d.To)
	if _, err = os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
		err = Stage(filepath.Dir(filepath.Dir(to)), func(dir string) error { return d.copyAndPublish(ctx, filepath.Join(dir, "disk"), commit) })
	} else if err == nil {
		err = commitIfEqual(to, commit, func() (bool, error) { return treecopy.EqualFiles(ctx, from, to) })
	}
	if err == nil {
		err = ReplacePath(SettingsPath(d.Folder), d.From, d.To)
	}
	unlock()
	if err != nil {
		return err
	}
	return RemoveDiskFile(from)
}

func (d DiskMove) copyAndPublish(ctx context.Context, staged string, commit func() error) error {
	if err := errors.Join(d.checkFreeSpace(), d.checkSettings()); err != nil {
		return err
	}
	dst, err := beneath.File(staged, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(d.write(ctx, dst, false), dst.Close()); err != nil {
		return err
	}
	if err := commit(); err != nil {
		return err
	}
	if filepath.IsAbs(d.To) {
		if err := MakeAnnex(d.To); err != nil {
			return err
		}
	}
	return Publish(staged, resolve(d.Folder, d.To))
}
