// Package qga sends requests to QEMU's guest agent, a program inside a machine, through its port on
// the host (docs/interop/qemu-ga.rst of QEMU): whether it answers, to run a command, and to freeze.
//
// The node's agent and backups call it. It knows nothing of machines except a socket's path.
//
// Traps: an agent that hung later answers old requests, so each request begins with a number that
// must come back. A port serves one client at a time. The socket accepts connections and data even
// if there is no agent.
package qga

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"quorate/internal/socket"
)

// maxAnswer bounds one line of an agent's, in bytes: it is the guest's, which may send
// anything.
const maxAnswer = 64 << 10

// NotThere is the class of an Error where an agent has no such command, or is not to carry
// it out.
const NotThere = "CommandNotFound"

// Error is an agent's refusal of a command.
type Error struct {
	Class string `json:"class"`
	Desc  string `json:"desc"`
}

// Error gives the agent's own reason.
func (e *Error) Error() string { return "the guest agent refused the request: " + e.Desc }

// Client is a connection to one agent. It is used by one goroutine at a time. After an
// error that is no *Error it is of no use any more, and is closed.
type Client struct {
	conn net.Conn
	in   *bufio.Scanner
	last int64
}

// Dial connects to the port's socket. It says nothing on whether there is an agent.
func Dial(ctx context.Context, path string) (*Client, error) {
	conn, err := socket.Dial(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("qga: %w", err)
	}
	in := bufio.NewScanner(conn)
	in.Buffer(make([]byte, 0, 4096), maxAnswer)
	return &Client{conn: conn, in: in, last: time.Now().UnixNano() >> 20 & (1<<31 - 1)}, nil
}

// Close ends the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Ping waits until the agent answers, as long as ctx lets it.
func (c *Client) Ping(ctx context.Context) error { return c.within(ctx, c.sync) }

// Start runs a program in the guest: the path of its file, and arguments. It returns its
// process.
func (c *Client) Start(ctx context.Context, path string, args ...string) (pid int, err error) {
	var out struct {
		PID int `json:"pid"`
	}
	err = c.execute(ctx, "guest-exec", map[string]any{"path": path, "arg": args}, &out)
	return out.PID, err
}

// Ended tells whether a process that was started has ended, and with which status: that of
// one that a signal ended is -1. The agent forgets it then.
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

// Time is the guest's clock.
func (c *Client) Time(ctx context.Context) (time.Time, error) {
	var ns int64
	err := c.execute(ctx, "guest-get-time", map[string]any{}, &ns)
	return time.Unix(0, ns), err
}

// SetTime sets the guest's clock.
func (c *Client) SetTime(ctx context.Context, to time.Time) error {
	return c.execute(ctx, "guest-set-time", map[string]int64{"time": to.UnixNano()}, &struct{}{})
}

// Frozen tells whether the guest's file systems are frozen.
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

// Thaw ends Freeze. The agent of Windows refuses it if the guest has thawed by itself, after ten seconds.
func (c *Client) Thaw(ctx context.Context) error {
	return c.execute(ctx, "guest-fsfreeze-thaw", map[string]any{}, new(int))
}

// within does something that ends when ctx does. What failed closes the connection, but for
// a refusal.
func (c *Client) within(ctx context.Context, do func() error) error {
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })()
	err := do()
	var refused *Error
	if err != nil && !errors.As(err, &refused) {
		return errors.Join(fmt.Errorf("qga: %w", err), ctx.Err(), c.conn.Close())
	}
	return err
}

func (c *Client) execute(ctx context.Context, command string, args, out any) error {
	return c.within(ctx, func() error {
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

// sync passes over all that the agent still had to say.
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
		return nil, &Error{Desc: "its answer cannot be parsed"} // the rest of a line that was cut off
	}
	if answer.Error != nil {
		return nil, answer.Error
	}
	return answer.Return, nil
}
