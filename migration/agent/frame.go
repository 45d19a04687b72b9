package agent

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/migration"
	"quorate/migration/migrationpb"
)

// Limits of the control connection.
const (
	maxFrame = 256 << 10 // bytes
	// pingEvery is the heartbeat interval of each side, and silence the heartbeat timeout. The target works
	// in other goroutines, so silence means that its node hangs or the network is down.
	pingEvery = time.Second
	silence   = 5 * time.Second
	// writeTimeout is the timeout for writing a frame.
	writeTimeout = 3 * time.Second
)

// writeFrame writes one message to a connection.
func writeFrame(c net.Conn, m proto.Message) error {
	body, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	if len(body) > maxFrame {
		return fmt.Errorf("agent: a message of %d bytes exceeds the limit of %d", len(body), maxFrame)
	}
	if err := c.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body)))
	if _, err := c.Write(append(frame, body...)); err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	return nil
}

// readFrame reads one message from a connection, with a time limit, and not one byte more than the message.
func readFrame(c net.Conn, within time.Duration, m proto.Message) error {
	if err := c.SetReadDeadline(time.Now().Add(within)); err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxFrame {
		return fmt.Errorf("agent: the other end announces a message of %d bytes; at most %d are allowed", n, maxFrame)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(c, body); err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	if err := proto.Unmarshal(body, m); err != nil {
		return fmt.Errorf("agent: the other end sent an invalid message: %w", err)
	}
	return nil
}

// control is one end of a control connection. Several goroutines may write to it.
type control struct {
	conn net.Conn
	mu   sync.Mutex // held while a frame is written
}

func (c *control) send(m proto.Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return writeFrame(c.conn, m)
}

// ping sends signs of life until stop is closed or writing fails.
func (c *control) ping(stop <-chan struct{}, m proto.Message) {
	t := time.NewTicker(pingEvery)
	defer t.Stop()
	for {
		select {
		case <-stop:
			return
		case <-t.C:
			if c.send(m) != nil {
				return // the reader finds the reason
			}
		}
	}
}

// Messages without content.
var (
	pingTarget = &migrationpb.ToTarget{Body: &migrationpb.ToTarget_Ping{Ping: &migrationpb.Ping{}}}
	tellRun    = &migrationpb.ToTarget{Body: &migrationpb.ToTarget_Run{Run: &migrationpb.Run{}}}
	tellKill   = &migrationpb.ToTarget{Body: &migrationpb.ToTarget_Kill{Kill: &migrationpb.Kill{}}}

	pingSource = &migrationpb.ToSource{Body: &migrationpb.ToSource_Ping{Ping: &migrationpb.Ping{}}}
	sayLoaded  = &migrationpb.ToSource{Body: &migrationpb.ToSource_Loaded{Loaded: &migrationpb.Loaded{}}}
	sayRunning = &migrationpb.ToSource{Body: &migrationpb.ToSource_Running{Running: &migrationpb.Running{}}}
	sayGone    = &migrationpb.ToSource{Body: &migrationpb.ToSource_Gone{Gone: &migrationpb.Gone{}}}
	sayOpened  = &migrationpb.ToSource{Body: &migrationpb.ToSource_Opened{Opened: &migrationpb.Opened{}}}
)

// sayReady returns the message that reports to the source that the target is ready, and with which options.
func sayReady(c migration.Carriage) *migrationpb.ToSource {
	return &migrationpb.ToSource{Body: &migrationpb.ToSource_Ready{Ready: &migrationpb.Ready{Carriage: carriageOut(c), Forwarding: true}}}
}

// sayWaiting returns the message that reports to the source why the target is not ready yet.
func sayWaiting(reason message.Text) *migrationpb.ToSource {
	waiting := &migrationpb.Waiting{Reason: reason.String(), CodedReason: messagepb.Of(reason)}
	return &migrationpb.ToSource{Body: &migrationpb.ToSource_Waiting{Waiting: waiting}}
}

func carriageOut(c migration.Carriage) *migrationpb.Carriage {
	return &migrationpb.Carriage{Streams: uint32(c.Streams), Compress: c.Compress}
}

// carriageIn reads the transfer options from a message of the other end.
func carriageIn(c *migrationpb.Carriage) (migration.Carriage, error) {
	out := migration.Carriage{Streams: int(c.GetStreams()), Compress: c.GetCompress()}
	return out, out.Validate()
}

// sayFailed returns the message that reports to the source that the target has failed.
func sayFailed(reason message.Text) *migrationpb.ToSource {
	return &migrationpb.ToSource{Body: &migrationpb.ToSource_Failed{Failed: &migrationpb.Failed{
		Reason:      reason.String(),
		CodedReason: messagepb.Of(reason),
	}}}
}
