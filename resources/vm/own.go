package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"quorate/resources/vm/account"
	"quorate/resources/vm/process"

	"golang.org/x/sys/unix"
)

// The folder of a running machine belongs to root, and its group is the machine's user. This
// identifies the machine, because nobody else can change it. QEMU may write there only as long as
// it has not processed any data of a guest: when it starts, and when it begins to listen for an
// incoming machine. So a guest cannot trick root into accessing other files there.
const (
	modeUnused = 0o700
	modeLent   = 0o770
	modeSealed = 0o710 // QEMU may find the relay's socket
)

// user is the user of the machine's process; 0 if there is no process, or if it runs as root,
// because an earlier version started it.
func (p paths) user() uint32 {
	var st unix.Stat_t
	if err := unix.Stat(string(p), &st); err != nil || !account.IsMachine(st.Gid) {
		return 0
	}
	return st.Gid
}

// Owned tells whether processes belong to machines that are below a run directory now, by their
// users, whatever name such a process has. A process that has ended does not count, even if its
// parent has not waited for it yet. It does not find machines that an earlier version started as
// root.
func Owned(runDir string) func(pid int) bool {
	users := map[uint32]bool{}
	dirs, _ := os.ReadDir(runDir)
	for _, d := range dirs {
		users[paths(filepath.Join(runDir, d.Name())).user()] = true
	}
	delete(users, 0)
	return func(pid int) bool {
		s, ok := process.StandingOf(pid)
		return ok && s.Memory && users[s.User]
	}
}

// OfRoot returns the numbers of the processes that an earlier version may have started as root for
// the machines below a run directory, each with its machine's folder. A number may have been reused
// by now: the command line of a machine's process contains the folder.
func OfRoot(runDir string) map[int]string {
	out := map[int]string{}
	dirs, _ := os.ReadDir(runDir)
	for _, d := range dirs {
		p := paths(filepath.Join(runDir, d.Name()))
		if p.user() != 0 {
			continue
		}
		if pid, err := p.pid(); err == nil && pid != 0 {
			out[pid] = string(p)
		}
	}
	return out
}

// reserve assigns a user to a machine that is about to start, and lets it write to its folder. The
// caller holds the machine's lock.
func (h *Host) reserve(ctx context.Context, p paths) (uint32, error) {
	// One at a time, across processes.
	all, err := os.Open(h.o.RunDir)
	if err != nil {
		return 0, fmt.Errorf("vm: %w", err)
	}
	defer all.Close()
	for {
		err := unix.Flock(int(all.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			break
		}
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			return 0, fmt.Errorf("vm: lock %s: %w", h.o.RunDir, err)
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("vm: another process holds the lock of %s: %w", h.o.RunDir, context.Cause(ctx))
		case <-time.After(holdEvery):
		}
	}
	taken, err := takenUsers(all)
	if err != nil {
		return 0, fmt.Errorf("vm: find a user for the machine: %w", err)
	}
	user, err := account.Pick(string(p), taken)
	if err != nil {
		return 0, err
	}
	if err := errors.Join(os.Chown(string(p), 0, int(user)), os.Chmod(string(p), modeLent)); err != nil {
		return 0, fmt.Errorf("vm: cannot run the machine as user %d: this needs root, and a host or container that has this user number (/proc/self/uid_map): %w", user, err)
	}
	return user, nil
}

// takenUsers are the users of the machines below a run directory, of all processes, and of the
// host's accounts and groups.
func takenUsers(runDir *os.File) (map[uint32]bool, error) {
	taken := map[uint32]bool{}
	for _, file := range []string{"/etc/passwd", "/etc/group"} {
		text, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		for _, id := range account.Listed(text) {
			taken[id] = true
		}
	}
	running, err := process.ByUser(account.IsMachine)
	if err != nil {
		return nil, err
	}
	for user := range running {
		taken[user] = true
	}
	machines, err := runDir.ReadDir(-1)
	for _, m := range machines {
		taken[paths(runDir.Name()+"/"+m.Name()).user()] = true
	}
	return taken, err
}

// release undoes reserve. The machine has no process.
func (p paths) release() error {
	if p.user() == 0 {
		return nil
	}
	return errors.Join(os.Chmod(string(p), modeUnused), os.Chown(string(p), 0, 0))
}

// seal ends QEMU's permission to write to its folder, and replaces the pid file by one of root:
// QEMU keeps the file open that it has created.
func (p paths) seal(pid int) error {
	if p.user() == 0 {
		return nil
	}
	if err := os.Chmod(string(p), modeSealed); err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	var note unix.Stat_t
	if err := unix.Lstat(p.pidFile(), &note); err == nil && note.Uid == 0 {
		return nil
	}
	return replaceRunFile(p.pidFile(), fmt.Appendln(nil, pid))
}

// lent runs a function while QEMU may write to its folder. Nobody else accesses the machine meanwhile.
func (m *Machine) lent(ctx context.Context, do func() error) error {
	if m.user == 0 {
		return do()
	}
	release, err := m.paths.hold(ctx)
	if err != nil {
		return err
	}
	defer release()
	if err := os.Chmod(string(m.paths), modeLent); err != nil {
		return fmt.Errorf("vm: %w", err)
	}
	return errors.Join(do(), m.paths.seal(m.PID()))
}

// forEarlierVersion are options for compatibility with an earlier version, because an administrator
// may return to it until `clusterctl cluster upgrade`. clusterd of that version finds the machine
// by them and leaves its cards and sockets alone. It looks for the pid file, which QEMU must be
// able to create.
func (p paths) forEarlierVersion() []string {
	for dir := filepath.Dir(string(p)); dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm()&0o001 == 0 {
			return nil // QEMU would not start
		}
	}
	return []string{"-pidfile", p.pidFile()}
}

// asUser makes a process run as a user with its group only, plus the group that may use KVM. The
// process has no network, because an attacker who breaks out of a guest could otherwise request
// other machines' disks from the SAN. A machine's cards are already open, and sockets with a path
// need no network.
func asUser(user uint32, accel Accel) (*syscall.SysProcAttr, error) {
	c := &syscall.Credential{Uid: user, Gid: user}
	as := &syscall.SysProcAttr{Setsid: true, Credential: c, Cloneflags: syscall.CLONE_NEWNET}
	if accel != AccelKVM {
		return as, nil
	}
	const kvm = "/dev/kvm" // QEMU 7.2 opens it itself, and does not accept a descriptor
	var st unix.Stat_t
	if err := unix.Stat(kvm, &st); err != nil {
		return nil, fmt.Errorf("KVM is not available: %w", &os.PathError{Op: "stat", Path: kvm, Err: err})
	}
	gid, ours := account.KVMGroup(st.Mode, st.Gid)
	if ours {
		if err := errors.Join(os.Chown(kvm, int(st.Uid), int(gid)), os.Chmod(kvm, 0o660)); err != nil {
			return nil, fmt.Errorf("only root may open /dev/kvm, but machines do not run as root; let a group open it, as udev does with `chgrp kvm /dev/kvm; chmod 660 /dev/kvm`: %w", err)
		}
	}
	c.Groups = []uint32{gid}
	return as, nil
}
