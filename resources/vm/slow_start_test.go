package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"quorate/resources/vm/process"
)

// slowMachine returns a Machine whose monitor is the returned listener, which has QEMU's backlog of 1.
func slowMachine(t *testing.T) (*Machine, net.Listener) {
	t.Helper()
	self, err := process.Open(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	host := &Host{o: Options{QMPTimeout: 50 * time.Millisecond}.withDefaults()}
	m := &Machine{host: host, paths: paths(t.TempDir()), proc: self}
	l, err := net.Listen("unix", m.paths.qmp())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close(); m.Close() })
	raw, _ := l.(*net.UnixListener).SyscallConn()
	raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), 1) })
	if err != nil {
		t.Fatal(err)
	}
	return m, l
}

// ignoreTwice serves a monitor that leaves a command unanswered the first two times.
func ignoreTwice(l net.Listener, command string) {
	var seen atomic.Int32
	var clients sync.WaitGroup
	defer clients.Wait()
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		clients.Go(func() {
			defer c.Close()
			fmt.Fprintln(c, `{"QMP": {"version": {"qemu": {"major": 7, "minor": 2}}}}`)
			var request struct {
				Execute string
				ID      int
			}
			for in := json.NewDecoder(c); in.Decode(&request) == nil; {
				if request.Execute != command || seen.Add(1) > 2 {
					fmt.Fprintf(c, `{"return": {}, "id": %d}`+"\n", request.ID)
				}
			}
		})
	}
}

func TestStartOutlastsTheTimeoutOfOneCommand(t *testing.T) {
	for _, command := range []string{"qmp_capabilities", "query-status", "cont"} {
		t.Run(command, func(t *testing.T) {
			m, l := slowMachine(t)
			go ignoreTwice(l, command)
			if err := errors.Join(m.awaitMonitor(t.Context()), m.firstCont(t.Context())); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestStartWaitsForAQEMUThatAcceptsNoConnection(t *testing.T) {
	m, _ := slowMachine(t)
	limit := errors.New("the limit of the start")
	ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, limit)
	defer cancel()
	if err := m.awaitMonitor(ctx); !errors.Is(err, limit) {
		t.Errorf("awaitMonitor = %v, want the cause of the start's own timeout", err)
	}
}
