package agent

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
)

// putBack takes a VM's directory out of the trash, if a restore has put it there and has ended before the new directory got its name.
// A directory that is missing for another reason stays missing: the entry of an earlier restore would set the VM back unasked.
func (a *Agent) putBack(group string, task uint64) error {
	folder := a.HomeOf(group)
	if _, err := os.Lstat(folder); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	volume := filepath.Base(filepath.Dir(folder))
	bin := a.Bin(volume)
	entries, err := bin.List()
	if err != nil {
		return err
	}
	var tenure int64
	a.DB.View(func(s *pb.State) { tenure = cluster.TenureOf(s.Groups[group]) })
	i := slices.IndexFunc(entries, func(e trash.Entry) bool { return e.ReplacedBy == task && e.Machine == group && e.Tenure == tenure })
	if i < 0 {
		return nil
	}
	entry := entries[i]
	if err := trash.Move(bin.Content(entry.ID))(folder); err != nil {
		return err
	}
	a.spawn(func() { a.Note(group, catalog.TrashRestored.With(group, entry, volume, entry.ID)) })
	_ = bin.Forget(entry.ID) // a later sweep removes a description without content
	return nil
}
