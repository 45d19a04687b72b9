// Package box runs a simulated server as a container: processes in their own network, mount, UTS, IPC and PID
// namespaces, under a process 1 that is the calling program re-executed. The lab's nodes, SAN and switch are
// boxes.
//
// test/lab uses it. It does not set up networking: the caller adds interfaces to the box's namespace.
//
// Process 1 builds a root file system from bind mounts of the host's, listens on a Unix socket in the box's
// directory, and starts programs on request. A box is found by its command line in /proc, so no state is
// stored. Killing process 1 makes the kernel kill all other processes at once, like a power cut.
//
// Caveats: every program that uses this package must call MaybeInit first in main (or TestMain). Socket paths
// are limited, so a directory path of more than 80 bytes is rejected.
package box

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// marker is the name under which process 1 runs.
const marker = "quorate-lab-init"

const (
	maxDir    = 80               // maximum length of a box's directory path, in bytes
	bootLimit = 10 * time.Second // for process 1 to listen
	killLimit = 20 * time.Second // for everything to be gone after SIGKILL
)

// Spec describes a box.
type Spec struct {
	// Dir is the box's directory, whose path identifies the box.
	Dir string `json:"dir"`
	// Hostname is the name inside.
	Hostname string `json:"hostname"`
	// Binds mounts host files and directories at paths inside the box, hiding the host's own.
	Binds map[string]string `json:"binds"`
	// Env is added to the environment of everything inside.
	Env []string `json:"env"`
}

// Box is a handle to a running or stopped box.
type Box struct{ dir string }

// At returns the box whose directory is dir.
func At(dir string) Box { return Box{dir: dir} }

// Dir returns the box's directory.
func (b Box) Dir() string { return b.dir }

func (b Box) socket() string { return filepath.Join(b.dir, "init.sock") }

// Start makes a box and returns when process 1 listens. Prepare is called before
// that, with the process id of process 1 on the host; it may be nil.
func Start(ctx context.Context, s Spec, prepare func(pid int) error) (Box, error) {
	b := At(s.Dir)
	if len(s.Dir) > maxDir || !filepath.IsAbs(s.Dir) {
		return b, fmt.Errorf("box in %s: the path must be absolute and have at most %d bytes, because it will contain sockets", s.Dir, maxDir)
	}
	if pid, _ := b.PID(); pid != 0 {
		return b, fmt.Errorf("box in %s runs already, as process %d", s.Dir, pid)
	}
	if err := os.MkdirAll(filepath.Join(s.Dir, "root"), 0o755); err != nil {
		return b, err
	}
	_ = os.Remove(b.socket())
	spec, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return b, err
	}
	if err := os.WriteFile(filepath.Join(s.Dir, "box.json"), spec, 0o600); err != nil {
		return b, err
	}
	pid, err := b.spawn()
	if err != nil {
		return b, err
	}
	if prepare != nil {
		err = prepare(pid)
	}
	if err == nil {
		err = b.await(ctx, pid)
	}
	if err != nil {
		return b, errors.Join(fmt.Errorf("start box %s: %w", s.Dir, err), b.Kill())
	}
	return b, nil
}

// spawn starts process 1 in new namespaces.
func (b Box) spawn() (pid int, err error) {
	exe, err := os.Executable()
	if err != nil {
		return 0, err
	}
	log, err := os.OpenFile(filepath.Join(b.dir, "init.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	cmd := &exec.Cmd{
		Path: exe, Args: []string{marker, b.dir}, Dir: "/",
		Env:    []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8"},
		Stdout: log, Stderr: log,
		SysProcAttr: &syscall.SysProcAttr{
			Setsid:     true,
			Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC | syscall.CLONE_NEWPID,
		},
	}
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("make namespaces (this needs root): %w", err)
	}
	go func() { _ = cmd.Wait() }() // reaps process 1 when the box exits
	return cmd.Process.Pid, nil
}

// await waits until process 1 responds. It uses the PID, because the command line, by which boxes are
// normally found, is briefly empty after the start.
func (b Box) await(ctx context.Context, pid int) error {
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	for {
		_, err := b.Daemons(ctx)
		if err == nil {
			return nil
		}
		if s := state(pid); s == 0 || s == 'Z' {
			log, _ := os.ReadFile(filepath.Join(b.dir, "init.log"))
			return fmt.Errorf("process 1 ended at once: %s", log)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("process 1 does not respond: %w", err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}
