package vm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"quorate/host/files/durable"
	"quorate/internal/catalog"
)

// Rename renames a stopped VM's directory to the path to, on the same volume. The old settings file is kept
// next to the new one until EndRename, so that a rename interrupted by a crash can be detected (IsRenamed)
// and completed.
func Rename(folder, to string) error {
	s, err := Load(folder)
	if err != nil {
		return catalog.WithCause.Err(ErrSpec, err)
	}
	if _, err := NewHome(s, folder, to, 0, false); err != nil {
		return catalog.WithCause.Err(ErrSpec, err)
	}
	if inside := slices.DeleteFunc(Place{Settings: s, Folder: folder}.Bases(),
		func(path string) bool { return !within(folder, path) }); len(inside) > 0 {
		return catalog.RenameBreaksBase.Err(ErrSpec, s.Name, inside[0])
	}
	unlock, err := preventStart(folder, s)
	if err != nil {
		return err
	}
	defer unlock()
	old := SettingsPath(folder)
	info, err := os.Stat(old)
	if err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	text, err := ReadSettings(folder)
	if err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	next := filepath.Join(folder, filepath.Base(SettingsPath(to)))
	if err := durable.WriteLike(next, text, info); err != nil {
		return err
	}
	if err := publish(folder, to); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	return syncPath(filepath.Dir(to))
}

// IsRenamed reports whether the VM in folder was named old, and EndRename has not run yet.
func IsRenamed(folder, old string) bool {
	_, err := os.Lstat(filepath.Join(folder, old+".yaml"))
	return err == nil && old != filepath.Base(folder)
}

// EndRename completes the settings of the VM in folder, which was named old.
func EndRename(folder, old string) error {
	err := edit(folder, func(fields *yaml.Node) {
		for i := 0; i+1 < len(fields.Content); i += 2 {
			if fields.Content[i].Value == "name" {
				fields.Content[i+1].SetString(filepath.Base(folder))
			}
		}
	})
	if err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(folder, old+".yaml")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("vm: %w", err)
	}
	return syncPath(folder)
}
