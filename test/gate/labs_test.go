//quorate:tier test

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"testing"

	"quorate/test/lab/box"
)

func TestMain(m *testing.M) {
	box.MaybeInit()
	if dir := os.Getenv("SUITE_BOX"); dir != "" {
		log.Fatal(hangWithBox(dir))
	}
	os.Exit(m.Run())
}

// hangWithBox is a suite that starts a box, reports that, and waits to be interrupted.
func hangWithBox(dir string) error {
	_, startErr := box.Start(context.Background(), box.Spec{Dir: dir, Hostname: "suite"}, nil)
	if err := errors.Join(startErr, os.WriteFile("bin/started", nil, 0o644)); err != nil {
		return err
	}
	_, err := os.ReadFile("bin/never")
	return err
}

func newBox(t *testing.T) box.Box {
	// The path of t.TempDir is too long for a box.
	dir, err := os.MkdirTemp("", "box")
	if err != nil {
		t.Fatal(err)
	}
	b := box.At(dir)
	t.Cleanup(func() {
		if err := errors.Join(b.Kill(), os.RemoveAll(dir)); err != nil {
			t.Error(err)
		}
	})
	return b
}

func expectRunning(t *testing.T, name string, b box.Box, want bool) {
	t.Helper()
	if pid, err := b.PID(); err != nil || (pid != 0) != want {
		t.Fatalf("%s has the process %d (%v), want running = %t", name, pid, err, want)
	}
}

func TestInterruptionStopsOnlyTheLabsOfTheSuite(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("namespaces need root")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	own, other := newBox(t), newBox(t)
	c := newClone(t)
	c.shell(fmt.Sprintf("mkfifo bin/started bin/never; echo 'SUITE_BOX=%q %q' >bin/second", own.Dir(), program))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan error, 1)
	go func() {
		_, err := c.execute(ctx)
		ended <- err
	}()
	c.shell("cat bin/started")
	expectRunning(t, "the suite's box", own, true)
	if _, err := box.Start(t.Context(), box.Spec{Dir: other.Dir(), Hostname: "other"}, nil); err != nil {
		t.Fatal(err)
	}
	interrupt()
	if err := <-ended; !errors.Is(err, errInterrupted) {
		t.Errorf("got %v, want an interruption", err)
	}
	expectRunning(t, "the interrupted suite's box", own, false)
	expectRunning(t, "the other box", other, true)
}
