package vm

import (
	"fmt"
	"maps"
	"os"
	"slices"

	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/qemuimg"
)

// allowedFiles holds the files that a VM may access, by path. Each file is kept open, so that replacing its
// name cannot bypass the check.
type allowedFiles struct {
	h      *Host
	folder string
	files  map[string]*os.File
}

// filesOf returns an empty set for the VM in folder.
func (h *Host) filesOf(folder string) allowedFiles {
	return allowedFiles{h, folder, map[string]*os.File{}}
}

// CheckFiles refuses settings with a file that the VM in folder may not access, if users other than root can write
// that VM's settings. Call it before such settings are copied to a file of root's, which may name any file.
func (h *Host) CheckFiles(folder string, s Settings) error {
	if hostfile.WritableOnlyBy(folder, os.Geteuid()) && hostfile.WritableOnlyBy(SettingsPath(folder), os.Geteuid()) {
		return nil
	}
	files, err := h.checkAccess(folder, slices.Sorted(maps.Values(s.files()))...)
	files.close()
	return err
}

// checkAccess asks Options.Open whether the VM may access each of the paths. Empty paths are ignored.
func (h *Host) checkAccess(folder string, paths ...string) (j allowedFiles, err error) {
	j = h.filesOf(folder)
	for _, path := range paths {
		if path == "" {
			continue
		}
		if err := j.add(resolve(folder, path)); err != nil {
			j.close()
			return allowedFiles{}, err
		}
	}
	return j, nil
}

func (j allowedFiles) add(path string) error {
	if j.h == nil || j.h.o.Open == nil || j.files[path] != nil {
		return nil
	}
	f, err := j.h.o.Open(j.folder, path)
	if err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	j.files[path] = f
	return nil
}

// at is a path with which a checked file is opened.
func (j allowedFiles) at(path string) string {
	if f := j.files[path]; f != nil {
		return qemuimg.SamePath(f)
	}
	return path
}

// open opens a file for QEMU. A file that is not in the set is checked first.
func (j allowedFiles) open(path string, flags int) (*os.File, error) {
	if j.files[path] != nil {
		return hostfile.OpenPrivate(j.at(path), flags)
	}
	one, err := j.h.checkAccess(j.folder, path)
	if err != nil {
		return nil, err
	}
	defer one.close()
	return hostfile.OpenPrivate(one.at(path), flags)
}

func (j allowedFiles) close() {
	for _, f := range j.files {
		_ = f.Close() // nothing was written
	}
}
