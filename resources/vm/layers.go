package vm

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"quorate/host/files/beneath"
	"quorate/host/image/qcow2header"
	"quorate/resources/vm/qemuimg"
)

// layer is a base image of another image. QEMU may not open it itself.
type layer struct{ path, format string }

// Limits for reading images.
const (
	qcow2Head = 64 << 10 // bytes: the header, its extensions and the name that follows them
	maxLayers = 64
)

// layers returns the base images of a disk, nearest first. A guest may have written any backing file name to the
// disk, while that was raw or after an escape. So root opens only files in the VM's own directory, and files that
// every user of the node could open.
func layers(files allowedFiles, folder string, disk Disk) ([]layer, error) {
	var out []layer
	for path, format := resolve(folder, disk.Path), disk.Format; format == "qcow2"; {
		base, err := baseOf(files, path)
		if err != nil || base.path == "" {
			return out, err
		}
		if err = files.add(base.path); err == nil {
			base.format, err = allowedBase(files, folder, base)
		}
		if err != nil {
			return nil, fmt.Errorf("vm: %s is based on %s: %w; use `qemu-img rebase -b \"\" %s` to make the disk independent",
				path, base.path, err, path)
		}
		if out = append(out, base); len(out) > maxLayers {
			return nil, fmt.Errorf("vm: %s has a chain of more than %d base images: make the disk independent with `qemu-img rebase -b \"\"`",
				resolve(folder, disk.Path), maxLayers)
		}
		path, format = base.path, base.format
	}
	return out, nil
}

// baseOf returns the base image of an image.
func baseOf(files allowedFiles, path string) (layer, error) {
	f, err := beneath.Peek(files.at(path))
	if err != nil {
		return layer{}, err
	}
	defer f.Close()
	head := make([]byte, qcow2Head)
	n, err := f.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return layer{}, err
	}
	named, err := qemuimg.ParseBase(head[:n])
	if err != nil {
		return layer{}, fmt.Errorf("vm: %s: %w", path, err)
	}
	base := layer{named.Path, named.Format}
	if base.path != "" && !filepath.IsAbs(base.path) {
		base.path = filepath.Join(filepath.Dir(path), base.path)
	}
	return base, nil
}

// isOwn reports whether a path without links is in the directory of a VM.
func isOwn(folder, realPath string) bool {
	own, err := filepath.EvalSymlinks(folder)
	return err == nil && within(own, realPath)
}

func (h *Host) isShared(realPath string) bool { return h.o.IsShared != nil && h.o.IsShared(realPath) }

// checkBase refuses a file that a disk of the VM in folder may not be based on. Without a host, the base images are only
// being listed, and the mode of the file decides.
func (j allowedFiles) checkBase(folder string, f *os.File, realPath string) error {
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("which is not a regular file")
	case isOwn(folder, realPath):
		return nil
	case info.Mode().Perm()&0o004 == 0:
		return errors.New("which is outside the VM's directory and not readable by everybody (chmod o+r)")
	case j.h == nil || j.h.isShared(realPath):
		return nil
	}
	if err := beneath.CheckPublic(f); err != nil {
		return fmt.Errorf("which is outside the VM's directory, and %w", err)
	}
	return nil
}

// CheckSharedBases refuses a disk that a caller other than root may not give to the VM in folder: one with a base image
// outside the volumes and media, or with one of the VM's own files as a base that can name another.
func (h *Host) CheckSharedBases(folder string, d Disk) error {
	path, format := resolve(folder, d.Path), d.Format
	if !within(folder, path) && !IsAnnexed(folder, filepath.Clean(path)) {
		return nil // the change refuses such a file without reading it
	}
	for depth := 0; format != "raw" && depth <= maxLayers; depth++ {
		base, err := baseOf(allowedFiles{}, path)
		if err != nil || base.path == "" {
			return nil //nolint:nilerr // the change or the start reports an image that cannot be read
		}
		f, realPath, err := beneath.Pin(base.path)
		if err == nil {
			_ = f.Close() // nothing was written
		}
		if err != nil || !h.isShared(realPath) { // the same for both, so that the caller does not learn what exists
			return fmt.Errorf("%s is based on %s, which is not a file on a volume or among the media", d.Path, base.path)
		}
		if isOwn(folder, realPath) && base.format != "raw" {
			return fmt.Errorf("%s is based on %s, in which a guest could name any other file", d.Path, base.path)
		}
		path, format = base.path, base.format
	}
	return nil
}

// allowedBase returns the format of a base image, if the VM may access it.
func allowedBase(files allowedFiles, folder string, base layer) (format string, err error) {
	pinned, realPath, err := beneath.Pin(files.at(base.path))
	if err != nil {
		return "", err
	}
	defer pinned.Close()
	if err := files.checkBase(folder, pinned, realPath); err != nil {
		return "", err
	}
	f, err := beneath.Reopen(pinned, os.O_RDONLY)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if base.format == "" { // as QEMU detects it
		magic := make([]byte, 4)
		_, _ = f.ReadAt(magic, 0)
		base.format = map[bool]string{true: "qcow2", false: "raw"}[qcow2header.HasMagic(magic)]
	}
	if !slices.Contains([]string{"raw", "qcow2"}, base.format) {
		return "", fmt.Errorf("which has the format %q instead of raw or qcow2", base.format)
	}
	return base.format, nil
}
