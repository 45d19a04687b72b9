// Package process monitors and kills the processes of VMs, using information from the kernel.
//
// It is called by resources/vm, and knows nothing of QEMU.
package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Process is held by a descriptor (pidfd_open(2)), so that a process that
// reuses its number is not mistaken for it.
type Process struct {
	PID int
	fd  *os.File
}

// Open opens a process. The error is ESRCH if there is none.
func Open(pid int) (*Process, error) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if err != nil {
		return nil, err
	}
	return &Process{PID: pid, fd: os.NewFile(uintptr(fd), "pidfd")}, nil
}

// kernelThread is PF_KTHREAD, one of a process's flags in /proc/PID/stat (proc_pid_stat(5)).
const kernelThread = 0x00200000

// Ends reports whether a process without memory is exiting: the kernel is still waiting for threads that are
// blocked on a disk.
func (p *Process) Ends() bool {
	proc, err := procfs.NewProc(p.PID)
	if err != nil {
		return false
	}
	if stat, err := proc.Stat(); err != nil || stat.Flags&kernelThread != 0 {
		return false
	}
	gone, err := p.Gone(0)
	return err == nil && !gone
}

// CommandLine returns the arguments of a process (proc_pid_cmdline(5)), of which there are none once it exits. It blocks while the
// process waits for a mount that nobody serves.
func CommandLine(pid int) ([]string, error) {
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return nil, err
	}
	return proc.CmdLine()
}

// Lives reports whether the process exists and is not exiting.
func (p *Process) Lives() bool {
	if s, _ := StandingOf(p.PID); !s.Memory {
		return false
	}
	gone, err := p.Gone(0)
	return err == nil && !gone
}

// Close releases the descriptor.
func (p *Process) Close() error { return p.fd.Close() }

// Gone reports whether the process has exited, waiting at most wait.
func (p *Process) Gone(wait time.Duration) (gone bool, err error) {
	ctl := p.control(func(fd int) { gone, err = polled(fd, wait) })
	if err = errors.Join(ctl, err); err != nil {
		return false, fmt.Errorf("vm: process %d: %w", p.PID, err)
	}
	return gone, nil
}

// polled is Gone for a descriptor.
func polled(fd int, wait time.Duration) (bool, error) {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	n, err := unix.Poll(fds, int(wait.Milliseconds()))
	if n > 0 {
		// A child of this process remains a zombie until it is reaped. For any other process, this call fails
		// and changes nothing.
		_ = unix.Waitid(unix.P_PIDFD, fd, nil, unix.WEXITED|unix.WNOHANG, nil)
	}
	if errors.Is(err, unix.EINTR) {
		err = nil
	}
	return n > 0, err
}

// control runs a function with the descriptor, unless it is closed. (os.File.Fd would switch it to
// blocking mode, which needs a thread.)
func (p *Process) control(do func(fd int)) error {
	c, err := p.fd.SyscallConn()
	if err != nil {
		return err
	}
	return c.Control(func(fd uintptr) { do(int(fd)) })
}

// Signal sends a signal, unless the process has exited.
func (p *Process) Signal(sig unix.Signal) (err error) {
	if ctl := p.control(func(fd int) { err = unix.PidfdSendSignal(fd, sig, nil, 0) }); ctl != nil {
		return ctl
	}
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// Wait returns nil once the process has exited. It blocks no thread, however many VMs are waited for.
func (p *Process) Wait(ctx context.Context) error {
	own, err := p.again()
	if err != nil {
		return fmt.Errorf("vm: process %d: %w", p.PID, err)
	}
	defer own.Close()
	defer context.AfterFunc(ctx, func() { _ = own.SetReadDeadline(time.Unix(1, 0)) })() // the descriptor may be closed
	c, err := own.SyscallConn()
	if err == nil {
		err = c.Read(func(fd uintptr) bool {
			over, _ := polled(int(fd), 0) // checked again when the descriptor becomes ready
			return over
		})
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("vm: process %d has not exited: %w", p.PID, context.Cause(ctx))
	}
	if err != nil {
		return fmt.Errorf("vm: process %d: %w", p.PID, err)
	}
	return nil
}

// again is another descriptor of the same process, with its own deadline.
func (p *Process) again() (own *os.File, err error) {
	ctl := p.control(func(fd int) {
		var dup int
		if dup, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			own = os.NewFile(uintptr(dup), "pidfd")
		}
	})
	return own, errors.Join(ctl, err)
}

// Kill sends SIGKILL and waits until the process is gone.
func (p *Process) Kill(ctx context.Context) error {
	if err := p.Signal(unix.SIGKILL); err != nil {
		return fmt.Errorf("vm: kill process %d: %w", p.PID, err)
	}
	return p.Wait(ctx)
}
