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

// A running VM's run directory is owned by root, and its group is the VM's user. This identifies the VM,
// because only root can change it. QEMU may write to the directory only before it has processed any guest
// data: when it starts, and when it begins to listen for an incoming migration. So a guest cannot trick root
// into accessing other files there.
const (
	modeUnused = 0o700
	modeLent   = 0o770
	modeSealed = 0o710 // QEMU may find the relay's socket
)

// user is the user of the VM's process; 0 if there is no process, or if it runs as root,
// because an earlier version started it.
func (p paths) user() uint32 {
	var st unix.Stat_t
	if err := unix.Stat(string(p), &st); err != nil || !account.IsMachine(st.Gid) {
		return 0
	}
	return st.Gid
}

// Owner returns a function that names the VM to which a process belongs, of those now in a run directory, or returns an empty string.
// It goes by the process's user, not its name. Zombies are excluded, and so are VMs that an earlier version started as root.
func Owner(runDir string) func(pid int) string {
	names := map[uint32]string{}
	dirs, _ := os.ReadDir(runDir)
	for _, d := range dirs {
		names[paths(filepath.Join(runDir, d.Name())).user()] = d.Name()
	}
	delete(names, 0)
	return func(pid int) string {
		if s, ok := process.StandingOf(pid); ok && s.Memory {
			return names[s.User]
		}
		return ""
	}
}

// OfRoot returns the PIDs of the VMs in a run directory that an earlier version may have started as root,
// each with the VM's run directory. A PID may have been reused; the command line of a real VM process
// contains the directory.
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

// reserve assigns a user to a starting VM, and lets that user write to the VM's run directory. The caller
// holds the VM's lock.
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
		return 0, fmt.Errorf("vm: find a user for the VM: %w", err)
	}
	user, err := account.Pick(string(p), taken)
	if err != nil {
		return 0, err
	}
	if err := errors.Join(os.Chown(string(p), 0, int(user)), os.Chmod(string(p), modeLent)); err != nil {
		return 0, fmt.Errorf("vm: cannot run the VM as user %d: this needs root, and a host or container that has this user ID "+
			"(/proc/self/uid_map): %w", user, err)
	}
	return user, nil
}

// takenUsers are the users of the VMs below a run directory, of all processes, and of the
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

// release undoes reserve. The VM has no process.
func (p paths) release() error {
	if p.user() == 0 {
		return nil
	}
	return errors.Join(os.Chmod(string(p), modeUnused), os.Chown(string(p), 0, 0))
}

// seal revokes QEMU's write permission for its run directory, and replaces the pid file with one owned by
// root, because QEMU keeps the file that it created open.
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

// withWritableRunDir calls do while QEMU may write to its run directory. It holds the VM's lock meanwhile.
func (m *Machine) withWritableRunDir(ctx context.Context, do func() error) error {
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

// forEarlierVersion returns options for compatibility with an earlier version, to which an administrator may
// downgrade until `clusterctl cluster upgrade`. That version's clusterd finds the VM by these options, and
// then keeps its taps and sockets. It looks for the pid file, which QEMU must be able to create.
func (p paths) forEarlierVersion() []string {
	for dir := filepath.Dir(string(p)); dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm()&0o001 == 0 {
			return nil // QEMU would not start
		}
	}
	return []string{"-pidfile", p.pidFile()}
}

// asUser returns attributes that run a process as a user with only its own group, plus the group that may use
// KVM. The process has no network, because an attacker who escapes from a guest could otherwise request other
// VMs' disks from the SAN. A VM's taps are already open, and Unix sockets need no network.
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
			return nil, fmt.Errorf("only root may open /dev/kvm, but VMs do not run as root; "+
				"let a group open it, as udev does with `chgrp kvm /dev/kvm; chmod 660 /dev/kvm`: %w", err)
		}
	}
	c.Groups = []uint32{gid}
	return as, nil
}
