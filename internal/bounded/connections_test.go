package bounded

import (
	"net"
	"net/netip"
	"slices"
	"testing"
)

// fakeConn is a fake connection with a given remote address.
type fakeConn struct {
	net.Conn
	from   string
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(c.from), 1000))
}

func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

func TestConnections(t *testing.T) {
	for _, tt := range []struct {
		name    string
		trusted []string
		from    []string // source addresses, in order of connection
		closed  []int    // indexes of the connections that must be closed
	}{
		{"within the limits", nil, []string{"10.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.2"}, nil},
		{"the oldest of a source goes", nil, []string{"10.0.0.2", "10.0.0.1", "10.0.0.1", "10.0.0.1"}, []int{1}},
		{"the source with the most gives way", nil, []string{"10.0.0.1", "10.0.0.2", "10.0.0.2", "10.0.0.3", "10.0.0.4"}, []int{1}},
		{"all have the same", nil, []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"}, []int{0}},
		{
			"members have places of their own",
			[]string{"10.0.0.9"},
			[]string{"10.0.0.9", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6"},
			[]int{1},
		},
		{"an IPv6 network is one source", nil, []string{"fd00::1", "fd00::2", "fd00::3", "fd00:0:0:1::1"}, []int{0}},
		{"members in it are not", []string{"fd00::1", "fd00::2", "fd00::3"}, []string{"fd00::1", "fd00::2", "fd00::3"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := NewConnections(4, 2)
			for _, from := range tt.trusted {
				c.Trust(&fakeConn{from: from})
			}
			var conns []*fakeConn
			for _, from := range tt.from {
				conns = append(conns, &fakeConn{from: from})
				c.Add(conns[len(conns)-1])
			}
			var closed []int
			for i, conn := range conns {
				if conn.closed {
					closed = append(closed, i)
				}
			}
			if !slices.Equal(closed, tt.closed) {
				t.Errorf("closed are %v, want %v", closed, tt.closed)
			}
		})
	}
}

func TestConnectionsThatEndedDoNotCount(t *testing.T) {
	c := NewConnections(1, 1)
	first, second := &fakeConn{from: "10.0.0.1"}, &fakeConn{from: "10.0.0.1"}
	remove := c.Add(first)
	remove()
	remove()
	c.Add(second)
	if first.closed || second.closed {
		t.Error("a connection was closed within the limit")
	}
	c.Close()
	late := &fakeConn{from: "10.0.0.1"}
	c.Add(late)
	if first.closed || !second.closed || !late.closed {
		t.Errorf("closed after Close: removed %v, open %v, late %v; want false, true, true", first.closed, second.closed, late.closed)
	}
}
