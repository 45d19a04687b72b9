package agent

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"quorate/resources/vm"
)

// A VM runs in a sandbox, so it must keep both optional methods.
var (
	_ relayListener = (*vm.Machine)(nil)
	_ relayAwaiter  = (*vm.Machine)(nil)
)

// plainQEMU has only the methods that the interface had in the first release.
type plainQEMU struct {
	QEMU
	socket string
}

func (q plainQEMU) RelayPath() string { return q.socket }

func TestQEMUWithoutOptionalMethodsGetsASocketAtRelayPath(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "relay")
	if err := os.WriteFile(socket, nil, 0o600); err != nil { // left by an earlier migration
		t.Fatal(err)
	}
	l, uri, err := listenRelay(plainQEMU{socket: socket})
	if err != nil || uri != "unix:"+socket {
		t.Fatalf("listenRelay = %q, %v, want unix:%s", uri, err, socket)
	}
	defer l.Close()
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatalf("connect to the relay socket: %v", err)
	}
	conn.Close()
}
