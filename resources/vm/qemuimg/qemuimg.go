// Package qemuimg makes disks of images from unknown sources, with qemu-img.
//
// It is called by resources/vm. qemu-img sees only the files that it is given and its own program with its
// libraries, because an image can name any other file, and its author may know a vulnerability of
// qemu-img. It has no network, sees no other processes, and has none of root's privileges. The disks of Hyper-V
// are read by host/image/vhd instead.
package qemuimg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"quorate/host/system/child"
)

// Command is a call of qemu-img.
type Command struct {
	Args []string
	// Files are the files that qemu-img can see, by their names in its root directory.
	Files []File
	// Said receives qemu-img's output.
	Said io.Writer
	// listener makes the command one of qemu-nbd, which serves on this socket.
	listener *os.File
}

// File is a file that qemu-img sees.
type File struct {
	Name string
	File *os.File
	// Text is the file's contents, if File is nil.
	Text     string
	Writable bool
	zeros    int64 // bytes that follow Text
}

const (
	// maxMemory is how much memory qemu-img may map, in bytes. It needs 25 MiB for most images,
	// and more for the tables of some.
	maxMemory = 2 << 30
	// maxFiles is how many files qemu-img may open besides those that it is given.
	maxFiles = 64
	// maxErrorOutput limits the error output that is kept, in bytes.
	maxErrorOutput = 2 << 10
)

