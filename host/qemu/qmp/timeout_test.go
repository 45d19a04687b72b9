package qmp

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"testing"
	"time"
)

// QEMU greets from its I/O thread, and answers qmp_capabilities from its main loop, which may still be busy with the start.
func TestSilenceAfterTheGreetingIsATimeout(t *testing.T) {
	path := filepath.Join(t.TempDir(), "qmp.sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	accepted := make(chan net.Conn, 1)
	go func() {
		defer close(accepted)
		if c, err := l.Accept(); err == nil {
			c.Write([]byte(greeting + "\r\n"))
			accepted <- c
		}
	}()
	if _, err := Dial(t.Context(), path, Options{Timeout: 200 * time.Millisecond}); !errors.Is(err, ErrTimeout) {
		t.Errorf("got %v, want ErrTimeout", err)
	}
	l.Close()
	for c := range accepted {
		c.Close()
	}
}

// A caller must not conclude that QEMU refused a command that it has received and may still execute.
func TestCommandThatOutlastsItsContextIsATimeout(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("the caller's own limit")
	f := serve(t, greeting, func(fakeRequest) string {
		cancel(cause)
		return ""
	})
	if err := dial(t, f, time.Minute).Cont(ctx); !errors.Is(err, ErrTimeout) || !errors.Is(err, cause) {
		t.Errorf("got %v, want both ErrTimeout and the cause", err)
	}
}
