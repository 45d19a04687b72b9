package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"quorate/internal/durable"
	"quorate/resources/vm/process"
)

// A machine's TPM is a process of its own, swtpm, which serves the machine's QEMU and ends with it.
// Its state is in the machine's folder, in tpm/N. The target of a migration gets a new, empty folder
// N+1 and receives the state with the machine: swtpm of the source keeps its folder open, and may
// still write to it. The file tpm/current has the number that counts when the machine starts.
const (
	tpmFolder  = "tpm"
	tpmCurrent = "current"
	tpmProgram = "swtpm"
)

// ErrNoTPM means that this node cannot emulate a TPM.
var ErrNoTPM = errors.New("this node cannot emulate a TPM: install the package swtpm")

// tpmUser is the user of a machine's TPM. It is not the user of the machine, so that a guest that has
// taken over its QEMU cannot read the TPM's keys from memory.
func tpmUser(machine uint32) uint32 { return machine + userCount }

// isTPMUser tells whether a number is in the range for TPMs.
func isTPMUser(id uint32) bool { return isUser(id - userCount) }

// currentTPM is the number of the folder with the state of the TPM of the machine in folder.
func currentTPM(folder string) (int, error) {
	text, err := os.ReadFile(filepath.Join(folder, tpmFolder, tpmCurrent))
	if errors.Is(err, fs.ErrNotExist) {
		return 1, nil
	}
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%s contains %q instead of the number of the folder with the TPM's state", filepath.Join(folder, tpmFolder, tpmCurrent), text)
	}
	return n, nil
}

// TPMFolder is the folder with the state of the TPM of the machine in folder. It may not exist.
func TPMFolder(folder string) (string, error) {
	n, err := currentTPM(folder)
	return filepath.Join(folder, tpmFolder, strconv.Itoa(n)), err
}

// openTPM returns the folder for the state of the TPM of a machine that is about to start, and its
// number. That of an incoming machine is empty.
func openTPM(folder string, user uint32, incoming bool) (dir *os.File, n int, err error) {
	if n, err = currentTPM(folder); err != nil {
		return nil, 0, err
	}
	if incoming {
		n++
	}
	path := filepath.Join(folder, tpmFolder, strconv.Itoa(n))
	if incoming {
		err = os.RemoveAll(path) // an earlier attempt may have left it
	}
	if err == nil {
		err = os.MkdirAll(path, 0o700)
	}
	if err == nil {
		err = ownAll(path, int(user))
	}
	if err != nil {
		return nil, 0, err
	}
	dir, err = openFile(path, unix.O_PATH|unix.O_DIRECTORY)
	return dir, n, err
}

// ownAll gives a folder and its files to a user, and nobody else.
func ownAll(folder string, user int) error {
	entries, err := os.ReadDir(folder)
	errs := []error{err, os.Lchown(folder, user, user), os.Chmod(folder, 0o700)}
	for _, e := range entries {
		errs = append(errs, os.Lchown(filepath.Join(folder, e.Name()), user, user))
	}
	return errors.Join(errs...)
}

// runTPM starts the TPM of a machine that is about to start as a user. It returns the socket for QEMU
// and the number of the folder with the TPM's state.
func (h *Host) runTPM(v invocation, user uint32) (*os.File, int, error) {
	dir, n, err := openTPM(v.folder, tpmUser(user), v.incoming)
	if err != nil {
		return nil, 0, fmt.Errorf("the state of the TPM: %w", err)
	}
	defer dir.Close()
	log, err := openFile(v.paths.log(), unix.O_WRONLY|unix.O_APPEND)
	if err != nil {
		return nil, 0, err
	}
	defer log.Close()
	socket, err := startTPM(dir, log, tpmUser(user))
	return socket, n, err
}

// startTPM runs the TPM of a machine with its state in a folder, and returns the socket for QEMU.
func startTPM(dir, log *os.File, user uint32) (*os.File, error) {
	program, err := exec.LookPath(tpmProgram)
	if err != nil {
		return nil, ErrNoTPM
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("the socket of the TPM: %w", err)
	}
	own, qemu := os.NewFile(uintptr(pair[0]), "tpm"), os.NewFile(uintptr(pair[1]), "tpm")
	defer own.Close()
	// No CommandContext: that would end the TPM with the context. It ends with its connection.
	cmd := exec.Command(program, "socket", "--tpm2", "--terminate", "--ctrl", fmt.Sprintf("type=unixio,clientfd=%d", firstHanded),
		"--tpmstate", fmt.Sprintf("dir=/proc/self/fd/%d,mode=0600", firstHanded+1))
	cmd.Dir = "/"
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{own, dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: &syscall.Credential{Uid: user, Gid: user}, Cloneflags: syscall.CLONE_NEWNET}
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start the TPM as user %d: %w", user, err), qemu.Close())
	}
	go func() { _ = cmd.Wait() }() // if this process ends first, init waits for it
	return qemu, nil
}

// endTPM ends the TPM of a machine without a process. Not every version of swtpm ends by itself.
func endTPM(machine uint32) error {
	if machine == 0 {
		return nil
	}
	running, err := process.ByUser(isTPMUser)
	if err != nil {
		return fmt.Errorf("vm: find the TPM: %w", err)
	}
	pid := running[tpmUser(machine)]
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
	if s, ok := process.StandingOf(pid); ok && s.User == tpmUser(machine) {
		err = p.Signal(unix.SIGKILL)
	}
	return errors.Join(err, p.Close())
}

// TakeTPM makes the state of this machine's TPM the one with which the machine starts next. It must
// be called before a machine that has arrived runs.
func (m *Machine) TakeTPM(ctx context.Context) error {
	if m.record.TPM == 0 {
		return nil
	}
	_, err := patiently(ctx, func() (struct{}, error) {
		folder := filepath.Join(m.Folder(), tpmFolder)
		had, err := currentTPM(m.Folder())
		if err != nil || had == m.record.TPM {
			return struct{}{}, err
		}
		if err := durable.Write(filepath.Join(folder, tpmCurrent), fmt.Appendln(nil, m.record.TPM), 0o600); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, os.RemoveAll(filepath.Join(folder, strconv.Itoa(had)))
	}, func(struct{}) {})
	if err != nil {
		return fmt.Errorf("vm: the TPM of %s: %w", m.Name(), err)
	}
	return nil
}
