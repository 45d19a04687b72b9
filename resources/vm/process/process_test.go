package process

import (
	"context"
	"errors"
	"os/exec"
	"testing"
)

// TestProcessIsAwaited checks that several callers can wait for one process, each with its own timeout, and
// that all are notified of its exit.
func TestProcessIsAwaited(t *testing.T) {
	cmd := exec.Command("sleep", "1000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p, err := Open(cmd.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for line := []string(nil); len(line) == 0; { // a process briefly has no command line during exec
		if line, err = CommandLine(p.PID); err != nil {
			t.Fatal(err)
		}
	}
	over := make(chan error)
	for range 3 {
		go func() { over <- p.Wait(t.Context()) }()
	}
	impatient, cancel := context.WithCancelCause(t.Context())
	enough := errors.New("enough")
	cancel(enough)
	if err := p.Wait(impatient); !errors.Is(err, enough) {
		t.Errorf("cancelled Wait = %v, want the context's cause", err)
	}
	if gone, err := p.Gone(0); gone || err != nil || !p.Lives() {
		t.Errorf("running process: Gone = %v, %v, Lives = %v; want false, nil, true", gone, err, p.Lives())
	}
	if err := p.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := <-over; err != nil {
			t.Error(err)
		}
	}
	if gone, err := p.Gone(0); !gone || err != nil || p.Lives() {
		t.Errorf("exited process: Gone = %v, %v, Lives = %v; want true, nil, false", gone, err, p.Lives())
	}
	if err := p.Kill(t.Context()); err != nil {
		t.Errorf("killed again: %v", err)
	}
}
