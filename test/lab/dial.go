package lab

import (
	"context"
	"fmt"
	"net"
	"runtime"

	"github.com/vishvananda/netns"
)

// Dial connects to an address from the administrator's workstation, for programs that run outside the lab.
func (l *Lab) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = l.inNetworkOf(Admin, func() (err error) {
		conn, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, address) // with a single address, the dialer starts no goroutines
		return err
	})
	return conn, err
}

// Listen accepts connections on the administrator's workstation, for programs that run outside the lab.
func (l *Lab) Listen(address string) (listener net.Listener, err error) {
	err = l.inNetworkOf(Admin, func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	})
	return listener, err
}

// inNetworkOf creates a socket in the network namespace of a box.
func (l *Lab) inNetworkOf(boxName string, do func() error) error {
	pid, err := l.box(boxName).PID()
	if err != nil {
		return err
	}
	there, err := netns.GetFromPid(pid)
	if err != nil {
		return fmt.Errorf("network namespace of %s: %w", boxName, err)
	}
	defer there.Close()
	done := make(chan error, 1)
	go func() {
		// A socket belongs to the namespace of the thread that creates it. The thread stays locked, so that
		// it exits with this goroutine and never runs other goroutines.
		runtime.LockOSThread()
		if err := netns.Set(there); err != nil {
			done <- err
			return
		}
		done <- do()
	}()
	return <-done
}
