package tgt

import (
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// Process is a target's process, in a group of its own.
type Process struct {
	// Input is its standard input.
	Input io.Writer
	pid   int
	ended chan struct{} // nil before Start
}

// Start runs a command with additional environment variables, and appends its output to the file log.
func (p *Process) Start(argv, env []string, log string) error {
	f, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = f, f
	// Pdeathsig kills the target if the test is killed. It fires when the starting thread exits, so keep that
	// thread alive.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if p.Input, err = cmd.StdinPipe(); err != nil {
		return err
	}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait()
			close(ended)
		}
	}()
	if err := <-started; err != nil {
		return err
	}
	p.pid, p.ended = cmd.Process.Pid, ended
	return nil
}

// Ended is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Kill kills the target immediately, simulating a power loss. Run starts it again.
func (p *Process) Kill() {
	if p.ended == nil {
		return
	}
	select {
	case <-p.ended: // its PID may have been reused
	default:
		_ = syscall.Kill(-p.pid, syscall.SIGKILL)
		<-p.ended
	}
}

// Pause suspends the target (SIGSTOP), so that it stops responding.
func (p *Process) Pause() error { return syscall.Kill(-p.pid, syscall.SIGSTOP) }

// Resume undoes Pause.
func (p *Process) Resume() error { return syscall.Kill(-p.pid, syscall.SIGCONT) }