// Run runs qemu-img and waits for it to exit. qemu-img is killed when ctx is done or this process exits.
func (c Command) Run(ctx context.Context) error {
	name := "qemu-img"
	if c.listener != nil {
		name = "qemu-nbd"
	}
	program, err := exec.LookPath(name)
	if err != nil {
		return fmt.Errorf("images that are not raw need Debian's package qemu-utils: %w", err)
	}
	if program, err = filepath.EvalSymlinks(program); err != nil {
		return err
	}
	complaint := Beginning{Most: maxErrorOutput}
	none, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	defer none.Close()
	cmd := exec.CommandContext(ctx, program, c.Args...)
	cmd.Dir = "/"
	cmd.Env = []string{"LC_ALL=C"}
	cmd.Stdin = none
	cmd.Stdout = c.Said
	cmd.Stderr = &complaint
	if c.listener != nil { // socket activation (sd_listen_fds(3)); the process is the first in its PID namespace
		cmd.ExtraFiles, cmd.Env = []*os.File{c.listener}, append(cmd.Env, "LISTEN_FDS=1", "LISTEN_PID=1")
		// qemu-nbd has a thread for each read in progress. An arena for each would take 64 MiB of maxMemory (mallopt(3)).
		cmd.Env = append(cmd.Env, "MALLOC_ARENA_MAX=1")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig: unix.SIGKILL, Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWIPC,
	}
	err = onOwnThread(func() error {
		if err := c.enter(); err != nil {
			return fmt.Errorf("cannot isolate qemu-img from the host's files, which needs root and Linux 5.2: %w", err)
		}
		defer c.detachFiles()
		if err := child.Start(cmd); err != nil {
			return err
		}
		var limits error
		for what, most := range map[int]uint64{
			unix.RLIMIT_AS: maxMemory, unix.RLIMIT_NOFILE: maxFiles + uint64(len(c.Files)), unix.RLIMIT_CORE: 0,
		} {
			limits = errors.Join(limits, unix.Prlimit(cmd.Process.Pid, what, &unix.Rlimit{Cur: most, Max: most}, nil))
		}
		if limits != nil && !errors.Is(limits, unix.ESRCH) {
			_ = cmd.Process.Kill()
		}
		return errors.Join(limits, cmd.Wait()) // wait on this thread, because qemu-img is killed when the thread that started it exits
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if text := bytes.TrimPrefix(bytes.TrimSpace(complaint.Text), []byte(name+": ")); err != nil && len(text) > 0 {
		return &Error{string(text), err}
	}
	return err
}

// Error is qemu-img's error output, with its exit status.
type Error struct {
	Text string
	err  error
}

func (c *Error) Error() string { return "qemu-img: " + c.Text }
func (c *Error) Unwrap() error { return c.err }

// Beginning keeps the first bytes that are written and drops the rest: an image may cause any
// amount of output.
type Beginning struct {
	Most int
	Text []byte
}

// Write implements io.Writer.
func (w *Beginning) Write(b []byte) (int, error) {
	w.Text = append(w.Text, b[:min(len(b), w.Most-len(w.Text))]...)
	return len(b), nil
}

// onOwnThread runs a function on a thread that ends afterwards, so that changes to the thread do not matter.
func onOwnThread(do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != unix.Getpid() {
			done <- do()
			return // the thread is still locked, and so exits
		}
		// The main thread never exits, and its mount namespace is reported as that of the process.
		done <- onOwnThread(do)
		runtime.UnlockOSThread()
	}()
	return <-done
}

// enter restricts this thread and its child processes to these files (pivot_root(2), "pivot_root(".", ".")").
func (c Command) enter() error {
	trees, links, err := c.clone()
	defer func() {
		for _, t := range trees {
			_ = unix.Close(t.fd)
		}
	}()
	if err != nil {
		return err
	}
	err = emptyRoot(links)
	for _, f := range c.Files {
		if err == nil && f.File == nil {
			err = errors.Join(os.WriteFile(f.Name, []byte(f.Text), 0o600), os.Truncate(f.Name, int64(len(f.Text))+f.zeros))
		}
	}
	for _, t := range trees {
		if err == nil {
			err = t.attach()
		}
	}
	if err == nil {
		err = unix.PivotRoot(".", ".")
	}
	if err == nil {
		err = unix.Unmount(".", unix.MNT_DETACH)
	}
	if err != nil {
		return err
	}
	return dropCapabilities()
}

// detachFiles unmounts the files that enter has mounted. The end of the thread would do that too, but only after Run has returned. Until
// then a file that the caller removes would keep its space (unlink(2)).
func (c Command) detachFiles() {
	for _, f := range c.Files {
		if f.File != nil {
			_ = unix.Unmount(f.Name, unix.MNT_DETACH) // after an error the thread's end releases it
		}
	}
}

// tree is a clone of a mount that is attached nowhere yet, with its name in the new root.
type tree struct {
	name string
	fd   int
	file bool
	ro   bool
	dev  bool
}

// clone clones the mounts for the new root. links are the root's symbolic links. The caller must close the
// trees, even after an error.
func (c Command) clone() (trees []tree, links map[string]string, err error) {
	take := func(t tree, dir int, path string, flags uint) (err error) {
		if t.fd, err = unix.OpenTree(dir, path, flags|unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC); err == nil {
			trees = append(trees, t)
		}
		return err
	}
	links = map[string]string{}
	for _, name := range []string{"usr", "lib", "lib64", "bin"} { // all directories but the first may be links into the first
		if to, err := os.Readlink("/" + name); err == nil {
			links[name] = to
		} else if err := take(tree{name: name, ro: true}, unix.AT_FDCWD, "/"+name, 0); err != nil && !errors.Is(err, unix.ENOENT) {
			return trees, nil, &os.PathError{Op: "open_tree", Path: "/" + name, Err: err}
		}
	}
	for _, f := range c.Files {
		if f.File == nil {
			continue
		}
		if err := take(tree{name: f.Name, file: true, ro: !f.Writable, dev: IsDevice(f.File)}, int(f.File.Fd()),
			"", unix.AT_EMPTY_PATH); err != nil {
			return trees, nil, &os.PathError{Op: "open_tree", Path: f.File.Name(), Err: err}
		}
	}
	return trees, links, nil
}

// emptyRoot mounts an empty file system with these links over /usr, and makes it the working
// directory, in a mount namespace of this thread's own.
func emptyRoot(links map[string]string) error {
	err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS)
	if err == nil {
		err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	}
	if err == nil {
		err = unix.Mount("tmpfs", "/usr", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "size=8m,mode=755")
	}
	if err == nil {
		err = unix.Chdir("/usr")
	}
	if err != nil {
		return err
	}
	for name, to := range links {
		err = errors.Join(err, os.Symlink(to, name))
	}
	if err != nil {
		return err
	}
	// qemu-img reads the existing locks from this file, and complains if it is missing.
	return errors.Join(os.Mkdir("dev", 0o755), os.WriteFile("dev/null", nil, 0o600))
}

// attach mounts the tree at its name in the working directory.
func (t tree) attach() (err error) {
	if t.file {
		err = os.WriteFile(t.name, nil, 0o600)
	} else {
		err = os.Mkdir(t.name, 0o755)
	}
	if err == nil {
		err = unix.MoveMount(t.fd, "", unix.AT_FDCWD, t.name, unix.MOVE_MOUNT_F_EMPTY_PATH)
	}
	if err != nil || !t.ro {
		return err
	}
	flags := uintptr(unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY | unix.MS_NOSUID)
	if !t.dev {
		flags |= unix.MS_NODEV
	}
	return unix.Mount("", t.name, "", flags, "")
}

// IsDevice reports whether a file is a device.
func IsDevice(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeDevice != 0
}

// dropCapabilities removes root's capabilities from all processes that this thread starts (capabilities(7)).
// Only CAP_DAC_OVERRIDE is kept, so that file modes do not restrict access to the visible files.
func dropCapabilities() error {
	for c := uintptr(0); c <= unix.CAP_LAST_CAP; c++ {
		if c == unix.CAP_DAC_OVERRIDE {
			continue
		}
		// older kernels have fewer capabilities
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err != nil && !errors.Is(err, unix.EINVAL) {
			return err
		}
	}
	return unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
}
