package vm

import (
	"fmt"
	"os"

	"quorate/resources/vm/qemuimg"
)

// allowedFiles holds the files that a VM may access, by path. Each file is kept open, so that replacing its
// name cannot bypass the check.
type allowedFiles struct {
	h      *Host
	folder string
	files  map[string]*os.File
}

// checkAccess asks Options.Open whether the VM may access each of the paths. Empty paths are ignored.
func (h *Host) checkAccess(folder string, paths ...string) (j allowedFiles, err error) {
	j = allowedFiles{h, folder, map[string]*os.File{}}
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

func (j allowedFiles) close() {
	for _, f := range j.files {
		_ = f.Close() // nothing was written
	}
}
