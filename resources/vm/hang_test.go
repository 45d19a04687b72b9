package vm_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"quorate/resources/vm"
	"quorate/test/kit/wait"
)

// reading is the environment variable with the file that the child process reads. A device is read
// repeatedly.
const reading = "QUORATE_TEST_READING"

func init() {
	if name := os.Getenv(reading); name != "" {
		f, err := os.Open(name)
		for again := true; err == nil && again; again = strings.HasPrefix(name, "/dev/") {
			_, err = f.ReadAt(make([]byte, 1<<20), 0)
		}
		fmt.Println(err)
		os.Exit(0)
	}
}

// TestStoppedQEMUHangs checks that a stopped QEMU is reported as hung, and a running QEMU is not.
func TestStoppedQEMUHangs(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	root := t.TempDir()
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	h := newHost(t, runDir(t))
	m := start(t, h, lab{settings: s, folder: filepath.Join(root, "web")})
	hangs := func(patience time.Duration) bool {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		return m.Hangs(ctx)
	}
	if hangs(time.Minute) {
		t.Error("a running QEMU is considered hung")
	}
	if err := syscall.Kill(m.PID(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if !hangs(500*time.Millisecond) || h.Ending("web") {
		t.Error("a stopped QEMU is not considered hung, or is considered exiting")
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Error(err)
	}
}

// reader starts a process that reads a file, and poses as the VM m.
func reader(t *testing.T, dir, file string) *exec.Cmd {
	t.Helper()
	machine := filepath.Join(dir, "m")
	pidFile := filepath.Join(machine, "qemu.pid")
	cmd := exec.Command(os.Args[0], "-pidfile", pidFile)
	cmd.Env = append(os.Environ(), reading+"="+file)
	for _, do := range []func() error{
		func() error { return os.Mkdir(machine, 0o700) },
		func() error {
			return os.WriteFile(filepath.Join(machine, "machine.yaml"), []byte("settings: {name: m}\nfolder: /\nincoming: false\n"), 0o600)
		},
		cmd.Start,
		func() error { return os.WriteFile(pidFile, fmt.Appendln(nil, cmd.Process.Pid), 0o600) },
	} {
		if err := do(); err != nil {
			t.Fatal(err)
		}
	}
	return cmd
}

// only returns the single VM that Find reports.
func only(t *testing.T, h *vm.Host) *vm.Machine {
	t.Helper()
	found, _, err := h.Find(nil)
	if err != nil || len(found) != 1 {
		t.Fatalf("Find = %v, %v; want one VM", found, err)
	}
	return found[0]
}

// TestProcessStoppedAsItReadHangs covers a process stopped during a read, for which the kernel still reports
// the system call.
func TestProcessStoppedAsItReadHangs(t *testing.T) {
	dir := t.TempDir()
	cmd := reader(t, dir, "/dev/zero")
	defer func() { _ = cmd.Wait() }()
	defer func() { _ = cmd.Process.Kill() }()
	task := fmt.Sprintf("/proc/%d/task", cmd.Process.Pid)
	wait.For(t, "it is stopped in a call that reads", func() bool {
		if err := cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		threads, _ := filepath.Glob(task + "/*")
		wait.For(t, "all threads are stopped", func() bool {
			return !slices.ContainsFunc(threads, func(dir string) bool {
				stat, _ := os.ReadFile(dir + "/stat")
				return !strings.Contains(string(stat), ") T ")
			})
		})
		reads := slices.ContainsFunc(threads, func(dir string) bool {
			call, _ := os.ReadFile(dir + "/syscall")
			return strings.HasPrefix(string(call), fmt.Sprint(syscall.SYS_PREAD64, " "))
		})
		return reads || cmd.Process.Signal(syscall.SIGCONT) != nil
	})
	if !only(t, newHost(t, dir)).Hangs(t.Context()) {
		t.Error("a stopped process is considered to be waiting for its disk")
	}
}

// silent is a file whose reads block until the channel answer is closed.
type silent struct {
	fs.Inode
	asked, answer chan struct{}
}

func (f *silent) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (f *silent) Read(_ context.Context, _ fs.FileHandle, dest []byte, _ int64) (fuse.ReadResult, syscall.Errno) {
	close(f.asked)
	<-f.answer
	return fuse.ReadResultData(dest), 0
}

// TestProcessThatWaitsForItsDisk checks that a process blocked on its disk is not hung, and is reported as
// ending after a kill until the disk responds.
func TestProcessThatWaitsForItsDisk(t *testing.T) {
	f := &silent{asked: make(chan struct{}), answer: make(chan struct{})}
	root := &fs.Inode{}
	mnt, dir := t.TempDir(), t.TempDir()
	server, err := fs.Mount(mnt, root, &fs.Options{OnAdd: func(ctx context.Context) {
		root.AddChild("disk", root.NewPersistentInode(ctx, f, fs.StableAttr{Mode: syscall.S_IFREG}), false)
	}})
	if err != nil {
		t.Skipf("no file systems of FUSE here: %v", err)
	}
	defer func() { _ = server.Unmount() }()

	cmd := reader(t, dir, filepath.Join(mnt, "disk"))
	<-f.asked
	h := newHost(t, dir)
	if only(t, h).Hangs(t.Context()) || h.Ending("m") {
		t.Error("a process that waits for its disk is considered hung or exiting")
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "it is told that it ends", func() bool { return h.Ending("m") })
	close(f.answer)
	if err := cmd.Wait(); err == nil {
		t.Error("the process was not killed")
	}
	if h.Ending("m") {
		t.Error("the process is gone, but is reported as exiting")
	}
}

// opensLate is a file whose open blocks until the channel open is closed. It signals when the file is closed
// again.
type opensLate struct {
	fs.Inode
	open, closed chan struct{}
}

func (f *opensLate) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	<-f.open
	return tellsEnd(f.closed), fuse.FOPEN_DIRECT_IO, 0
}

type tellsEnd chan struct{}

// Release implements fs.FileReleaser.
func (f tellsEnd) Release(context.Context) syscall.Errno {
	f <- struct{}{}
	return 0
}

// TestDiskThatDoesNotOpen checks that a start times out on a hung disk, which is opened only once. A late
// open must be closed, or the disk would stay locked.
func TestDiskThatDoesNotOpen(t *testing.T) {
	open, labs := plain(t, "web")
	f := &opensLate{open: make(chan struct{}), closed: make(chan struct{}, 8)}
	root := &fs.Inode{}
	mnt := t.TempDir()
	server, err := fs.Mount(mnt, root, &fs.Options{OnAdd: func(ctx context.Context) {
		root.AddChild("disk", root.NewPersistentInode(ctx, f, fs.StableAttr{Mode: syscall.S_IFREG}), false)
	}})
	if err != nil {
		t.Skipf("no file systems of FUSE here: %v", err)
	}
	defer func() { _ = server.Unmount() }()
	l := labs[0]
	l.settings.Disks[0].Path = filepath.Join(mnt, "disk")
	h, err := vm.NewHost(vm.Options{RunDir: open, Accel: vm.AccelTCG, StartTimeout: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"cannot open the VM's files", "could not be opened since the last start", "could not be opened since the last start",
	} {
		if _, err := h.Start(t.Context(), l.settings, l.folder); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, and not: %s", err, want)
		}
	}
	close(f.open)
	select {
	case <-f.closed:
	case <-time.After(time.Minute):
		t.Error("the file that opened late was not closed")
	}
}

// TestQEMUThatWaitsForAnAsynchronousRequestIsNotHung stops a QEMU whose threads show nothing, while its disk does not respond.
func TestQEMUThatWaitsForAnAsynchronousRequestIsNotHung(t *testing.T) {
	f := &silent{asked: make(chan struct{}), answer: make(chan struct{})}
	root := &fs.Inode{}
	mnt := t.TempDir()
	server, err := fs.Mount(mnt, root, &fs.Options{OnAdd: func(ctx context.Context) {
		root.AddChild("disk", root.NewPersistentInode(ctx, f, fs.StableAttr{Mode: syscall.S_IFREG}), false)
	}})
	if err != nil {
		t.Skipf("no file systems of FUSE here: %v", err)
	}
	defer wait.For(t, "the file system is unmounted", func() bool { return server.Unmount() == nil })
	defer close(f.answer)
	dir, labs := plain(t, "web")
	m := start(t, newHost(t, dir), labs[0])
	check(t, os.Remove(labs[0].disk()))
	check(t, os.Symlink(filepath.Join(mnt, "disk"), labs[0].disk()))
	check(t, syscall.Kill(m.PID(), syscall.SIGSTOP))
	wait.For(t, "the disk is asked", func() bool {
		if m.Hangs(t.Context()) {
			t.Fatal("QEMU is considered hung, although its disk does not respond")
		}
		select {
		case <-f.asked:
			return true
		default:
			return false
		}
	})
}
