package relocate

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"quorate/host/files/beneath"
	"quorate/host/files/trash"
	"quorate/host/files/treecopy"
	"quorate/internal/catalog"
	"quorate/resources/vm"
)

func (v *survey) addTrash() error {
	bin := v.m.Agent.Bin(v.from)
	entries, err := bin.List()
	for _, e := range entries {
		it := &item{
			kind: kindTrash, name: e.ID + " (" + e.Machine + ")",
			move: func(ctx context.Context, progress func(int64)) error { return v.moveEntry(ctx, e, v.pace(progress)) },
		}
		if e.Kind == trash.Damaged {
			it.name, it.obstacle = e.ID, catalog.TrashDescriptionUnreadable.With(e.ID, bin.Content(e.ID))
		}
		v.add(bin.Content(e.ID), it)
	}
	return err
}

// moveEntry moves an entry to the target's trash, with its ID and its age.
func (d *Drain) moveEntry(ctx context.Context, e trash.Entry, pace treecopy.Pace) error {
	from, to := d.m.Agent.Bin(d.from), d.m.Agent.Bin(d.to)
	oldPath := e.Disk.Path
	isAnnexed := d.m.VolumeOf(oldPath) == d.from
	if isAnnexed {
		rel, _ := filepath.Rel(d.root(), oldPath) // it is below
		e.Disk.Path = d.m.Agent.Folder(d.to, rel)
	}
	err := copyEntry(ctx, from, to, e, pace)
	if !from.Has(e.ID) { // it was restored, or has expired
		return nil
	} else if err != nil {
		return err
	}
	if isAnnexed && e.WithMachine { // its VM's entry finds it by this path
		if err := d.replaceInTrash(ctx, oldPath, e.Disk.Path); err != nil {
			return err
		}
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case !to.Has(e.ID):
		return catalog.TrashCannotAccept.Err(d.to, e.Machine)
	}
	if err := from.Delete(e.ID); err != nil && !errors.Is(err, trash.ErrNoEntry) {
		return err
	}
	return nil
}

func copyEntry(ctx context.Context, from, to trash.Bin, e trash.Entry, pace treecopy.Pace) error {
	dir, content := filepath.Split(from.Content(e.ID))
	tree := &treecopy.Tree{
		Pace: pace, From: filepath.Clean(dir), To: filepath.Dir(to.Content(e.ID)),
		Skip: func(rel string, _ fs.DirEntry) bool { return filepath.Dir(rel) == "." && rel != content },
	}
	if to.Has(e.ID) {
		equal, err := tree.Equal(ctx)
		if err == nil && !equal {
			return catalog.NameTakenOnTarget.Err(to.Content(e.ID))
		}
		return err
	}
	return vm.Stage(to.Volume, func(staged string) error {
		tree.To = filepath.Join(staged, "entry")
		if err := os.Mkdir(tree.To, 0o700); err != nil {
			return err
		}
		if err := tree.Complete(ctx); err != nil {
			return err
		}
		if !from.Has(e.ID) { // a deletion removes its files one by one
			return trash.ErrNoEntry
		}
		return to.PutWithAge(e, trash.Move(filepath.Join(tree.To, content)))
	})
}

// replaceInTrash gives the deleted VMs of all volumes the new path of a file, so that they are whole when they are restored.
func (d *Drain) replaceInTrash(ctx context.Context, path, moved string) error {
	entries, unreadable, err := d.m.ListTrash(ctx, "")
	if err != nil {
		return err
	} else if len(unreadable) > 0 {
		return unreadable[0].Err()
	}
	for _, e := range entries {
		if e.Kind != trash.Deleted && e.Kind != trash.Replaced || vm.CheckName(e.Machine) != nil {
			continue
		}
		folder, name := d.m.Agent.Bin(e.Volume).Content(e.ID), filepath.Base(vm.SettingsPath(e.Machine))
		text, err := beneath.ReadFile(folder, name)
		if errno, failed := errors.AsType[syscall.Errno](err); failed && errno != syscall.ENOENT { // a VM without settings names no file
			return err
		}
		if !bytes.Contains(text, []byte(filepath.Base(path))) {
			continue
		}
		if err := vm.ReplacePath(filepath.Join(folder, name), path, moved); err != nil {
			return err
		}
	}
	return nil
}
