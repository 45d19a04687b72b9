package overlay

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"quorate/host/files/beneath"
	"quorate/host/files/durable"
	"quorate/resources/vm"
)

// tpmState is the file with the TPM's persistent state. swtpm replaces it by a rename, so it is always
// complete (SWTPM_NVRAM_StoreData_Dir in src/swtpm/swtpm_nvstore_dir.c).
const tpmState = "tpm2-00.permall"

// tpmDir is a directory with the state of a TPM, by its name beneath the directory of a VM or of an exported layer.
type tpmDir struct{ root, name string }

func checkpointTPM(folder string, checkpoint uint64) tpmDir {
	return tpmDir{folder, filepath.Join(vm.CheckpointFolder, strconv.FormatUint(checkpoint, 10)+".tpm")}
}

func currentTPM(folder string) (tpmDir, error) {
	path, err := vm.TPMFolder(folder)
	if err != nil {
		return tpmDir{}, err
	}
	name, err := filepath.Rel(folder, path)
	return tpmDir{folder, name}, err
}

// KeepTPM copies the state of the TPM of the VM in folder to a checkpoint, durably, if it has one.
func KeepTPM(folder string, checkpoint uint64) error {
	state, err := currentTPM(folder)
	if err != nil {
		return err
	}
	return copyTPM(state, checkpointTPM(folder, checkpoint))
}

// RestoreTPM copies the TPM state of a checkpoint of the VM in the directory from to the stopped VM in the
// directory to. It is idempotent.
func RestoreTPM(from string, checkpoint uint64, to string) error {
	state, err := currentTPM(to)
	if err != nil {
		return err
	}
	err = beneath.In(to, filepath.Dir(state.name), 0, func(dir string) error {
		return os.RemoveAll(filepath.Join(dir, filepath.Base(state.name)))
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return copyTPM(checkpointTPM(from, checkpoint), state)
}

func copyTPM(from, to tpmDir) error {
	// The directory belongs to the user of swtpm, which may have put a link or a pipe there.
	data, err := beneath.ReadIn(from.root, from.name, tpmState)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = beneath.In(to.root, to.name, 0o700, func(dir string) error {
			return errors.Join(durable.Write(filepath.Join(dir, tpmState), data, 0o600), durable.SyncDir(dir+"/.."))
		})
	}
	if err != nil {
		return fmt.Errorf("copy the state of the TPM: %w", err)
	}
	return nil
}
