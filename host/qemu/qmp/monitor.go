package qmp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"quorate/host/files/socket"
)

// Default limits of a monitor.
const (
	// DefaultTimeout is the longest wait for one reply.
	DefaultTimeout = 5 * time.Second
	// eventBuffer is how many events a slow subscriber may be behind.
	eventBuffer = 256
)

var (
	// ErrTimeout means that QEMU did not respond in time. The command may still be executed.
	ErrTimeout = errors.New("qmp: QEMU did not respond in time")
	// ErrClosed means that the connection is closed: QEMU exited, or Close was called.
	ErrClosed = errors.New("qmp: the connection to QEMU is closed")
)

// Options configures a monitor.
type Options struct {
	// Timeout limits the wait for a reply, for the greeting, and for writing a command. 0 means
	// DefaultTimeout.
	Timeout time.Duration
}

// Monitor is one connection to a QEMU. All methods may be called by several
// goroutines at once.
type Monitor struct {
	conn    *net.UnixConn
	timeout time.Duration
	version Version
	done    chan struct{} // closed when the reader has ended

	write sync.Mutex // held while a command is written

	mu struct {
		sync.Mutex
		lastID  uint64
		pending map[uint64]chan message
		subs    map[*Subscription]struct{}
		err     error // why the connection ended; nil while it is open
		// shutdown is the reason from QEMU's SHUTDOWN event, or empty if there was none.
		shutdown string
	}
}

// Dial connects to the monitor socket at path, waits for the greeting and
// leaves the negotiation mode. It takes no longer than o.Timeout, whatever QEMU
// does.
func Dial(ctx context.Context, path string, o Options) (*Monitor, error) {
	timeout := o.Timeout
	if timeout <= 0 {
		timeout = DefaultTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrTimeout)
	defer cancel()
	conn, err := socket.Dial(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("qmp: no QEMU listens at %s: %w", path, err)
	}
	m, err := attach(ctx, conn.(*net.UnixConn), timeout)
	if err != nil {
		_ = conn.Close() // err is the more useful error
		return nil, fmt.Errorf("qmp: the monitor at %s: %w", path, err)
	}
	return m, nil
}

// attach performs the QMP handshake on a connection and starts the reader.
func attach(ctx context.Context, conn *net.UnixConn, timeout time.Duration) (*Monitor, error) {
	m := &Monitor{conn: conn, timeout: timeout, done: make(chan struct{})}
	m.mu.pending = make(map[uint64]chan message)
	m.mu.subs = make(map[*Subscription]struct{})
	dec := newDecoder(conn)
	deadline, _ := ctx.Deadline()
	if err := conn.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	first, err := dec.next()
	for err == nil && first.Event != "" { // a QEMU that is starting may send events before it has noticed the client
		first, err = dec.next()
	}
	if !stop() || err != nil {
		return nil, fmt.Errorf("%w: no greeting; another client may hold this monitor, or QEMU hangs: %w",
			ErrTimeout, errors.Join(err, ctx.Err()))
	}
	if first.Greeting == nil {
		return nil, errors.New("qmp: the first message was not a greeting")
	}
	m.version = first.Greeting.Version
	if err := conn.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}
	go m.read(dec)
	if err := m.Execute(ctx, "qmp_capabilities", nil, nil); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// Version returns the version from QEMU's greeting.
func (m *Monitor) Version() Version { return m.version }

// Done is closed when the connection has ended, for whatever reason.
func (m *Monitor) Done() <-chan struct{} { return m.done }

