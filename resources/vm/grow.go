package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"quorate/host/image/qcow2header"
	"quorate/internal/catalog"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/qemuimg"
)

// ReadSize returns the size of the disk in an image of a format, in bytes.
func ReadSize(f *os.File, format string) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() {
		return 0, catalog.NotARegularFile.Err()
	}
	if format == "raw" {
		return info.Size(), nil
	}
	head := make([]byte, qcow2header.Length)
	n, _ := f.ReadAt(head, 0) // Parse refuses a short read
	h, err := qcow2header.Parse(head[:n])
	return int64(h.Size), err
}

// openDisk opens the file of a disk of the VM in folder, if the VM may access it.
func (h *Host) openDisk(folder string, d Disk, flags int) (*os.File, error) {
	files, err := h.checkAccess(folder, d.Path)
	if err != nil {
		return nil, err
	}
	defer files.close()
	return hostfile.Open(files.at(resolve(folder, d.Path)), flags)
}

// SizeOf returns the actual size of a disk of the VM in folder, in bytes.
func (h *Host) SizeOf(folder string, d Disk) (int64, error) {
	f, err := h.openDisk(folder, d, unix.O_RDONLY)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return ReadSize(f, d.Format)
}

// Grow durably enlarges a disk of the stopped VM in folder to its size in the settings. It never shrinks a
// disk.
func (h *Host) Grow(ctx context.Context, folder string, d Disk) error {
	f, err := h.openDisk(folder, d, unix.O_RDWR)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := ReadSize(f, d.Format)
	switch {
	case err != nil || size >= d.Size:
	case d.Format == "raw":
		err = errors.Join(f.Truncate(d.Size), f.Sync())
	default:
		var base layer
		if base, err = baseOf(allowedFiles{}, qemuimg.SamePath(f)); err == nil && base.path != "" {
			err = catalog.BasedOnOtherImage.Err(base.path)
		}
		if err == nil {
			err = qemuimg.Command{
				Args:  []string{"resize", "-q", "-f", d.Format, "/disk", strconv.FormatInt(d.Size, 10)},
				Files: []qemuimg.File{{Name: "disk", File: f, Writable: true}},
			}.Run(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("vm: enlarge %s to %d bytes: %w", d.Path, d.Size, err)
	}
	return nil
}
