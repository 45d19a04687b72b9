package vm_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"
)

// ending is the environment variable that marks the half-exited child process.
const ending = "QUORATE_TEST_ENDING"

func init() {
	if os.Getenv(ending) == "" {
		return
	}
	// The main thread exits, like that of a killed QEMU, while another thread remains, like one that is
	// blocked on a disk.
	runtime.LockOSThread()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	// Not RawSyscall: the garbage collector would wait forever for a thread that it believes to be running.
	_, _, _ = syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
}

// TestExitingProcessIsNotGone checks that a killed VM is reported as busy while one of its threads is
// blocked, since that thread's writes may still take effect.
func TestExitingProcessIsNotGone(t *testing.T) {
	dir := t.TempDir()
	h := newHost(t, dir)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), ending+"=1")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	machine := filepath.Join(dir, "m")
	if err := os.Mkdir(machine, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(machine, "qemu.pid"), fmt.Appendln(nil, cmd.Process.Pid), 0o600); err != nil {
		t.Fatal(err)
	}
	busy := func() bool {
		found, busy, err := h.Find(nil)
		if err != nil || len(found) != 0 {
			t.Fatalf("Find = %v, %v; want no VM", found, err)
		}
		return slices.Equal(busy, []string{"m"})
	}
	for end := time.Now().Add(20 * time.Second); !busy(); {
		if time.Now().After(end) {
			t.Fatal("a process with a remaining thread was not reported as busy within 20s")
		}
		runtime.Gosched()
	}
	if err := in.Close(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if busy() {
		t.Error("the process has exited, but is still reported as busy")
	}
}
