package overlay

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"quorate/internal/bounded"
	"quorate/internal/durable"
	"quorate/resources/vm"
)

// tpmState is the file with the TPM's persistent state. swtpm replaces it by a rename, so it is always
// complete (SWTPM_NVRAM_StoreData_Dir in src/swtpm/swtpm_nvstore_dir.c).
const tpmState = "tpm2-00.permall"

func tpmPath(folder string, checkpoint uint64) string {
	return filepath.Join(folder, vm.CheckpointFolder, strconv.FormatUint(checkpoint, 10)+".tpm")
}

// KeepTPM copies the state of the TPM of the VM in folder to a checkpoint, durably, if it has one.
func KeepTPM(folder string, checkpoint uint64) error {
	state, err := vm.TPMFolder(folder)
	if err != nil {
		return err
	}
	return copyTPM(state, tpmPath(folder, checkpoint))
}

// RestoreTPM copies the TPM state of a checkpoint of the VM in the directory from to the stopped VM in the
// directory to. It is idempotent.
func RestoreTPM(from string, checkpoint uint64, to string) error {
	state, err := vm.TPMFolder(to)
	if err == nil {
		err = os.RemoveAll(state)
	}
	if err != nil {
		return err
	}
	return copyTPM(tpmPath(from, checkpoint), state)
}

func copyTPM(from, to string) error {
	// The directory belongs to the user of swtpm, which may have put a link or a pipe there.
	f, err := os.OpenFile(filepath.Join(from, tpmState), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("copy the state of the TPM: %w", err)
	}
	defer f.Close()
	data, err := bounded.Read(f, bounded.Settings)
	if err == nil {
		err = os.MkdirAll(to, 0o700)
	}
	if err == nil {
		err = errors.Join(durable.Write(filepath.Join(to, tpmState), data, 0o600), durable.SyncDir(filepath.Dir(to)))
	}
	if err != nil {
		return fmt.Errorf("copy the state of the TPM: %w", err)
	}
	return nil
}
