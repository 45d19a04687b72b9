package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// lowestPriority is the highest nice value (sched(7)).
const lowestPriority = 19

// startInBackground starts a command so that it and its children use only CPU time that others leave idle. With
// autogroups, a nice value counts only within a session, so the command gets its own, which is lowered as a whole
// (sched(7), "The autogroup feature").
func startInBackground(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) } // the terminal does not reach the session
	if err := cmd.Start(); err != nil {
		return err
	}
	// Without the lower priority the tests still run, only at the expense of the others.
	_ = syscall.Setpriority(syscall.PRIO_PGRP, cmd.Process.Pid, lowestPriority)
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", cmd.Process.Pid), fmt.Append(nil, lowestPriority), 0)
	return nil
}

// lockedWriter lets groups that run at the same time share a writer.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
