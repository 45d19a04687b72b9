package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"quorate/node/noded"
)

// handOverTimeout limits how long coordinators may take to write their last changes.
const handOverTimeout = 2 * time.Second

// startHolder starts `noded hold`, which outlives this process.
func startHolder(self string, args []string) error {
	c := exec.Command(self, append([]string{"hold"}, args...)...)
	c.Stderr = os.Stderr
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := c.Start(); err != nil {
		return fmt.Errorf("start the holder: %w", err)
	}
	go func() { _ = c.Wait() }()
	return nil
}

// reexec replaces this process with the binary that is now at the path self. It returns only on failure.
func reexec(ctx context.Context, k *noded.Keeper, self string) error {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	if err := k.HandOver(ctx); err != nil {
		return err
	}
	err := syscall.Exec(self, os.Args, os.Environ())
	// The coordinators have already stopped, so exit. The next process takes over the holder's mounts.
	fmt.Fprintf(os.Stderr, "noded: cannot run %s: %v\n", self, err)
	os.Exit(1)
	return nil
}
