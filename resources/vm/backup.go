package vm

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"quorate/internal/bounded"
)

// DiskNumber is the number in the names of the block nodes of the disk with that index.
func (s Settings) DiskNumber(disk int) int { return s.number(disk) }

// OpenDisk opens a disk of a machine that is off, and its base images, for reading: the lowest
// first. It opens only what a start would open, and hangs if the volume does.
func (h *Host) OpenDisk(folder string, d Disk) (files []*os.File, formats []string, err error) {
	named, err := h.judge(folder, d.Path)
	if err != nil {
		return nil, nil, err
	}
	defer named.close()
	all, err := layers(named, folder, d)
	if err != nil {
		return nil, nil, err
	}
	for _, l := range slices.Backward(slices.Insert(all, 0, layer{resolve(folder, d.Path), d.Format})) {
		f, err := openFile(named.at(l.path), unix.O_RDONLY|unix.O_DIRECT)
		if err != nil {
			closeAll(files)
			return nil, nil, err
		}
		files, formats = append(files, f), append(formats, l.format)
	}
	return files, formats, nil
}

// TPMStateFile is where a new machine's folder has the state of its TPM. swtpm replaces it by a rename.
const TPMStateFile = tpmFolder + "/1/tpm2-00.permall"

// TPMState reads the state of the TPM of the machine in folder; nil if it has none yet.
func TPMState(folder string) ([]byte, error) {
	n, err := currentTPM(folder)
	if err != nil {
		return nil, err
	}
	f, err := openFile(filepath.Join(folder, tpmFolder, strconv.Itoa(n), filepath.Base(TPMStateFile)), unix.O_RDONLY|unix.O_NOFOLLOW)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	return bounded.Read(f, bounded.Settings)
}
