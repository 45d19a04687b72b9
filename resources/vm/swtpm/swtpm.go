// Package swtpm runs the TPM of a VM, and keeps its state.
package swtpm

import (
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

	"quorate/host/files/beneath"
	"quorate/host/files/durable"
	"quorate/host/system/child"
)

// A VM's TPM is a separate process, swtpm, which serves the VM's QEMU and exits with it. Its state is in
// tpm/N in the VM's directory. A migration target gets a new, empty directory N+1 and receives the state with
// the VM, because the source's swtpm keeps its directory open and may still write to it. The file tpm/current
// holds the number to use when the VM starts.
const (
	Folder  = "tpm"
	current = "current"
	Program = "swtpm"
)

// ErrMissing means that this node cannot emulate a TPM.
var ErrMissing = errors.New("this node cannot emulate a TPM: install the package swtpm")

// Current is the number of the directory with the state of the TPM of the VM in folder.
func Current(folder string) (int, error) {
	text, err := beneath.ReadFile(folder, filepath.Join(Folder, current))
	if errors.Is(err, fs.ErrNotExist) {
		return 1, nil
	}
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%s contains %.20q instead of the number of the TPM state directory", filepath.Join(folder, Folder, current), text)
	}
	return n, nil
}

// Open returns the directory for the state of the TPM of a VM that is about to start, and its
// number. That of an incoming VM is empty.
func Open(folder string, user uint32, incoming bool) (dir *os.File, n int, err error) {
	if n, err = Current(folder); err != nil {
		return nil, 0, err
	}
	if incoming {
		n++
	}
	if incoming {
		if err := removeState(folder, n); err != nil { // an earlier attempt may have left the directory
			return nil, 0, err
		}
	}
	if dir, err = beneath.Subdir(folder, stateDir(n), 0o700); err != nil {
		return nil, 0, err
	}
	if err := ownAll(dir, int(user)); err != nil {
		return nil, 0, errors.Join(fmt.Errorf("%s: %w", dir.Name(), err), dir.Close())
	}
	return dir, n, nil
}

// stateDir is the state directory with a number, relative to the VM's directory.
func stateDir(n int) string { return filepath.Join(Folder, strconv.Itoa(n)) }

// removeState removes a state directory of the VM in folder, if it exists.
func removeState(folder string, n int) error {
	err := beneath.In(folder, Folder, 0, func(dir string) error { return os.RemoveAll(filepath.Join(dir, strconv.Itoa(n))) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// ownAll makes a directory and its files accessible only to the given user.
func ownAll(dir *os.File, user int) error {
	pinned := beneath.Path(dir)
	entries, err := os.ReadDir(pinned)
	errs := []error{err, os.Chown(pinned, user, user), os.Chmod(pinned, 0o700)}
	for _, e := range entries {
		errs = append(errs, os.Lchown(filepath.Join(pinned, e.Name()), user, user))
	}
	return errors.Join(errs...)
}

// Start runs the TPM of a VM with its state in a directory, and returns the socket for QEMU.
func Start(dir, log *os.File, user uint32) (*os.File, error) {
	path, err := exec.LookPath(Program)
	if err != nil {
		return nil, ErrMissing
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("the socket of the TPM: %w", err)
	}
	own, qemu := os.NewFile(uintptr(pair[0]), "tpm"), os.NewFile(uintptr(pair[1]), "tpm")
	defer own.Close()
	const firstHanded = 3 // the number of the first of ExtraFiles
	// No CommandContext: it would kill the TPM when the context is done. swtpm exits when its connection
	// closes.
	cmd := exec.Command(path, "socket", "--tpm2", "--terminate", "--ctrl", fmt.Sprintf("type=unixio,clientfd=%d", firstHanded),
		"--tpmstate", fmt.Sprintf("dir=/proc/self/fd/%d,mode=0600", firstHanded+1))
	cmd.Dir, cmd.Env = "/", child.MinimalEnv()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{own, dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setsid: true, Credential: &syscall.Credential{Uid: user, Gid: user}, Cloneflags: syscall.CLONE_NEWNET,
	}
	if err := child.Start(cmd); err != nil {
		return nil, errors.Join(fmt.Errorf("start the TPM as user %d: %w", user, err), qemu.Close())
	}
	go func() { _ = cmd.Wait() }() // if this process exits first, init reaps swtpm
	return qemu, nil
}

// Use makes n the current state directory of the VM in folder, and removes the previous one.
func Use(folder string, n int) error {
	had, err := Current(folder)
	if err != nil || had == n {
		return err
	}
	err = beneath.In(folder, Folder, 0, func(dir string) error {
		return durable.Write(filepath.Join(dir, current), fmt.Appendln(nil, n), 0o600)
	})
	if err != nil {
		return err
	}
	return removeState(folder, had)
}

// StateFile is where a new VM's directory has the state of its TPM. swtpm replaces it by a rename.
const StateFile = Folder + "/1/tpm2-00.permall"

// State reads the state of the TPM of the VM in folder; nil if it has none yet.
func State(folder string) ([]byte, error) {
	n, err := Current(folder)
	if err != nil {
		return nil, err
	}
	text, err := beneath.ReadIn(folder, stateDir(n), filepath.Base(StateFile)) // swtpm's user may have put a link there
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}
