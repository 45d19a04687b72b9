package vm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"go.uber.org/zap"
	"go.yaml.in/yaml/v4"
	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/host/files/durable"
	"quorate/host/qemu/qmp"
	"quorate/internal/bounded"
	"quorate/internal/catalog"
	"quorate/resources/vm/hostfile"
)

// ReplacePath durably replaces the path of a disk, an ISO image or a boot file in a settings file, and in the index of checkpoints
// beside it. The VM may be in the trash. It can be repeated.
func ReplacePath(settingsFile, from, to string) error {
	text, info, err := withPathReplaced(settingsFile, from, to)
	if err != nil {
		return err
	}
	if err := replaceInIndex(filepath.Dir(settingsFile), from, to); err != nil || text == nil {
		return err
	}
	return durable.WriteLike(settingsFile, text, info)
}

// withPathReplaced returns the text that ReplacePath writes, or nil if the settings do not have the path.
func withPathReplaced(settingsFile, from, to string) ([]byte, fs.FileInfo, error) {
	text, info, err := readWithInfo(settingsFile)
	if err != nil {
		return nil, nil, err
	}
	found := false
	replace := func(fields *yaml.Node, keys ...string) {
		for i := 0; i+1 < len(fields.Content); i += 2 {
			if value := fields.Content[i+1]; slices.Contains(keys, fields.Content[i].Value) && filepath.Clean(value.Value) == filepath.Clean(from) {
				value.SetString(to)
				found = true
			}
		}
	}
	name := filepath.Base(settingsFile)
	text, s, err := Amend(name[:len(name)-len(filepath.Ext(name))], text, func(fields *yaml.Node) {
		replace(fields, "iso", "drivers", "kernel", "initrd")
		for i := 0; i+1 < len(fields.Content); i += 2 {
			if fields.Content[i].Value == "disks" {
				for _, disk := range fields.Content[i+1].Content {
					replace(disk, "path")
				}
			}
		}
	})
	isOld := func(path string) bool { return filepath.Clean(path) == filepath.Clean(from) }
	if err == nil && slices.ContainsFunc(slices.Collect(maps.Values(s.files())), isOld) {
		err = catalog.SettingsWithAnchors.Err()
	}
	if err != nil {
		return nil, nil, catalog.FileUnchanged.Err(settingsFile, err)
	} else if !found {
		return nil, nil, nil
	}
	return text, info, nil
}

func readWithInfo(path string) ([]byte, fs.FileInfo, error) {
	f, err := beneath.File(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	text, err := bounded.Read(f, bounded.Settings)
	return text, info, err
}

// replaceInIndex replaces a disk's path in the index of checkpoints, and keeps the members that this package does not know.
func replaceInIndex(folder, from, to string) error {
	text, err := ReadCheckpointIndex(folder)
	if text == nil || err != nil {
		return err
	}
	var index map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&index); err != nil {
		return catalog.CheckpointIndexDamaged.Err(filepath.Join(folder, CheckpointIndex), err)
	}
	overlays, _ := index["overlays"].(map[string]any)
	files, found := overlays[from]
	if found {
		delete(overlays, from)
		overlays[to] = files
	}
	checkpoints, _ := index["checkpoints"].(map[string]any)
	disks, _ := checkpoints["disks"].([]any)
	for _, d := range disks {
		if disk, _ := d.(map[string]any); disk["path"] == from {
			disk["path"], found = to, true
		}
	}
	if !found {
		return nil
	}
	if text, err = json.MarshalIndent(index, "", "  "); err != nil {
		return err
	}
	return beneath.In(folder, CheckpointFolder, 0, func(dir string) error {
		return durable.Write(filepath.Join(dir, filepath.Base(CheckpointIndex)), append(text, '\n'), 0o640)
	})
}

