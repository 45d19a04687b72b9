package bounded

import (
	"net"
	"net/netip"
	"sync"
)

// Connections limits the number of open connections that are not yet authenticated. A new connection is
// always accepted. If its source address is over the limit, the oldest connection from that address is
// closed. If the total is over the limit, the oldest connection of the busiest source is closed. A legitimate
// handshake takes milliseconds, so the oldest connection is probably idle.
//
// Sources that have authenticated before have a separate limit.
type Connections struct {
	total, perSource int

	mu      sync.Mutex
	closed  bool
	open    []*connection // oldest first
	trusted map[netip.Addr]struct{}
}

type connection struct {
	net.Conn
	source  netip.Prefix
	trusted bool
}

// maxTrusted limits the number of trusted source addresses. It exceeds the number of nodes and administrators
// of a cluster.
const maxTrusted = 4096

// NewConnections returns a limiter that allows total connections from untrusted sources, as many from trusted
// sources, and perSource from a single address.
func NewConnections(total, perSource int) *Connections {
	return &Connections{total: total, perSource: perSource, trusted: map[netip.Addr]struct{}{}}
}

// Add counts a connection until remove is called. remove does not close the connection, and may be called
// more than once.
func (c *Connections) Add(conn net.Conn) (remove func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		_ = conn.Close()
		return func() {}
	}
	added := &connection{Conn: conn}
	addr := sourceOf(conn)
	_, added.trusted = c.trusted[addr]
	added.source = sourceNetwork(addr, added.trusted)
	c.evictLocked(added)
	c.open = append(c.open, added)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.removeLocked(added)
	}
}

// Trust marks the source address of conn as trusted, after the peer has proved that it belongs to the
// cluster.
func (c *Connections) Trust(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.trusted) >= maxTrusted {
		for old := range c.trusted {
			delete(c.trusted, old)
			break
		}
	}
	c.trusted[sourceOf(conn)] = struct{}{}
}

// Close closes all counted connections, and every connection that is added later.
func (c *Connections) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, o := range c.open {
		_ = o.Close()
	}
	c.open = nil
}

// evictLocked closes an older connection if the added one would exceed a limit.
func (c *Connections) evictLocked(added *connection) {
	perSource := map[netip.Prefix]int{}
	total := 0
	most := 0
	for _, o := range c.open {
		if o.trusted == added.trusted {
			perSource[o.source]++
			most = max(most, perSource[o.source])
			total++
		}
	}
	sourceIsFull := perSource[added.source] >= c.perSource
	if !sourceIsFull && total < c.total {
		return
	}
	for _, o := range c.open {
		if o.trusted != added.trusted {
			continue
		}
		if sourceIsFull && o.source == added.source || !sourceIsFull && perSource[o.source] == most {
			_ = o.Close()
			c.removeLocked(o)
			return
		}
	}
}

func (c *Connections) removeLocked(gone *connection) {
	for i, o := range c.open {
		if o == gone {
			c.open = append(c.open[:i], c.open[i+1:]...)
			return
		}
	}
}

// sourceOf returns the remote address of a connection.
func sourceOf(conn net.Conn) netip.Addr { return hostOf(conn.RemoteAddr().String()) }

// hostOf returns the IP address of host:port. All other names, such as those of Unix sockets, map to one
// shared address.
func hostOf(hostPort string) netip.Addr {
	at, err := netip.ParseAddrPort(hostPort)
	if err != nil {
		return netip.IPv4Unspecified()
	}
	return at.Addr().Unmap().WithZone("")
}

// sourceNetwork returns the prefix that is treated as one source. This is a single address, except for
// untrusted IPv6 clients, where it is the /64 network: a host can use any number of addresses in it (RFC
// 4291, 2.5.1).
func sourceNetwork(addr netip.Addr, trusted bool) netip.Prefix {
	bits := addr.BitLen()
	if addr.Is6() && !trusted {
		bits = 64
	}
	return netip.PrefixFrom(addr, bits).Masked()
}
