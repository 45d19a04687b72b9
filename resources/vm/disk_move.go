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

	"quorate/host/files/beneath"
	"quorate/host/files/treecopy"
	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
)

// DiskMove describes the move of one disk of the VM in Folder to another volume. The disk is copied to a hidden file, which gets its
// name when the move is committed. Then the settings name it, and only then is the old file removed.
type DiskMove struct {
	Folder string
	// From and To are the disk's paths as in the settings, and Copy is that of the hidden file, on the volume of To.
	From, To, Copy string
	// Copied is called with the progress, in bytes. It may be nil.
	Copied func(n int64)
	// Bandwidth limits the copying, in bytes per second; 0: no limit.
	Bandwidth int64
}

// PathOn returns the path that a disk gets on another volume. The file keeps its name, by which commands know the disk. The error says
// why the disk cannot move.
func (p Place) PathOn(volume string, d Disk) (string, error) {
	if !filepath.IsLocal(d.Path) && !IsAnnexed(p.Folder, d.Path) {
		return "", catalog.DiskNotManaged.Err(d.Path, SettingsPath(p.Folder))
	}
	if below, _ := layers(allowedFiles{}, p.Folder, d); len(below) > 0 {
		return "", catalog.MovedDiskHasBase.Err(d.Path, below[0].path)
	}
	dir, name := p.DirectoryOn(volume), filepath.Base(d.Path)
	isPresent := func(other Disk) bool { return filepath.Dir(other.Path) == dir }
	if dir != p.Folder && filepath.IsAbs(d.Path) && !slices.ContainsFunc(p.Disks, isPresent) {
		// With the same name, a repeated move finds the copy that an interrupted one has left.
		dir = filepath.Join(filepath.Dir(dir), filepath.Base(filepath.Dir(d.Path)))
	}
	path := inFolder(p.Folder, filepath.Join(dir, name))
	if slices.ContainsFunc(p.Disks, func(other Disk) bool { return other.Path == path }) {
		return "", catalog.NameTakenOnTarget.Err(resolve(p.Folder, path))
	}
	return path, nil
}

// openDisk opens a file in the VM's directory or in an annex.
func openDisk(folder, path string, flags int) (*os.File, error) {
	if IsAnnexed(folder, path) {
		return OpenAnnexed(folder, path, flags)
	}
	return beneath.Open(folder, path, flags, 0o600)
}

// DataSize returns how much space the disk takes, in bytes.
func (d DiskMove) DataSize() (int64, error) { return treecopy.Size(resolve(d.Folder, d.From)) }

// Check returns an error unless the VM has the disk.
func (d DiskMove) Check() error {
	s, err := Load(d.Folder)
	if err == nil {
		_, err = d.index(s)
	}
	return err
}

// Make creates the hidden copy. With blank it is empty, for a mirror to fill later.
func (d DiskMove) Make(ctx context.Context, blank bool) error {
	to := resolve(d.Folder, d.To)
	if err := errors.Join(checkUnused(to), d.checkFreeSpace(), d.checkSettings()); err != nil {
		return err
	}
	if filepath.IsAbs(d.To) {
		if err := MakeAnnex(to); err != nil {
			return err
		}
	}
	dst, err := openDisk(d.Folder, d.Copy, os.O_CREATE|os.O_EXCL|os.O_RDWR)
	if err != nil {
		return err
	}
	return errors.Join(d.write(ctx, dst, blank), dst.Close())
}

// checkSettings returns an error if the settings cannot get the new path.
func (d DiskMove) checkSettings() error {
	_, _, err := withPathReplaced(SettingsPath(d.Folder), d.From, d.To)
	return err
}

