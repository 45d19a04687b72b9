package lab

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// FrameCounter counts the frames with one source address that a node sends to its port of the switch.
type FrameCounter struct {
	socket *os.File
	count  atomic.Int64
	done   chan error
}

// CountFrames starts a FrameCounter, which also counts while the cable is cut. Close it before the node restarts.
func (l *Lab) CountFrames(node, network string, source net.HardwareAddr) (*FrameCounter, error) {
	c := &FrameCounter{done: make(chan error, 1)}
	err := l.port(node, network, func(_ *netlink.Handle, p netlink.Link) error {
		return l.inNetworkOf(switchBox, func() (err error) {
			c.socket, err = listenToPort(p.Attrs().Index)
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("capture the frames of %s on network %s: %w", node, network, err)
	}
	go func() {
		var addresses [12]byte // the destination and the source
		for {
			if _, err := c.socket.Read(addresses[:]); err != nil {
				c.done <- err
				return
			}
			if bytes.Equal(addresses[6:], source) {
				c.count.Add(1)
			}
		}
	}()
	return c, nil
}

// listenToPort returns a packet socket that receives the incoming frames of an interface.
func listenToPort(index int) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	if err = unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1); err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: index})
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "packet socket"), nil
}

// Count returns the number of frames so far.
func (c *FrameCounter) Count() int64 { return c.count.Load() }

// Close stops counting. It returns an error if the capture had ended earlier, so that the count is incomplete.
func (c *FrameCounter) Close() error {
	closed := c.socket.Close()
	if err := <-c.done; !errors.Is(err, os.ErrClosed) {
		return err
	}
	return closed
}
