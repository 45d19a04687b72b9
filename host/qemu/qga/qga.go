// Package qga sends requests to the QEMU guest agent, a program inside a VM, through its socket on the host
// (docs/interop/qemu-ga.rst of QEMU). It can ping the agent, run a command, freeze file systems, and
// shut the guest down.
//
// The node's agent and backups use it. It knows nothing about a VM except the socket's path.
//
// Caveats: an agent that was stuck responds to old requests later, so each request is preceded by a sync ID
// that the agent must echo. A port serves one client at a time. The socket accepts connections and data even
// if no agent is running.
package qga

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"quorate/host/files/socket"
)

// maxResponse limits the length of one response line, in bytes, because the guest is untrusted.
const maxResponse = 64 << 10

// NotThere is the Error class for a command that the agent lacks or has disabled.
const NotThere = "CommandNotFound"

// Error is an error response from the guest agent.
type Error struct {
	Class string `json:"class"`
	Desc  string `json:"desc"`
}

// Error returns the agent's error description.
func (e *Error) Error() string { return "the guest agent refused the request: " + e.Desc }

// Client is a connection to one guest agent. It is not safe for concurrent use. After any error other than an
// *Error, the connection is closed.
type Client struct {
	conn net.Conn
	in   *bufio.Scanner
	last int64
}

// Dial connects to the port's socket. Success does not mean that an agent is running.
func Dial(ctx context.Context, path string) (*Client, error) {
	conn, err := socket.Dial(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("qga: %w", err)
	}
	in := bufio.NewScanner(conn)
	in.Buffer(make([]byte, 0, 4096), maxResponse)
	return &Client{conn: conn, in: in, last: time.Now().UnixNano() >> 20 & (1<<31 - 1)}, nil
}

// Close closes the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Ping waits until the agent responds or ctx ends.
func (c *Client) Ping(ctx context.Context) error { return c.withContext(ctx, c.sync) }

// Start runs the program at path in the guest with the given arguments, and returns its process ID.
func (c *Client) Start(ctx context.Context, path string, args ...string) (pid int, err error) {
	var out struct {
		PID int `json:"pid"`
	}
	err = c.execute(ctx, "guest-exec", map[string]any{"path": path, "arg": args}, &out)
	return out.PID, err
}

// Ended reports whether a started process has exited, and its exit status, which is -1 if a signal killed it.
// The agent then forgets the process.
func (c *Client) Ended(ctx context.Context, pid int) (ended bool, status int, err error) {
	var out struct {
		Exited   bool `json:"exited"`
		ExitCode *int `json:"exitcode"`
	}
	if err = c.execute(ctx, "guest-exec-status", map[string]any{"pid": pid}, &out); err != nil || !out.Exited {
		return false, 0, err
	}
	if out.ExitCode == nil {
		return true, -1, nil
	}
	return true, *out.ExitCode, nil
}

// Time returns the time of the guest's clock.
func (c *Client) Time(ctx context.Context) (time.Time, error) {
	var ns int64
	err := c.execute(ctx, "guest-get-time", map[string]any{}, &ns)
	return time.Unix(0, ns), err
}

// SetTime sets the guest's clock.
func (c *Client) SetTime(ctx context.Context, to time.Time) error {
	return c.execute(ctx, "guest-set-time", map[string]int64{"time": to.UnixNano()}, &struct{}{})
}

// Frozen reports whether the guest's file systems are frozen.
func (c *Client) Frozen(ctx context.Context) (bool, error) {
	var status string
	err := c.execute(ctx, "guest-fsfreeze-status", map[string]any{}, &status)
	return status == "frozen", err
}

// Freeze flushes the guest's file systems and blocks all writes to them, and returns their number.
// Thaw must follow, also after an error. Until then the agent refuses most commands.
func (c *Client) Freeze(ctx context.Context) (n int, err error) {
	err = c.execute(ctx, "guest-fsfreeze-freeze", map[string]any{}, &n)
	return n, err
}

// Thaw undoes Freeze. The Windows agent returns an error if the guest has already thawed by itself, which it
// does after ten seconds.
func (c *Client) Thaw(ctx context.Context) error {
	return c.execute(ctx, "guest-fsfreeze-thaw", map[string]any{}, new(int))
}

// withContext runs do and interrupts it when ctx ends. Any error except an error response from the agent
// closes the connection.
func (c *Client) withContext(ctx context.Context, do func() error) error {
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })()
	err := do()
	var refused *Error
	if err != nil && !errors.As(err, &refused) {
		return errors.Join(fmt.Errorf("qga: %w", err), ctx.Err(), c.conn.Close())
	}
	return err
}

func (c *Client) execute(ctx context.Context, command string, args, out any) error {
	return c.withContext(ctx, func() error {
		if err := c.sync(); err != nil {
			return err
		}
		if err := c.send(command, args); err != nil {
			return err
		}
		answer, err := c.receive()
		if err != nil {
			return err
		}
		return json.Unmarshal(answer, out)
	})
}

// sync discards all pending responses to earlier requests.
func (c *Client) sync() error {
	c.last++
	if err := c.send("guest-sync", map[string]int64{"id": c.last}); err != nil {
		return err
	}
	for {
		answer, err := c.receive()
		var refused *Error
		if err != nil && !errors.As(err, &refused) {
			return err
		}
		var id int64
		if err == nil && json.Unmarshal(answer, &id) == nil && id == c.last {
			return nil
		}
	}
}

func (c *Client) send(command string, args any) error {
	line, err := json.Marshal(map[string]any{"execute": command, "arguments": args})
	if err == nil {
		_, err = c.conn.Write(append(line, '\n'))
	}
	return err
}

func (c *Client) receive() (json.RawMessage, error) {
	if !c.in.Scan() {
		return nil, errors.Join(errors.New("the connection ended"), c.in.Err())
	}
	var answer struct {
		Return json.RawMessage `json:"return"`
		Error  *Error          `json:"error"`
	}
	if err := json.Unmarshal(c.in.Bytes(), &answer); err != nil {
		return nil, &Error{Desc: "the response cannot be parsed"} // the rest of a line that was cut off
	}
	if answer.Error != nil {
		return nil, answer.Error
	}
	return answer.Return, nil
}