func checkUnused(path string) error {
	_, err := os.Lstat(path)
	if err == nil {
		return catalog.NameTakenOnTarget.Err(path)
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d DiskMove) checkFreeSpace() error {
	need, err := d.DataSize()
	if err != nil {
		return err
	}
	return checkSpaceBeside(filepath.Dir(resolve(d.Folder, d.To)), filepath.Base(d.From), need)
}

func (d DiskMove) write(ctx context.Context, dst *os.File, blank bool) error {
	src, err := openDisk(d.Folder, d.From, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer src.Close()
	if !blank {
		return treecopy.Pace{Bandwidth: d.Bandwidth, Copied: d.Copied}.File(ctx, src, dst)
	}
	s, err := Load(d.Folder)
	if err != nil {
		return err
	}
	i, err := d.index(s)
	if err != nil {
		return err
	}
	size, err := ReadSize(src, s.Disks[i].Format)
	if err != nil {
		return err
	}
	info, err := src.Stat()
	if err != nil {
		return err
	}
	return errors.Join(blankDisk(ctx, dst, size, s.chain(s.Disks[i])), treecopy.SetOwnerAndMode(beneath.Path(dst), info))
}

// index returns the position of the disk before its move.
func (d DiskMove) index(s Settings) (int, error) {
	i := slices.IndexFunc(s.Disks, func(disk Disk) bool { return disk.Path == d.From })
	if i < 0 {
		return i, catalog.MovedDiskAbsent.Err(s.Name, d.From)
	}
	return i, nil
}

// CopySettings does nothing, because the settings stay in their directory when one disk moves.
func (DiskMove) CopySettings() error { return nil }

// Settle makes the copy durable, and fails if Adopt would. From then on the move may be committed.
func (d DiskMove) Settle() error {
	hidden := resolve(d.Folder, d.Copy)
	if err := errors.Join(syncPath(hidden), syncPath(filepath.Dir(hidden)), checkUnused(resolve(d.Folder, d.To))); err != nil {
		return err
	}
	if err := d.checkSettings(); err != nil {
		return err
	}
	return edit(d.Folder, func(*yaml.Node) {}) // it fails on a full volume
}

// Adopt gives the copy its name, and writes that to the settings. It can be repeated.
func (d DiskMove) Adopt() error {
	hidden, to := resolve(d.Folder, d.Copy), resolve(d.Folder, d.To)
	if _, err := os.Lstat(hidden); err == nil {
		if err := publish(hidden, to); err != nil {
			return err
		}
	}
	if err := errors.Join(syncPath(to), syncPath(filepath.Dir(to))); err != nil {
		return err
	}
	return ReplacePath(SettingsPath(d.Folder), d.From, d.To)
}

// RemoveDiskFile durably removes a file that the move of a disk has left, and its annex if that is empty then.
func RemoveDiskFile(path string) error {
	dir := filepath.Dir(path)
	err := beneath.In(filepath.Dir(dir), filepath.Base(dir), 0, func(pinned string) error {
		if err := os.Remove(filepath.Join(pinned, filepath.Base(path))); err != nil {
			return err
		}
		return syncPath(pinned)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("vm: clean up after the move of a disk: %w", err)
	}
	PruneAnnex(path)
	return nil
}

// MirrorDisk is like Mirror, for the disk of a DiskMove whose blank copy exists. EndDiskMirror must follow, even after an error.
func (m *Machine) MirrorDisk(ctx context.Context, d DiskMove, move uint64) error {
	s := m.Settings()
	i, err := d.index(s)
	if err != nil {
		return err
	}
	if len(s.Overlays[d.From]) > 0 {
		return catalog.DiskMoveWithCheckpoints.Err(s.Name)
	}
	return m.withMonitor(ctx, func(q *qmp.Monitor) error {
		using, err := q.QueryBlock(ctx)
		if err != nil {
			return err
		}
		if _, err := s.mirrorableSize(using, i); err != nil {
			return err
		}
		return m.mirror(ctx, q, using, i, m.Folder(), []layer{{d.Copy, s.Disks[i].Format}}, move, d.Bandwidth)
	})
}

// DiskMirrored is like Mirrored, for MirrorDisk.
func (m *Machine) DiskMirrored(ctx context.Context) (copied, total int64, equal bool, err error) {
	return m.mirrored(ctx, 1)
}

// EndDiskMirror is like EndMirror, for MirrorDisk. With moved, the VM continues with the copy.
func (m *Machine) EndDiskMirror(ctx context.Context, d DiskMove, move uint64, moved bool) error {
	i, _ := d.index(m.Settings())
	if !moved || i < 0 { // without the old path, the process was started or has continued with the copy
		return m.endMirror(ctx, move, nil)
	}
	if err := m.endMirror(ctx, move, []int{i}); err != nil {
		return err
	}
	return m.updateRecord(func(r *record) {
		r.Settings.Disks = slices.Clone(r.Settings.Disks)
		r.Settings.Disks[i].Path = d.To
	})
}
