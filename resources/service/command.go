package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// Command is a service that is started, stopped and checked by commands for /bin/sh.
type Command struct {
	Host            Host
	Group, Resource string
	// StartWith returns when the service runs. StopWith, which may be empty, returns when it has
	// ended. CheckWith, which may be empty, fails if the service does not work.
	StartWith, StopWith, CheckWith string
}

func (c Command) cell() cgroup { return c.Host.cell(c.Group, c.Resource) }

// env returns the environment that identifies the resource to its commands.
func (c Command) env() []string {
	return []string{"QUORATE_GROUP=" + c.Group, "QUORATE_RESOURCE=" + c.Resource}
}

// Start runs the start command to completion.
func (c Command) Start(ctx context.Context) error {
	if err := c.Host.note(c.Group, c.Resource, false); err != nil {
		return err
	}
	out, err := c.Host.log(c.Group, c.Resource)
	if err != nil {
		return err
	}
	defer out.Close()
	status, err := process{cell: c.cell(), argv: shell(c.StartWith), env: c.env(), out: out}.run(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("the start command: %w", err)
	case status != 0:
		return exitError("the start command", status, out)
	case c.CheckWith == "" && !c.cell().populated():
		return fmt.Errorf("the start command returned and left no process running; if that is intended, set a check command: %s",
			cmp.Or(outputTail(out), "it printed nothing"))
	}
	return c.Host.note(c.Group, c.Resource, true)
}

// Stop runs the stop command, or sends SIGTERM, and waits until all processes have ended.
func (c Command) Stop(ctx context.Context) error {
	if c.StopWith != "" {
		if err := c.short(ctx, "the stop command", c.StopWith); err != nil {
			return err
		}
	}
	c.cell().signal(unix.SIGTERM)
	c.cell().signal(unix.SIGCONT) // a stopped process receives the signal only after SIGCONT
	if err := c.cell().empty(ctx); err != nil {
		return err
	}
	return c.cell().end(ctx)
}

// Check reports whether the service is running; an error means that it is running but unhealthy. A quick
// check only looks for the service's processes, if it has any.
func (c Command) Check(ctx context.Context, quick bool) (bool, error) {
	there := c.cell().populated()
	switch {
	case there && !c.Host.noted(c.Group, c.Resource):
		return true, errors.New("its start was interrupted")
	case c.CheckWith == "" || quick && there:
		return there, nil
	}
	if err := c.short(ctx, "the check command", c.CheckWith); err != nil {
		if there = c.cell().populated(); !there {
			return false, nil //nolint:nilerr // it has ended, which is the result
		}
		return true, err
	}
	return true, nil
}

// Force kills all of the service's processes.
func (c Command) Force(ctx context.Context) error { return c.cell().end(ctx) }

// short runs a command in a separate cgroup, and kills any processes that the command leaves behind.
func (c Command) short(ctx context.Context, what, command string) error {
	out, err := c.Host.scratch()
	if err != nil {
		return err
	}
	defer out.Close()
	beside := c.Host.helperCgroup(c.Group, c.Resource)
	status, err := process{cell: beside, argv: shell(command), env: c.env(), out: out}.run(ctx)
	err = errors.Join(err, beside.clear())
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", what, err)
	case status != 0:
		return exitError(what, status, out)
	}
	return nil
}

func shell(command string) []string { return []string{"/bin/sh", "-c", command} }
