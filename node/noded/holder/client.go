package holder

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Client is noded's connection to the holder. While it is connected, the holder leaves handling the end of
// the lease to noded, unless noded hangs at that time.
type Client struct {
	mu     sync.Mutex // held for each request and its response
	conn   *net.UnixConn
	holder *os.Process
}

// requestTimeout limits one request; the holder never blocks. A holder that has not responded by then is
// hung, and is killed. Otherwise it could resume after its noded has switched to another holder, see an
// expired lease and no noded, and freeze the VMs.
const requestTimeout = 5 * time.Second

// Dial connects to the holder of a run directory.
func Dial(dir string) (*Client, error) {
	c, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: socketPath(dir), Net: "unixpacket"})
	if err != nil {
		return nil, fmt.Errorf("the holder: %w", err)
	}
	p, err := peerProcess(c)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("the holder: %w", err), c.Close())
	}
	return &Client{conn: c, holder: p}, nil
}

// peerProcess returns the process at the other end of a connection.
func peerProcess(c *net.UnixConn) (*os.Process, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	var cred *unix.Ucred
	var err2 error
	if err = raw.Control(func(fd uintptr) { cred, err2 = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); err == nil {
		err = err2
	}
	if err != nil {
		return nil, err
	}
	return os.FindProcess(int(cred.Pid)) // uses a pidfd, so a reused PID never refers to another process
}

// PID returns the holder's process ID.
func (c *Client) PID() int { return c.holder.Pid }

// dialPause is the time between attempts to connect to a holder that is starting.
const dialPause = 5 * time.Millisecond

// Await connects to a holder that is being started.
func Await(ctx context.Context, dir string) (*Client, error) {
	for {
		c, err := Dial(dir)
		if err == nil {
			if _, _, err = c.List(); err == nil {
				return c, nil
			}
			_ = c.Close()
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(err, ctx.Err())
		case <-time.After(dialPause):
		}
	}
}

func (c *Client) roundTrip(m message, f *os.File) (message, *os.File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.conn.SetDeadline(time.Now().Add(requestTimeout))
	err := send(c.conn, m, f)
	var a message
	var out *os.File
	if err == nil {
		a, out, err = receive(c.conn)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) && c.holder.Pid != os.Getpid() { // in tests both are the same process
		err = errors.Join(err, c.holder.Kill())
	}
	if err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	if err != nil {
		return message{}, nil, fmt.Errorf("the holder: %s: %w", m.Op, err)
	}
	return a, out, nil
}

// Put stores a mount and replaces one of the same name. If Dev is nil, only the state of that mount
// changes.
func (c *Client) Put(m Mount) error {
	_, _, err := c.roundTrip(message{Op: opPut, Name: m.Name, Init: m.Init, Meta: m.Meta}, m.Dev)
	return err
}

// Drop removes a mount. An unknown name is not an error.
func (c *Client) Drop(name string) error {
	_, _, err := c.roundTrip(message{Op: opDrop, Name: name}, nil)
	return err
}

// List returns the names of the mounts, and the ends of the leases.
func (c *Client) List() (names []string, lease Lease, err error) {
	a, _, err := c.roundTrip(message{Op: opList}, nil)
	return a.Names, Lease{a.Until, a.Run}, err
}

// Get returns a mount, which the holder also keeps.
func (c *Client) Get(name string) (Mount, error) {
	a, f, err := c.roundTrip(message{Op: opGet, Name: name}, nil)
	if err == nil && f == nil {
		err = errors.New("holder: received a mount without its file descriptor")
	}
	return Mount{Name: name, Dev: f, Init: a.Init, Meta: a.Meta}, err
}

// Lease tells the holder when the leases end. froze is true if the holder has frozen the VMs since the last call.
func (c *Client) Lease(l Lease) (froze bool, err error) {
	a, _, err := c.roundTrip(message{Op: opLease, Until: l.Until, Run: l.Run}, nil)
	return a.Froze, err
}

// Close disconnects from the holder, which keeps its mounts.
func (c *Client) Close() error {
	_ = c.holder.Release()
	return c.conn.Close()
}
