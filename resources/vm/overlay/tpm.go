package overlay

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"quorate/internal/beneath"
	"quorate/internal/durable"
	"quorate/resources/vm"
	"quorate/resources/vm/swtpm"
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
	n, err := swtpm.Current(folder)
	return tpmDir{folder, swtpm.StateDir(n)}, err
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
	n, err := swtpm.Current(to)
	if err == nil {
		err = swtpm.Remove(to, n)
	}
	if err != nil {
		return err
	}
	return copyTPM(checkpointTPM(from, checkpoint), tpmDir{to, swtpm.StateDir(n)})
}

func copyTPM(from, to tpmDir) error {
	data, err := swtpm.StateIn(from.root, from.name)
	if data != nil {
		err = beneath.In(to.root, to.name, 0o700, func(dir string) error {
			return errors.Join(durable.Write(filepath.Join(dir, tpmState), data, 0o600), durable.SyncDir(dir+"/.."))
		})
	}
	if err != nil {
		return fmt.Errorf("copy the state of the TPM: %w", err)
	}
	return nil
}
