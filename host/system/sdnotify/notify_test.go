package sdnotify

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
)

// fakeSystemd returns a notification socket like the one that systemd provides to a service.
func fakeSystemd(t *testing.T, watchdog time.Duration) *net.UnixConn {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_PID", strconv.Itoa(os.Getpid()))
	t.Setenv("WATCHDOG_USEC", strconv.FormatInt(watchdog.Microseconds(), 10))
	return c
}

// nextMessage returns the next message, or "" if none arrives within the timeout.
func nextMessage(t *testing.T, c *net.UnixConn, within time.Duration) string {
	t.Helper()
	if err := c.SetReadDeadline(time.Now().Add(within)); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 100)
	n, err := c.Read(b)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("read the notification socket: %v", err)
	}
	return string(b[:n])
}

const patience = 10 * time.Second

// TestReportsOnlyWhileHealthy checks that keep-alives are sent only while the health check passes.
func TestReportsOnlyWhileHealthy(t *testing.T) {
	const limit = 200 * time.Millisecond
	c := fakeSystemd(t, limit)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var broken atomic.Bool
	failed := make(chan struct{}, 100)
	Running(ctx, zap.NewNop(), func(context.Context) error {
		if broken.Load() {
			failed <- struct{}{}
			return errors.New("it hangs")
		}
		return nil
	})
	if got := nextMessage(t, c, patience); got != "READY=1" {
		t.Fatalf("first message = %q, want READY=1", got)
	}
	for range 3 {
		if got := nextMessage(t, c, patience); got != "WATCHDOG=1" {
			t.Fatalf("message while healthy = %q, want WATCHDOG=1", got)
		}
	}
	broken.Store(true)
	<-failed // all earlier reports are in the socket now
	for nextMessage(t, c, time.Millisecond) != "" {
	}
	<-failed
	if got := nextMessage(t, c, time.Millisecond); got != "" {
		t.Errorf("message while unhealthy = %q, want none", got)
	}
	broken.Store(false)
	if got := nextMessage(t, c, patience); got != "WATCHDOG=1" {
		t.Errorf("message after recovery = %q, want WATCHDOG=1", got)
	}
	cancel()
	for got := ""; got != "STOPPING=1"; {
		if got = nextMessage(t, c, patience); got == "" {
			t.Fatal("STOPPING=1 was not sent after cancellation")
		}
	}
}

// TestWithoutWatchdog checks that a unit without WatchdogSec= gets only the ready message, and that a daemon
// outside systemd runs no health checks.
func TestWithoutWatchdog(t *testing.T) {
	never := func(context.Context) error { t.Error("the health check ran without a watchdog"); return nil }
	c := fakeSystemd(t, time.Hour)
	t.Setenv("WATCHDOG_PID", "1") // the watchdog belongs to another process
	Running(t.Context(), zap.NewNop(), never)
	if got := nextMessage(t, c, patience); got != "READY=1" {
		t.Errorf("first message = %q, want READY=1", got)
	}
	t.Setenv("NOTIFY_SOCKET", "")
	t.Setenv("WATCHDOG_PID", strconv.Itoa(os.Getpid()))
	Running(t.Context(), zap.NewNop(), never)
}

func TestDaemonReportsAfterItHasClearedItsEnvironment(t *testing.T) {
	c := fakeSystemd(t, time.Minute)
	m := Take()
	for _, name := range []string{"NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC"} {
		if _, set := os.LookupEnv(name); set {
			t.Errorf("%s is still set after Take, so child processes inherit it", name)
		}
	}
	m.Running(t.Context(), zap.NewNop(), func(context.Context) error { return nil })
	for _, want := range []string{"READY=1", "WATCHDOG=1"} {
		if got := nextMessage(t, c, patience); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
