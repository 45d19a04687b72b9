package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
)

// The network of the guests in the downtime benchmark, and of their client, which is this process.
const (
	bridgeName    = "qb0"
	clientAddress = "10.77.0.1/24"
	guestAddress  = "10.77.0.2/24"
)

// raiseBridge makes the bridge that guests are plugged into, with the client's address.
func raiseBridge() error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = bridgeName
	b := &netlink.Bridge{LinkAttrs: attrs}
	address, err := netlink.ParseAddr(clientAddress)
	if err == nil {
		err = netlink.LinkAdd(b)
	}
	if err == nil {
		err = errors.Join(netlink.AddrAdd(b, address), netlink.LinkSetUp(b))
	}
	if err != nil {
		return fmt.Errorf("the bridge %s: %w", bridgeName, err)
	}
	return nil
}

// client pings the guest every millisecond (RFC 792), and records the gaps between replies.
type client struct {
	conn net.PacketConn
	wg   sync.WaitGroup

	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

func newClient(ctx context.Context) (*client, error) {
	conn, err := (&net.ListenConfig{}).ListenPacket(ctx, "ip4:icmp", "0.0.0.0")
	if err != nil {
		return nil, err
	}
	to, _, err := net.ParseCIDR(guestAddress)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	c := &client{conn: conn}
	ctx, cancel := context.WithCancel(ctx)
	c.wg.Go(func() { c.ask(ctx, &net.IPAddr{IP: to}) })
	c.wg.Go(func() { defer cancel(); c.hear(to) })
	return c, nil
}

// ask sends requests until the connection is closed. A request that cannot be sent counts as unanswered.
func (c *client) ask(ctx context.Context, to net.Addr) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for seq := uint16(0); ; seq++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		m := [8]byte{8} // echo
		binary.BigEndian.PutUint16(m[6:], seq)
		sum := uint32(8)<<8 + uint32(seq)
		binary.BigEndian.PutUint16(m[2:], ^uint16(sum+sum>>16))
		_, _ = c.conn.WriteTo(m[:], to)
	}
}

func (c *client) hear(from net.IP) {
	buf := make([]byte, 1500)
	for {
		n, peer, err := c.conn.ReadFrom(buf)
		if err != nil {
			return // closed
		}
		if ip, ok := peer.(*net.IPAddr); !ok || !ip.IP.Equal(from) || n < 8 || buf[0] != 0 {
			continue // not a reply from the guest
		}
		now := time.Now()
		c.mu.Lock()
		if !c.last.IsZero() {
			c.longest = max(c.longest, now.Sub(c.last))
		}
		c.last = now
		c.mu.Unlock()
	}
}

// lost returns the longest gap between replies since the last call, and the time of the latest reply.
func (c *client) lost() (longest time.Duration, last time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	longest, c.longest = c.longest, 0
	return longest, c.last
}

func (c *client) close() {
	_ = c.conn.Close() // nothing is waited for any more
	c.wg.Wait()
}
