package qga

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

func dial(t *testing.T, path string) *Client {
	t.Helper()
	c, err := Dial(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// TestWithRealAgent runs the client against a real qemu-ga, started on the host.
func TestWithRealAgent(t *testing.T) {
	skip.IfShort(t)
	program, err := exec.LookPath("qemu-ga")
	if err != nil {
		t.Skip("qemu-ga is not here: Debian's qemu-guest-agent has it")
	}
	dir, err := os.MkdirTemp("", "qga")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "s")
	agent := exec.Command(program, "-m", "unix-listen", "-p", path, "-t", dir, "-f", filepath.Join(dir, "pid"))
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = agent.Process.Kill(); _ = agent.Wait(); _ = os.RemoveAll(dir) })
	wait.For(t, "qemu-ga listens", func() bool { // the socket exists before it accepts connections
		conn, err := net.Dial("unix", path)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	c := dial(t, path)
	if err := c.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]int{"exit 0": 0, "exit 3": 3, "kill -9 $$": -1} {
		pid, err := c.Start(t.Context(), "/bin/sh", "-c", command)
		if err != nil {
			t.Fatal(err)
		}
		for ended, status := false, 0; !ended; {
			if ended, status, err = c.Ended(t.Context(), pid); err != nil {
				t.Fatal(err)
			}
			if ended && status != want {
				t.Errorf("%s: status %d, want %d", command, status, want)
			}
		}
	}
	host, _ := os.Hostname() // the comparison fails without it
	if d, answered := c.Describe(t.Context(), nil); !answered || d.HostName != host || d.System == "" {
		t.Errorf("Describe = %+v, %v; want the host name %q and a system", d, answered, host)
	}
	var refused *Error
	if _, err := c.Start(t.Context(), "/nowhere"); !errors.As(err, &refused) {
		t.Errorf("Start of a missing program = %v, want an *Error", err)
	}
	if err := c.Ping(t.Context()); err != nil {
		t.Errorf("after a refusal: %v", err)
	}
}

// TestStaleResponsesAreIgnored checks that responses to earlier requests and garbage are skipped, and do not
// satisfy a ping.
func TestStaleResponsesAreIgnored(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	answers := make(chan string, 1)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			for in := bufio.NewScanner(conn); in.Scan(); {
				_, rest, _ := strings.Cut(in.Text(), `"id":`)
				id, _, _ := strings.Cut(rest, "}")
				_, _ = fmt.Fprintf(conn, "%s\n", strings.ReplaceAll(<-answers, "ID", id))
			}
		}
	}()
	c := dial(t, path)
	answers <- `rn": 7}` + "\n" + `{"return": {"pid": 5}}` + "\n" + `{"error": {"desc": "late"}}` + "\n" + `{"return": ID}`
	if err := c.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	_ = c.Close() // a port serves one client at a time
	for what, says := range map[string]string{"a stale response": `{"return": 1}`, "a line without end": strings.Repeat("x", 2*maxResponse)} {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		answers <- says
		if err := dial(t, path).Ping(ctx); err == nil {
			t.Errorf("Ping succeeded after %s, want an error", what)
		}
		cancel()
	}
}
