package vm

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"quorate/internal/qcow2header"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/qemuimg"

	"golang.org/x/sys/unix"
)

// layer is a base image of another image. QEMU may not open it itself.
type layer struct{ path, format string }

// Limits for reading images.
const (
	qcow2Head = 64 << 10 // bytes: the header, its extensions and the name that follows them
	maxLayers = 64
)

// layers returns the base images of a disk, nearest first. An attacker who has escaped from a guest may have
// written any backing file name to the disk. So root opens only files in the VM's own directory, or
// world-readable files.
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
	f, err := hostfile.Open(files.at(path), unix.O_RDONLY)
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

// allowedBase returns the format of a base image, if the VM may access it.
func allowedBase(files allowedFiles, folder string, base layer) (format string, err error) {
	f, err := hostfile.Open(files.at(base.path), unix.O_RDONLY)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	is, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	if err != nil {
		return "", err
	}
	own, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() || !within(own, is) && info.Mode().Perm()&0o004 == 0 {
		return "", errors.New("which is outside the VM's directory and not readable by everybody (chmod o+r)")
	}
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
