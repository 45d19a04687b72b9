package trio

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	chromium "quorate/test/browser"
	"quorate/test/kit/wait"
)

// movingAddress stands for the cluster's address, which leads to one node's console at a time.
type movingAddress struct {
	mu     sync.Mutex
	node   *Node
	silent bool // responses are lost
	open   []net.Conn
}

type addressConn struct {
	net.Conn
	address *movingAddress
}

func (c addressConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		c.address.mu.Lock()
		lost := c.address.silent
		c.address.mu.Unlock()
		if !lost || err != nil {
			return n, err
		}
	}
}

func (a *movingAddress) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	conn, err := new(net.Dialer).DialContext(ctx, network, a.node.opt.Console.Listen)
	if err != nil {
		return nil, err
	}
	a.open = append(a.open, conn)
	return addressConn{conn, a}, nil
}

func (a *movingAddress) loseResponses() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.silent = true
}

func (a *movingAddress) moveTo(n *Node) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, conn := range a.open {
		conn.Close()
	}
	a.node, a.silent = n, false
}

// TestDrainOfTheAddressesNodeShowsItsResult breaks the connection before the response to the confirmation. Chromium then repeats the
// request by itself, and reaches the next node.
func TestDrainOfTheAddressesNodeShowsItsResult(t *testing.T) {
	c := Start(t)
	const host = "cluster.test"
	address := &movingAddress{node: c.Nodes[0]}
	b := chromium.Start(t, chromium.Options{Hosts: []string{host}, Dial: address.dial})
	login, err := c.Nodes[0].Root().Cluster.ConsoleLogin(t.Context(), connect.NewRequest(&apipb.ConsoleLoginRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	b.Open("https://" + host + "/wizard?do=drain&node=s1")
	b.Fill("Code", login.Msg.Code)
	b.Press("Sign in")
	b.Press("Next")
	b.Sees("Drain s1?")

	drains := func() (nodes []string) {
		res, err := c.Nodes[1].Root().Cluster.Status(t.Context(), connect.NewRequest(&apipb.StatusRequest{}))
		if err != nil {
			return nil
		}
		for _, n := range res.Msg.Nodes {
			if n.Drain != nil {
				nodes = append(nodes, n.Name)
			}
		}
		return nodes
	}
	address.loseResponses()
	var moved sync.WaitGroup
	defer moved.Wait()
	moved.Go(func() {
		wait.True(patience, func() bool { return len(drains()) > 0 })
		address.moveTo(c.Nodes[1])
	})
	b.Press("Do it")
	b.Sees("s1 is drained.")
	b.Sees("s1 has received this form first")
	if got := drains(); !slices.Equal(got, []string{"s1"}) {
		t.Errorf("the drained nodes are %q, want only s1", got)
	}
}
