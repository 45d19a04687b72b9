package lab

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// ClusterAddress is the address that the manual gives a cluster.
const ClusterAddress = "192.168.100.200"

// consoleDialTimeout is short, because an address that nobody has would otherwise delay each connection by three seconds of ARP.
const consoleDialTimeout = 300 * time.Millisecond

// ForwardConsole passes the connections of a listener on to the web console at ClusterAddress or, if that does not respond, of a
// node. It returns when the lab is down.
func (l *Lab) ForwardConsole(ctx context.Context, listener net.Listener) error {
	pid, err := l.box(Admin).PID()
	if err != nil {
		return err
	}
	workstation, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	go func() {
		defer listener.Close()
		defer func() { _ = unix.Close(workstation) }()
		for { // the descriptor becomes readable when the process ends (pidfd_open(2))
			if _, err := unix.Poll([]unix.PollFd{{Fd: int32(workstation), Events: unix.POLLIN}}, -1); !errors.Is(err, unix.EINTR) {
				return
			}
		}
	}()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	for {
		browser, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
		go l.forward(ctx, browser)
	}
}

func (l *Lab) forward(ctx context.Context, browser net.Conn) {
	defer browser.Close()
	hosts := []string{ClusterAddress}
	for i := range l.Nodes() {
		hosts = append(hosts, address(Clients, i+1))
	}
	for _, host := range hosts {
		dialing, cancel := context.WithTimeout(ctx, consoleDialTimeout)
		console, err := l.Dial(dialing, "tcp", net.JoinHostPort(host, "7443"))
		cancel()
		if err != nil {
			continue
		}
		defer console.Close()
		// A node that loses its power sends no reset. Without probes, the page would wait for it for minutes.
		_ = console.(*net.TCPConn).SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3})
		ended := make(chan struct{}, 2)
		go func() { _, _ = io.Copy(console, browser); ended <- struct{}{} }()
		go func() { _, _ = io.Copy(browser, console); ended <- struct{}{} }()
		<-ended
		return
	}
}