// withMovedFiles returns the settings of saved memory with today's paths of the files that have moved to another volume since.
func (s Settings) withMovedFiles(ctx context.Context, folder string) Settings {
	now, err := hostfile.Patiently(ctx, func() (Settings, error) { return Load(folder) }, func(Settings) {})
	if err != nil {
		return s
	}
	s.Disks = slices.Clone(s.Disks)
	for i, d := range s.Disks {
		isSame := func(other Disk) bool { return other.Path == d.Path }
		isMoved := func(other Disk) bool {
			return filepath.Base(other.Path) == filepath.Base(d.Path) && other.Slot == d.Slot && other.Bus == d.Bus && other.Serial == d.Serial
		}
		if at := slices.IndexFunc(now.Disks, isMoved); at >= 0 && !slices.ContainsFunc(now.Disks, isSame) {
			s.Disks[i].Path = now.Disks[at].Path
		}
	}
	for path, current := range map[*string]string{&s.ISO: now.ISO, &s.Drivers: now.Drivers, &s.Kernel: now.Kernel, &s.Initrd: now.Initrd} {
		if *path == current || !filepath.IsAbs(*path) || filepath.Base(*path) != filepath.Base(current) {
			continue
		}
		_, err := hostfile.Patiently(ctx, func() (fs.FileInfo, error) { return os.Stat(*path) }, func(fs.FileInfo) {})
		if errors.Is(err, fs.ErrNotExist) {
			*path = current
		}
	}
	return s
}

// driversNode is like mediumNode, for the second CD drive.
var driversNode = regexp.MustCompile(`^drivers(-2)?$`)

// UseCopy makes the VM use an equal copy of an ISO image or a boot file. Its guest does not notice, so it may have the image mounted.
// It can be repeated.
func (m *Machine) UseCopy(ctx context.Context, path, copied string) error {
	err := m.reopenMedia(ctx, m.Folder(), func(current string) string {
		if filepath.Clean(current) == path {
			return copied
		}
		return ""
	})
	if err != nil {
		return err
	}
	return m.updateRecord(func(r *record) {
		for _, named := range []*string{&r.Settings.ISO, &r.Settings.Drivers, &r.Settings.Kernel, &r.Settings.Initrd} {
			if filepath.Clean(*named) == path {
				*named = copied
			}
		}
	})
}

// useMediaIn makes the VM use the copies in its new directory of the ISO images in its old one. After a failure, QEMU continues to
// read the removed files.
func (m *Machine) useMediaIn(ctx context.Context, folder string) {
	err := m.reopenMedia(ctx, folder, func(current string) string {
		if filepath.IsLocal(current) {
			return resolve(folder, current)
		}
		return ""
	})
	if err != nil {
		m.host.o.Log.Warn("the VM keeps an ISO image of its previous directory open", zap.String("vm", m.Name()), zap.Error(err))
	}
}

// reopenMedia replaces the file of each CD drive for which copyOf returns a path. copyOf gets the path as in the settings.
func (m *Machine) reopenMedia(ctx context.Context, folder string, copyOf func(current string) string) error {
	return m.withMonitor(ctx, func(q *qmp.Monitor) error {
		drives, err := q.QueryDrives(ctx)
		if err != nil {
			return err
		}
		for _, d := range drives {
			name, nodes, current := "drivers", driversNode, m.Settings().Drivers
			if mediumNode.MatchString(d.Medium.Name) {
				name, nodes = "iso", mediumNode
				if current, err = m.medium(d.Medium); err != nil {
					return err
				}
			} else if !driversNode.MatchString(d.Medium.Name) {
				continue
			}
			if err := closeUnused(ctx, q, nodes); err != nil { // an interrupted call may have left a file open
				return err
			}
			path := copyOf(current)
			if path == "" {
				continue
			}
			if d.Medium.Name == name {
				name += "-2"
			}
			if err := errors.Join(m.reopenMedium(ctx, q, d, name, folder, path), closeUnused(ctx, q, nodes)); err != nil {
				return err
			}
		}
		return nil
	})
}

// reopenMedium sets the property "drive" of a realized device, which replaces the block node without a change of the medium
// (set_drive_helper in hw/core/qdev-properties-system.c).
func (m *Machine) reopenMedium(ctx context.Context, q *qmp.Monitor, d qmp.Drive, node, folder, path string) error {
	file, err := m.passFile(ctx, q, node, path, m.host.filesOf(folder), unix.O_RDONLY)
	if err == nil && mediumNode.MatchString(node) {
		err = m.paths.noteMedium(node, path)
	}
	if err == nil {
		err = q.BlockdevAdd(ctx, map[string]any{"driver": "file", "node-name": node, "read-only": true, "filename": file})
	}
	if err != nil {
		return err
	}
	return q.Execute(ctx, "qom-set", map[string]any{"path": d.ID, "property": "drive", "value": node}, nil)
}