// Close closes the connection and waits for the reader. QEMU keeps running.
func (m *Monitor) Close() error {
	err := m.conn.Close()
	<-m.done
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Execute runs a command with the arguments args (anything that encodes to a JSON object, or nil) and decodes
// the response into out, unless out is nil. It returns an *Error if QEMU rejected the command, ErrTimeout if
// QEMU did not respond within the monitor's timeout or before ctx ended, and ErrClosed if the connection is
// closed.
func (m *Monitor) Execute(ctx context.Context, command string, args, out any) error {
	return m.execute(ctx, command, args, out, nil)
}

// execute is like Execute, but also sends socket control messages with the command (unix(7)).
func (m *Monitor) execute(ctx context.Context, command string, args, out any, control []byte) error {
	ctx, cancel := context.WithTimeoutCause(ctx, m.timeout, ErrTimeout)
	defer cancel()
	id, reply, err := m.register(command)
	if err != nil {
		return err
	}
	defer m.forget(id)
	if err := m.send(ctx, request{Execute: command, Arguments: args, ID: id}, control); err != nil {
		return fmt.Errorf("qmp: send %s: %w", command, err)
	}
	select {
	case r := <-reply:
		return decodeReply(command, r, out)
	case <-ctx.Done():
		return fmt.Errorf("qmp: wait for the response to %s: %w", command, unanswered{context.Cause(ctx)})
	case <-m.done:
		// The response may have arrived just before the connection closed.
		select {
		case r := <-reply:
			return decodeReply(command, r, out)
		default:
			return m.closedError(command)
		}
	}
}

// unanswered is the error of a command whose context ended before the response. It has the text of the
// context's cause. It also matches ErrTimeout, whichever context ended, because QEMU may still execute the command.
type unanswered struct{ cause error }

func (e unanswered) Error() string   { return e.cause.Error() }
func (e unanswered) Unwrap() []error { return []error{e.cause, ErrTimeout} }

// decodeReply turns a reply into an error or a decoded value.
func decodeReply(command string, r message, out any) error {
	if r.Error != nil {
		r.Error.Command = command
		return r.Error
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(r.Return, out); err != nil {
		return fmt.Errorf("qmp: cannot parse the response to %s, %q: %w", command, clip(r.Return), err)
	}
	return nil
}

func (m *Monitor) register(command string) (uint64, chan message, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.err != nil {
		return 0, nil, fmt.Errorf("qmp: %s: %w: %w", command, ErrClosed, m.mu.err)
	}
	m.mu.lastID++
	reply := make(chan message, 1)
	m.mu.pending[m.mu.lastID] = reply
	return m.mu.lastID, reply, nil
}

func (m *Monitor) forget(id uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.mu.pending, id)
}

func (m *Monitor) closedError(command string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return fmt.Errorf("qmp: wait for the response to %s: %w: %w", command, ErrClosed, m.mu.err)
}

// send writes one command. A command that could only be written in part would
// garble all later ones, so a failed write ends the connection. Others share that, so a caller whose time is over before the first
// byte leaves it open.
func (m *Monitor) send(ctx context.Context, r request, control []byte) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	m.write.Lock()
	defer m.write.Unlock()
	deadline, _ := ctx.Deadline()
	if err := m.conn.SetWriteDeadline(deadline); err != nil {
		return errors.Join(ErrClosed, err)
	}
	line = append(line, '\n')
	n, _, err := m.conn.WriteMsgUnix(line, control, nil)
	if n <= 0 && errors.Is(err, os.ErrDeadlineExceeded) {
		<-ctx.Done() // it has the same deadline
		return unanswered{context.Cause(ctx)}
	}
	if err == nil && n < len(line) {
		_, err = m.conn.Write(line[n:])
	}
	if err != nil {
		return errors.Join(ErrClosed, err, m.conn.Close())
	}
	return nil
}

// read dispatches replies and events until the connection ends.
func (m *Monitor) read(dec *decoder) {
	defer close(m.done)
	for {
		msg, err := dec.next()
		if err != nil {
			m.end(err)
			return
		}
		m.deliver(msg)
	}
}

func (m *Monitor) deliver(msg message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if msg.Event != "" {
		m.noteShutdown(msg.event())
		for s := range m.mu.subs {
			s.offer(msg.event())
		}
		return
	}
	if msg.ID == nil {
		return // not a response to a command of this monitor
	}
	if reply, ok := m.mu.pending[*msg.ID]; ok {
		delete(m.mu.pending, *msg.ID)
		reply <- msg
	}
}

// end records why the connection ended and ends all subscriptions.
func (m *Monitor) end(why error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.err = why
	for s := range m.mu.subs {
		delete(m.mu.subs, s)
		close(s.c)
	}
	_ = m.conn.Close() // why is the more useful error
}
