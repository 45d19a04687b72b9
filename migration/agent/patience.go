package agent

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// unsent limits the unsent data of a stream that the kernel may buffer. Data buffered when the VM is paused
// lengthens the pause. If the limit is too low, the link idles until this process is scheduled again.
const unsent = 2 * relayBuffer

// allowStalls lets a stream stall for as long as the relay allows. TCP_USER_TIMEOUT, which detects node failures
// early, also limits how long the receive window may be full, so a healthy target whose QEMU briefly gets no
// CPU time would be considered lost. The control connection keeps its timeout, since its little data is
// always read. This function also limits the kernel's unsent data. Non-TCP connections are unchanged.
func allowStalls(c net.Conn) error {
	if t, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = t.NetConn()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	return withSocket(raw, func(fd int) error {
		return errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(stalled.Milliseconds())),
			unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent))
	})
}

// withSocket runs a function with a socket.
func withSocket(raw syscall.RawConn, do func(fd int) error) error {
	var err error
	cerr := raw.Control(func(fd uintptr) { err = do(int(fd)) })
	return errors.Join(cerr, err)
}
