package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/system/child"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// commandPoll is the interval for checking whether an update's command has exited. commandGrace is how long a
// timed-out command gets to exit.
const (
	commandPoll  = 200 * time.Millisecond
	commandGrace = 10 * time.Second
)

// An update's command runs in its own session, because it may upgrade clusterd. Its output and exit status
// are stored in a directory that survives a reboot. A lock on a file that only its shell has open shows
// whether it is still running.
const (
	commandLock   = "lock"
	commandBegan  = "began" // by CLOCK_MONOTONIC, in ns
	commandOutput = "output"
	commandStatus = "status"
	// commandShell runs $2 and then writes its exit status atomically into the directory $1.
	commandShell = `cd / && sh -c "$2" 3>&-
status=$?
cd "$1" && echo $status >status.new && sync status.new && mv status.new status && sync .`
)

// runUpdate does this node's part in an update, and returns when the command has ended and
// that is committed.
func (a *Agent) runUpdate(ctx context.Context, act cluster.RunUpdate) error {
	if act.Image {
		return a.beginImageTrial(ctx, act)
	}
	if act.Command == "" {
		return a.changeNetworks(ctx, act)
	}
	node, boot := a.ID.NodeID, a.World.Commands.BootID()
	if !act.Begun {
		begun := &pb.UpdateBegun{Id: act.ID, Node: node, Run: act.Run, BootId: boot}
		if _, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_UpdateBegun{UpdateBegun: begun}}); err != nil {
			return err
		}
		act.BootID = boot
		if err := a.World.Commands.Start(act.ID, act.Run, act.Command); err != nil {
			return a.reportCommandResult(ctx, act, 0, catalog.UpdateCommandNotStarted.With(message.OfError(err)))
		}
	}
	if err := a.World.Commands.Wait(ctx, act.ID, act.Run, act.Limit); errors.Is(err, ErrTooLong) {
		return a.reportCommandResult(ctx, act, 0, catalog.UpdateCommandKilled.With(act.Limit))
	} else if err != nil {
		return err
	}
	exit, err := a.World.Commands.Exit(act.ID, act.Run)
	switch {
	case err == nil:
		return a.reportCommandResult(ctx, act, exit, message.Text{})
	case act.BootID != boot && act.Restarts:
		return a.reportCommandResult(ctx, act, 0, message.Text{})
	case act.BootID != boot:
		return a.reportCommandResult(ctx, act, 0, catalog.UpdateNodeRestarted.With())
	}
	return a.reportCommandResult(ctx, act, 0, catalog.UpdateStatusUnknown.With(message.OfError(err)))
}

// reportCommandResult commits the result of an update's command.
func (a *Agent) reportCommandResult(ctx context.Context, act cluster.RunUpdate, exit int32, fault message.Text) error {
	ran := &pb.UpdateRan{
		Id: act.ID, Node: a.ID.NodeID, Run: act.Run, Exit: exit, Output: a.World.Commands.Output(act.ID, act.Run), Fault: fault.String(),
		CodedFault: messagepb.Of(fault),
	}
	_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_UpdateRan{UpdateRan: ran}})
	return err
}

// commands implements Commands on a real server. The value is a directory with one subdirectory per command.
type commands string

var _ Commands = commands("")

func (c commands) dir(update uint64, run uint32) string {
	return filepath.Join(string(c), fmt.Sprintf("%d-%d", update, run))
}

// BootID implements Commands.
func (commands) BootID() string { return bootID() }

// Start implements Commands.
func (c commands) Start(update uint64, run uint32, command string) error {
	return startCommand(c.dir(update, run), command)
}

// Wait implements Commands.
func (c commands) Wait(ctx context.Context, update uint64, run uint32, limit time.Duration) error {
	return waitCommand(ctx, c.dir(update, run), limit)
}

// Exit implements Commands.
func (c commands) Exit(update uint64, run uint32) (int32, error) {
	return exitStatus(c.dir(update, run))
}

// Output implements Commands.
func (c commands) Output(update uint64, run uint32) string {
	return fileTail(filepath.Join(c.dir(update, run), commandOutput), cluster.MaxUpdateOutput)
}

func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
}

// startCommand starts a command without waiting for it.
func startCommand(dir, command string) error {
	if err := os.RemoveAll(dir); err != nil { // left by a previous cluster whose updates had the same numbers
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	output, err := os.OpenFile(filepath.Join(dir, commandOutput), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer output.Close()
	lock, err := os.OpenFile(filepath.Join(dir, commandLock), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, commandBegan), strconv.AppendInt(nil, int64(sinceBoot()), 10), 0o600); err != nil {
		return err
	}
	cmd := exec.Command("sh", "-c", commandShell, "quorate-update", dir, command)
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.ExtraFiles = []*os.File{lock}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := child.Start(cmd); err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }() // reap the process
	return os.WriteFile(filepath.Join(dir, "pid"), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600)
}

// ErrTooLong means that an update's command was killed because it exceeded its time limit.
var ErrTooLong = catalog.UpdateCommandTimedOut.Err()

// waitCommand waits until a command exits, and kills it if it runs longer than limit.
func waitCommand(ctx context.Context, dir string, limit time.Duration) error {
	ticker := time.NewTicker(commandPoll)
	defer ticker.Stop()
	for {
		runs, since, err := commandRuns(dir)
		if err != nil || !runs {
			return err
		}
		if commandAge(dir, since) > limit {
			return endCommand(ctx, dir)
		}
		select {
		case <-ctx.Done():
			return ctx.Err() // the command keeps running
		case <-ticker.C:
		}
	}
}

// commandAge returns how long a command has run. An update may restart clusterd and set the clock, and a package manager must not be
// killed for that. Only a command that an earlier version has begun is timed by the wall clock.
func commandAge(dir string, since time.Time) time.Duration {
	text, _ := os.ReadFile(filepath.Join(dir, commandBegan))
	began, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return time.Since(since)
	}
	return sinceBoot() - time.Duration(began)
}

func sinceBoot() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // fails only for an unknown clock: clock_gettime(2)
	return time.Duration(now.Nano())
}

// commandRuns reports whether a command is running, and since when.
func commandRuns(dir string) (runs bool, since time.Time, err error) {
	lock, err := os.Open(filepath.Join(dir, commandLock))
	if errors.Is(err, fs.ErrNotExist) {
		return false, since, nil
	}
	if err != nil {
		return false, since, err
	}
	defer lock.Close()
	info, err := lock.Stat()
	if err != nil {
		return false, since, err
	}
	err = unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return true, info.ModTime(), nil
	}
	return false, info.ModTime(), err
}

// endCommand kills a command's whole process group. The shell that holds the lock is the group leader, so the
// PID cannot have been reused.
func endCommand(ctx context.Context, dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, "pid"))
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil || pid < 2 {
		return fmt.Errorf("%q is not a valid PID", text)
	}
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		if err := syscall.Kill(-pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
		for until := time.Now().Add(commandGrace); time.Now().Before(until); {
			if runs, _, err := commandRuns(dir); err != nil {
				return err
			} else if !runs {
				return ErrTooLong
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(commandPoll):
			}
		}
	}
	return ErrTooLong
}

func exitStatus(dir string) (int32, error) {
	text, err := os.ReadFile(filepath.Join(dir, commandStatus))
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 32)
	return int32(n), err
}

// fileTail returns the last bytes of a file as valid UTF-8.
func fileTail(path string, most int) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	text := make([]byte, most)
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	n, _ := f.ReadAt(text, max(0, info.Size()-int64(most)))
	return strings.ToValidUTF8(string(text[:n]), "?")
}
