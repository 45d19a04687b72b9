// Package reach finds out whether this server reaches an address, and packets of which size get
// there in one piece.
//
// It is called by node/servers, for validation.
package reach

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quorate/cluster/api/apipb"
	"quorate/node/link/peer"
)

const (
	// MaxAddresses is how many one request may name.
	MaxAddresses = 64
	// AtOnce bounds the addresses that are tried at a time.
	AtOnce = 8
	// echoTries and echoWait bound the wait for the answer to a packet.
	echoTries = 3
	echoWait  = 300 * time.Millisecond
	// smallPacket passes on every network: the least MTU of IPv6 is 1280 bytes (RFC 8200 section 5).
	smallPacket = 576
	echoHeader  = 8
)

// Try checks whether an address accepts a TCP connection.
func Try(ctx context.Context, addr string) *apipb.Reached {
	ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
	defer cancel()
	began := time.Now()
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return &apipb.Reached{Address: addr, Error: err.Error()}
	}
	c.Close()
	return &apipb.Reached{Address: addr, Ok: true, RttUs: time.Since(began).Microseconds()}
}

// Passes checks whether a packet of size bytes reaches an address and returns unfragmented. If small packets
// get no reply either, the result is unknown.
func Passes(ctx context.Context, r *apipb.Reached, size int) {
	ap, err := netip.ParseAddrPort(r.Address)
	if err != nil || echo(ctx, ap.Addr().Unmap(), smallPacket) != nil {
		return
	}
	if err := echo(ctx, ap.Addr().Unmap(), size); err != nil {
		r.SizeError = err.Error()
		return
	}
	r.Passed = uint32(size)
}

// echo sends an ICMP echo request (RFC 792, RFC 4443) of size bytes with its IP header, which
// no router may fragment, and waits for the reply.
func echo(ctx context.Context, to netip.Addr, size int) error {
	network := "ip4:icmp"
	any := "0.0.0.0"
	request := byte(8)
	reply := byte(0)
	ipHeader := 20
	if to.Is6() {
		network = "ip6:ipv6-icmp"
		any = "::"
		request = 128
		reply = 129
		ipHeader = 40
	}
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error { return dontFragment(c, to.Is6()) }}
	conn, err := lc.ListenPacket(ctx, network, any)
	if err != nil {
		return err
	}
	defer conn.Close()
	packet := make([]byte, max(size-ipHeader, echoHeader))
	packet[0] = request
	binary.BigEndian.PutUint16(packet[4:], uint16(os.Getpid()))
	for try := range echoTries {
		binary.BigEndian.PutUint16(packet[6:], uint16(size)^uint16(try)<<14)
		packet[2], packet[3] = 0, 0
		if !to.Is6() { // the kernel does it for IPv6 (RFC 3542 3.1)
			binary.BigEndian.PutUint16(packet[2:], checksum(packet))
		}
		if _, err := conn.WriteTo(packet, &net.IPAddr{IP: to.AsSlice(), Zone: to.Zone()}); errors.Is(err, syscall.EMSGSIZE) {
			return fmt.Errorf("a packet of %d bytes is too large for this server's own interface", size)
		} else if err != nil {
			return err
		}
		if answered(conn, to, reply, packet) {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return fmt.Errorf("a packet of %d bytes does not arrive", size)
}

// answered waits for the reply to a request.
func answered(conn net.PacketConn, from netip.Addr, reply byte, request []byte) bool {
	_ = conn.SetReadDeadline(time.Now().Add(echoWait))
	buf := make([]byte, 64<<10)
	for {
		n, addr, err := conn.ReadFrom(buf)
		if err != nil {
			return false
		}
		ip, ok := addr.(*net.IPAddr)
		if !ok || !ip.IP.Equal(from.AsSlice()) || n != len(request) || buf[0] != reply ||
			string(buf[4:echoHeader]) != string(request[4:echoHeader]) {
			continue // a reply to another request
		}
		return true
	}
}

// dontFragment has packets sent whole, whatever MTU the kernel believes the path to have
// (ip(7), IP_PMTUDISC_PROBE).
func dontFragment(c syscall.RawConn, v6 bool) error {
	var err error
	cerr := c.Control(func(fd uintptr) {
		if v6 {
			err = errors.Join(unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE),
				unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_DONTFRAG, 1))
			return
		}
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE)
	})
	return errors.Join(cerr, err)
}

// checksum computes the Internet checksum (RFC 1071).
func checksum(b []byte) uint16 {
	var sum uint32
	for i := 0; i+1 < len(b); i += 2 {
		sum += uint32(b[i])<<8 | uint32(b[i+1])
	}
	if len(b)%2 == 1 {
		sum += uint32(b[len(b)-1]) << 8
	}
	for sum>>16 != 0 {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
