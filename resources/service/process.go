package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"quorate/host/system/child"
	"quorate/internal/secret"
)

// process is a program that runs to completion in a cgroup. Processes that it leaves behind stay there.
type process struct {
	cell cgroup
	argv []string
	env  []string // added to the environment of this process
	out  *os.File // stdout and stderr
}

// reapLimit is how long to wait for a killed program. A program that is blocked in the kernel on a disk or a
// server exits only after that I/O completes.
const reapLimit = 2 * time.Second

// joinAndRun is a shell script that moves itself into the cgroup whose cgroup.procs is descriptor 3, and then becomes the program in its
// arguments. In a frozen cgroup it stops before that (Linux, Documentation/admin-guide/cgroup-v2.rst, "cgroup.freeze").
//
// The program cannot be cloned directly into its cgroup. Go starts programs with vfork, and cannot interrupt the thread that waits for
// the exec. So a child that is frozen before its exec would stop this whole process at its next garbage collection.
const joinAndRun = `echo 0 >&3 && exec "$@" 3>&-`

// run returns the exit status. When ctx is done, only the program is killed, not the other processes in its
// cgroup.
func (p process) run(ctx context.Context) (int, error) {
	members, err := p.cell.open()
	if err != nil {
		return -1, err
	}
	defer members.Close()
	cmd := exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", joinAndRun, "sh"}, p.argv...)...)
	cmd.ExtraFiles = []*os.File{members}
	cmd.Dir, cmd.Env = "/", append(os.Environ(), p.env...)
	cmd.Stdout, cmd.Stderr = p.out, p.out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := child.Start(cmd); err != nil {
		return -1, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err = <-ended:
	case <-ctx.Done():
		select {
		case err = <-ended:
		case <-time.After(reapLimit):
		}
	}
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return -1, fmt.Errorf("it did not return in time: %w", ctx.Err())
	case errors.As(err, &exit) && exit.Exited():
		return exit.ExitCode(), nil
	case err != nil:
		return -1, err
	}
	return 0, nil
}

// outputTail returns the end of a program's output, as one line and without the given secrets.
func outputTail(f *os.File, secrets ...string) string {
	const most = 300
	longest := 0
	for _, s := range secrets {
		longest = max(longest, len(s))
	}
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	b := make([]byte, min(info.Size(), int64(most+longest))) // a secret that reaches into the end is read whole
	n, err := f.ReadAt(b, info.Size()-int64(len(b)))
	if err != nil && !errors.Is(err, io.EOF) {
		return ""
	}
	text := secret.Remover(secrets).Replace(string(b[:n]))
	text = strings.ToValidUTF8(text[max(0, len(text)-most):], "")
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	if len(lines) > 2 {
		lines = lines[len(lines)-2:]
	}
	return strings.TrimSpace(strings.Join(lines, "; "))
}

// readOutput is the complete output of a short program.
func readOutput(f *os.File) (string, error) {
	const most = 1 << 20
	b, err := io.ReadAll(io.NewSectionReader(f, 0, most))
	return string(b), err
}

// LogPath is the file with the output of a resource's processes since its last start.
func (h Host) LogPath(group, resource string) string {
	return filepath.Join(h.Logs, group+separator+resource+".log")
}

// log creates the file for the output of a start and of all processes that it leaves running.
func (h Host) log(group, resource string) (*os.File, error) {
	if err := os.MkdirAll(h.Logs, 0o750); err != nil {
		return nil, err
	}
	return os.OpenFile(h.LogPath(group, resource), os.O_CREATE|os.O_TRUNC|os.O_APPEND|os.O_RDWR, 0o640)
}

// note records that a start is complete, or not: clusterd may end during a start.
func (h Host) note(group, resource string, runs bool) error {
	path := filepath.Join(h.Logs, group+separator+resource+".runs")
	if runs {
		return os.WriteFile(path, nil, 0o600)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (h Host) noted(group, resource string) bool {
	_, err := os.Stat(filepath.Join(h.Logs, group+separator+resource+".runs"))
	return err == nil
}

// scratch is an unnamed file for the output of a short command.
func (h Host) scratch() (*os.File, error) {
	if err := os.MkdirAll(h.Logs, 0o750); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(h.Logs, ".said-")
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

// exitError describes an exit status other than 0.
func exitError(what string, status int, f *os.File, secrets ...string) error {
	if text := outputTail(f, secrets...); text != "" {
		return fmt.Errorf("%s returned %d: %s", what, status, text)
	}
	return fmt.Errorf("%s returned %d without any output", what, status)
}
