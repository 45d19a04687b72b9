package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/migration/migrationpb"
)

// helloTimeout is how long a new connection may take to identify itself.
const helloTimeout = 5 * time.Second

// ErrServerClosed is the error of migrations that were aborted because the Server was closed.
var ErrServerClosed = errors.New("agent: the migration server was closed")

// ServerConfig holds a Server's dependencies on its node.
type ServerConfig struct {
	// Prepare starts the process that receives a VM: paused, with -incoming defer. It must refuse VMs that
	// this node may not run.
	Prepare func(ctx context.Context, o *migrationpb.Offer) (QEMU, error)
	// Owner returns the VM's owner for the migration id, according to committed data. It returns OwnerSelf
	// only if this migration's switch was committed.
	Owner func(ctx context.Context, id string, o *migrationpb.Offer) (migration.Owner, error)
	// Renounce aborts the migration id in the database. When it returns nil, the ownership switch either is
	// committed or can no longer be committed, and Owner never returns OwnerPeer again.
	Renounce func(ctx context.Context, id string, o *migrationpb.Offer) error
	// Finished is called with the result of each migration to this node; may be nil.
	Finished func(o *migrationpb.Offer, outcome migration.TargetOutcome, reason string)
	// Options are the limits of each migration.
	Options migration.TargetOptions
	// Log gets each step; nil logs nothing.
	Log *zap.Logger
}

// Server receives migrating VMs. It is safe for concurrent use.
type Server struct {
	c      ServerConfig
	ctx    context.Context
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup

	mu struct {
		sync.Mutex
		closed   bool
		sessions map[string]*session
		conns    map[net.Conn]struct{}
	}
}

// NewServer checks the configuration. The Server runs until Close.
func NewServer(c ServerConfig) (*Server, error) {
	var faults []error
	if c.Prepare == nil {
		faults = append(faults, errors.New("agent: ServerConfig.Prepare is missing"))
	}
	if c.Owner == nil {
		faults = append(faults, errors.New("agent: ServerConfig.Owner is missing"))
	}
	if c.Renounce == nil {
		faults = append(faults, errors.New("agent: ServerConfig.Renounce is missing"))
	}
	if err := errors.Join(append(faults, c.Options.Validate())...); err != nil {
		return nil, err
	}
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	s := &Server{c: c}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.mu.sessions = make(map[string]*session)
	s.mu.conns = make(map[net.Conn]struct{})
	return s, nil
}

// Accept handles one authenticated connection and returns when that is done: at the end of the
// migration for a control connection, immediately for a stream. The code that accepts connections calls
// it in a goroutine for each.
func (s *Server) Accept(conn net.Conn) {
	if !s.track(conn) {
		return
	}
	defer s.wg.Done()
	defer s.untrack(conn)
	var hello migrationpb.Hello
	switch err := readFrame(conn, helloTimeout, &hello); {
	case errors.Is(err, io.EOF):
		_ = conn.Close() // this was only a reachability probe
		return
	case err != nil:
		s.c.Log.Warn("a connection for a migration did not identify itself", zap.Error(err))
		_ = conn.Close() // the connection is unusable
		return
	}
	switch role := hello.GetRole().(type) {
	case *migrationpb.Hello_Offer:
		defer conn.Close()
		s.receive(conn, hello.GetMigration(), role.Offer)
	case *migrationpb.Hello_Stream:
		if err := s.stream(conn, hello.GetMigration()); err != nil {
			s.c.Log.Warn("a stream of a migration was refused", zap.String("migration", hello.GetMigration()), zap.Error(err))
			_ = writeFrame(conn, sayFailed(message.OfError(err))) // the connection is closed anyway
			_ = conn.Close()
		}
	case *migrationpb.Hello_Probe:
		defer conn.Close()
		if err := s.receiveProbe(conn, role.Probe.GetBytes()); err != nil {
			s.c.Log.Warn("measuring a connection failed", zap.Error(err))
			_ = writeFrame(conn, sayFailed(message.OfError(err))) // the connection is closed anyway
		}
	default:
		s.c.Log.Warn("a connection for a migration has an unknown purpose")
		_ = conn.Close() // the connection is unusable
	}
}

// receive handles a migration to this node, from the offer to the end.
func (s *Server) receive(conn net.Conn, id string, o *migrationpb.Offer) {
	t := newSession(s.c, id, o, &control{conn: conn})
	s.mu.Lock()
	_, twice := s.mu.sessions[id]
	if !twice {
		s.mu.sessions[id] = t
	}
	s.mu.Unlock()
	if twice {
		_ = t.control.send(sayFailed(catalog.MigrationIDRunning.With())) // the connection is closed anyway
		return
	}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.mu.sessions, id)
	}()
	outcome, reason := t.run(s.ctx)
	if s.c.Finished != nil && outcome != migration.TargetNone {
		s.c.Finished(o, outcome, reason)
	}
}

// stream connects a connection to the QEMU of a migration.
func (s *Server) stream(conn net.Conn, id string) error {
	s.mu.Lock()
	t := s.mu.sessions[id]
	s.mu.Unlock()
	if t == nil {
		return fmt.Errorf("no migration %q is running on this node", id)
	}
	qemu, err := t.dialQEMU()
	if err != nil {
		return err
	}
	err = writeFrame(conn, sayOpened)
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		return errors.Join(err, qemu.Close())
	}
	t.relay.join(qemu, conn)
	return nil
}

// track counts a connection; it returns false if the server is closed.
func (s *Server) track(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		_ = c.Close() // nothing was read from this connection
		return false
	}
	s.wg.Add(1)
	s.mu.conns[c] = struct{}{}
	return true
}

func (s *Server) untrack(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.conns, c)
}

// Close aborts all migrations and waits for them to return. QEMU processes are left as they are, for Recover.
func (s *Server) Close() {
	s.mu.Lock()
	s.mu.closed = true
	s.cancel(ErrServerClosed)
	for c := range s.mu.conns {
		_ = c.Close() // stops the connections' readers
	}
	s.mu.Unlock()
	s.wg.Wait()
}
