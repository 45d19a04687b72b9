package lldp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// nearestBridge is the multicast address to which switches send LLDP.
var nearestBridge = [8]byte{0x01, 0x80, 0xc2, 0x00, 0x00, 0x0e}

// Listener keeps the last port of each NIC, also after its link is lost: that is when a message needs it.
type Listener struct {
	socket *os.File
	done   chan struct{}

	mu    sync.Mutex
	ports map[int]*Port // by the index of each watched interface
}

// Listen opens a packet socket (packet(7)). PACKET_ORIGDEV makes it report the NIC of a frame instead of its bond.
func Listen() (*Listener, error) {
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_LLDP))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, int(protocol))
	if err != nil {
		return nil, fmt.Errorf("open a socket for LLDP: %w", err)
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_ORIGDEV, 1); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	l := &Listener{socket: os.NewFile(uintptr(fd), "lldp"), done: make(chan struct{}), ports: map[int]*Port{}}
	go l.receive()
	return l, nil
}

// Close stops the listener.
func (l *Listener) Close() {
	l.socket.Close()
	<-l.done
}

// PortOf returns the port of an interface, or nil. The listener watches an interface from the first such call.
func (l *Listener) PortOf(index int) *Port {
	l.mu.Lock()
	defer l.mu.Unlock()
	port, isWatched := l.ports[index]
	if conn, err := l.socket.SyscallConn(); err == nil && !isWatched {
		request := unix.PacketMreq{Ifindex: int32(index), Type: unix.PACKET_MR_MULTICAST, Alen: 6, Address: nearestBridge}
		_ = conn.Control(func(fd uintptr) { // it fails only after Close
			if unix.SetsockoptPacketMreq(int(fd), unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &request) == nil {
				l.ports[index] = nil
			}
		})
	}
	return port
}

func (l *Listener) receive() {
	defer close(l.done)
	conn, err := l.socket.SyscallConn()
	frame := make([]byte, 1500)
	for err == nil {
		err = conn.Read(func(fd uintptr) bool {
			n, from, err := unix.Recvfrom(int(fd), frame, 0)
			if link, isLink := from.(*unix.SockaddrLinklayer); err == nil && isLink {
				l.note(link.Ifindex, frame[:n])
			}
			return !errors.Is(err, unix.EAGAIN)
		})
	}
}

func (l *Listener) note(index int, frame []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, isWatched := l.ports[index]; !isWatched { // a guest has sent it
		return
	}
	if port, valid := parse(frame); valid {
		l.ports[index] = &port
	}
}
