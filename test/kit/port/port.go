// Package port reserves TCP and UDP ports for servers that a test starts later, or restarts.
package port

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// The range lies below the ports that Linux gives to outgoing connections and to a listener on port 0, by default 32768
// to 60999 (ip_local_port_range in ip(7)). One of those could be taken again before the server binds it.
const (
	first = 20000
	count = 10000
)

// Reserve returns a port that is free for TCP and UDP on all addresses. No other call returns it until the test ends,
// in this process or another.
func Reserve(t testing.TB) int {
	t.Helper()
	var err error
	for range 100 {
		port := first + rand.IntN(count)
		var reservation net.Listener
		if reservation, err = reserve(port); err == nil {
			t.Cleanup(func() { _ = reservation.Close() })
			return port
		}
	}
	t.Fatalf("no free port from %d to %d: %v", first, first+count-1, err)
	return 0
}

// reserve holds an abstract socket, because its name belongs to the network namespace as a port does, and is released
// when the process ends (unix(7)).
func reserve(port int) (net.Listener, error) {
	reservation, err := net.Listen("unix", fmt.Sprint("@quorate-test-port-", port))
	if err != nil {
		return nil, err
	}
	if err := checkUnused(fmt.Sprint(":", port)); err != nil {
		_ = reservation.Close()
		return nil, err
	}
	return reservation, nil
}

func checkUnused(address string) error {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	return udp.Close()
}
