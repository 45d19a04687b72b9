package lab

import (
	"io"
	"net"
	"testing"
)

// TestConsoleIsForwardedUntilTheLabIsDown lets the workstation itself play the console at the cluster's address.
func TestConsoleIsForwardedUntilTheLabIsDown(t *testing.T) {
	l := raise(t, func(o *Options) { o.Nodes = 1 })
	pid, err := l.box(Admin).PID()
	must(t, err)
	h, err := handleOf(pid)
	must(t, err)
	defer h.Close()
	must(t, configure(h, "eth0", ClusterAddress+"/24"))
	console, err := l.Listen(ClusterAddress + ":7443")
	must(t, err)
	defer console.Close()
	go func() {
		if conn, err := console.Accept(); err == nil {
			_, _ = io.WriteString(conn, "the console")
			conn.Close()
		}
	}()

	loopback, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	ended := make(chan error)
	go func() { ended <- l.ForwardConsole(t.Context(), loopback) }()
	browser, err := net.Dial("tcp", loopback.Addr().String())
	must(t, err)
	defer browser.Close()
	if got, err := io.ReadAll(browser); string(got) != "the console" {
		t.Errorf("the browser reads %q, %v, want the console's response", got, err)
	}
	must(t, l.Down())
	must(t, <-ended)
}
