package vm

import (
	"os"
	"slices"

	"quorate/resources/vm/hostfile"

	"golang.org/x/sys/unix"
)

// DiskNumber is the number in the names of the block nodes of the disk with that index.
func (s Settings) DiskNumber(disk int) int { return s.number(disk) }

// OpenDisk opens a disk of a stopped VM and its base images for reading, lowest first. It opens only files
// that a start would open, and hangs if the volume does.
func (h *Host) OpenDisk(folder string, d Disk) (files []*os.File, formats []string, err error) {
	named, err := h.checkAccess(folder, d.Path)
	if err != nil {
		return nil, nil, err
	}
	defer named.close()
	all, err := layers(named, folder, d)
	if err != nil {
		return nil, nil, err
	}
	for _, l := range slices.Backward(slices.Insert(all, 0, layer{resolve(folder, d.Path), d.Format})) {
		f, err := hostfile.Open(named.at(l.path), unix.O_RDONLY|unix.O_DIRECT)
		if err != nil {
			hostfile.CloseAll(files)
			return nil, nil, err
		}
		files, formats = append(files, f), append(formats, l.format)
	}
	return files, formats, nil
}
