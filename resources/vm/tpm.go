package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"quorate/resources/vm/account"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/process"
	"quorate/resources/vm/swtpm"
)

// ErrNoTPM means that this node cannot emulate a TPM.
var ErrNoTPM = swtpm.ErrMissing

// TPMFolder is the directory with the state of the TPM of the VM in folder. It may not exist.
func TPMFolder(folder string) (string, error) {
	n, err := swtpm.Current(folder)
	return filepath.Join(folder, swtpm.Folder, strconv.Itoa(n)), err
}

// runTPM starts the TPM of a VM that is about to start as a user. It returns the socket for QEMU
// and the number of the directory with the TPM's state.
func (h *Host) runTPM(v invocation, user uint32) (*os.File, int, error) {
	dir, n, err := swtpm.Open(v.folder, account.TPM(user), v.incoming)
	if err != nil {
		return nil, 0, fmt.Errorf("the state of the TPM: %w", err)
	}
	defer dir.Close()
	log, err := hostfile.Open(v.paths.log(), unix.O_WRONLY|unix.O_APPEND)
	if err != nil {
		return nil, 0, err
	}
	defer log.Close()
	socket, err := swtpm.Start(dir, log, account.TPM(user))
	return socket, n, err
}

// endTPM kills the TPM of a VM without a process. Not every version of swtpm exits by itself.
func endTPM(machine uint32) error {
	if machine == 0 {
		return nil
	}
	running, err := process.ByUser(account.IsTPM)
	if err != nil {
		return fmt.Errorf("vm: find the TPM: %w", err)
	}
	pid := running[account.TPM(machine)]
	if pid == 0 {
		return nil
	}
	p, err := process.Open(pid)
	if errors.Is(err, unix.ESRCH) {
		return nil
	} else if err != nil {
		return fmt.Errorf("vm: process %d of a TPM: %w", pid, err)
	}
	// With the descriptor open, /proc describes this process or a later one.
	if s, ok := process.StandingOf(pid); ok && s.User == account.TPM(machine) {
		err = p.Signal(unix.SIGKILL)
	}
	return errors.Join(err, p.Close())
}

// TakeTPM makes this process's TPM state the state for the VM's next start. It must be called before a
// migrated VM runs.
func (m *Machine) TakeTPM(ctx context.Context) error {
	if m.record.TPM == 0 {
		return nil
	}
	_, err := hostfile.Patiently(ctx, func() (struct{}, error) {
		return struct{}{}, swtpm.Use(m.Folder(), m.record.TPM)
	}, func(struct{}) {})
	if err != nil {
		return fmt.Errorf("vm: the TPM of %s: %w", m.Name(), err)
	}
	return nil
}
