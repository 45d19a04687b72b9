package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/migration/migrationpb"
)

// carryOut executes an effect of the state machine. Effects that may take long run in other
// goroutines, and their results come back as inputs.
func (s *Source) carryOut(ctx context.Context, e migration.SourceEffect) {
	var err error
	switch e := e.(type) {
	case migration.PrepareTarget:
		s.wg.Go(func() { s.connect(ctx) })
	case migration.AwaitTurn:
		s.ready = time.Now()
		s.wg.Go(func() { s.await(ctx) })
	case migration.PauseSource:
		err = s.qmp(ctx, func(m *qmp.Monitor) error { return m.Stop(ctx) })
		s.unpaused = err
		s.watch.noteCommand()
	case migration.StartTransfer:
		if s.unpaused != nil {
			// If the VM ran during the copy, its memory would arrive corrupted.
			reason := catalog.PauseFailed.With(message.OfError(s.unpaused))
			s.later = append(s.later, migration.TransferRefused{Reason: reason.String(), CodedReason: reason})
			return
		}
		err = s.start(ctx, e)
		s.begun.Store(!definitelyNotExecuted(err))
		s.watch.noteCommand()
		if definitelyNotExecuted(err) {
			reason := message.OfError(err)
			s.later = append(s.later, migration.TransferRefused{Reason: reason.String(), CodedReason: reason})
		}
	case migration.SetPauseLimit:
		err = s.qmp(ctx, func(m *qmp.Monitor) error {
			return m.MigrateSetParameters(ctx, map[string]any{"downtime-limit": e.PauseLimit.Milliseconds()})
		})
	case migration.SetBandwidth:
		err = s.qmp(ctx, func(m *qmp.Monitor) error {
			return m.MigrateSetParameters(ctx, map[string]any{"max-bandwidth": bandwidth(e.Rate)})
		})
	case migration.SetThrottle:
		err = s.qmp(ctx, func(m *qmp.Monitor) error { return m.MigrateSetParameters(ctx, throttleParameters(e.Percent)) })
	case migration.Note:
		s.note(e.CodedText.Or(e.Text))
	case migration.ContinueTransfer:
		err = s.qmp(ctx, func(m *qmp.Monitor) error { return m.MigrateContinue(ctx, qmp.MigrationPreSwitchover) })
		s.watch.noteCommand()
	case migration.CloseRelay:
		s.relay.close()
		s.watch.noteCommand()
	case migration.KillTarget:
		err = s.send(tellKill)
	case migration.TellRun:
		err = s.send(tellRun)
	case migration.ProposeSwitch:
		s.wg.Go(func() { s.propose(ctx) })
	case migration.ResumeSource:
		err = cont(ctx, s.c.Machine)
		s.watch.noteCommand()
	case migration.KillSource:
		err = s.c.Machine.Kill(ctx)
	}
	if err != nil {
		s.log.Warn("a migration step failed", zap.String("effect", fmt.Sprintf("%T", e)), zap.Error(err))
	}
}

// definitelyNotExecuted reports whether QEMU will certainly not execute a command: it refused, or never got it.
func definitelyNotExecuted(err error) bool {
	return err != nil && !errors.Is(err, qmp.ErrTimeout) && !errors.Is(err, qmp.ErrClosed)
}

// qmp executes one command.
func (s *Source) qmp(ctx context.Context, do func(*qmp.Monitor) error) error {
	mon, err := s.c.Machine.Monitor(ctx)
	if err != nil {
		return err
	}
	return do(mon)
}

// connect opens the control connection, offers the VM, and reads the target's messages.
func (s *Source) connect(ctx context.Context) {
	conn, err := s.c.Dial(ctx)
	if err != nil {
		reason := message.OfError(err)
		s.tell(migration.ControlLost{Reason: reason.String(), CodedReason: reason})
		return
	}
	c := &control{conn: conn}
	offer := proto.Clone(s.c.Offer).(*migrationpb.Offer)
	offer.Carriage = carriageOut(s.c.Carriage)
	hello := &migrationpb.Hello{Migration: s.c.ID, Role: &migrationpb.Hello_Offer{Offer: offer}}
	if err := c.send(hello); err != nil {
		_ = conn.Close() // err has the reason
		reason := message.OfError(err)
		s.tell(migration.ControlLost{Reason: reason.String(), CodedReason: reason})
		return
	}
	s.mu.Lock()
	s.mu.control = c
	s.mu.Unlock()
	if ctx.Err() != nil {
		s.hangUp() // Run has returned meanwhile
	}
	stop := make(chan struct{})
	defer close(stop)
	s.wg.Go(func() { c.ping(stop, pingTarget) })
	for {
		var m migrationpb.ToSource
		if err := readFrame(conn, silence, &m); err != nil {
			reason := message.OfError(err)
			s.tell(migration.ControlLost{Reason: reason.String(), CodedReason: reason})
			s.hangUp()
			return
		}
		if m.GetReady().GetForwarding() {
			s.forwarding.Store(true)
		}
		if in := inputFromTarget(&m); in != nil {
			s.tell(in)
		}
	}
}

// await waits for the migration's turn.
func (s *Source) await(ctx context.Context) {
	ready := time.Now()
	if s.c.Turn != nil {
		if err := s.c.Turn(ctx); err != nil {
			s.Cancel(err.Error())
			return
		}
	}
	if !s.forwarding.Load() {
		s.awaitOlderTarget(ctx, ready)
	}
	s.tell(migration.ItsTurn{})
}

// inputFromTarget converts a message of the target to an input.
func inputFromTarget(m *migrationpb.ToSource) migration.SourceInput {
	switch b := m.GetBody().(type) {
	case *migrationpb.ToSource_Ready:
		c, err := carriageIn(b.Ready.GetCarriage())
		if err != nil {
			reason := message.OfError(err)
			return migration.TargetFailed{Reason: reason.String(), CodedReason: reason}
		}
		return migration.TargetReady{Carriage: c}
	case *migrationpb.ToSource_Waiting:
		return migration.TargetWaiting{Reason: b.Waiting.GetCodedReason().Text(b.Waiting.GetReason())}
	case *migrationpb.ToSource_Loaded:
		return migration.TargetLoaded{}
	case *migrationpb.ToSource_Running:
		return migration.TargetRunning{}
	case *migrationpb.ToSource_Gone:
		return migration.TargetGone{}
	case *migrationpb.ToSource_Failed:
		reason := b.Failed.GetCodedReason().Text(b.Failed.GetReason())
		return migration.TargetFailed{Reason: reason.String(), CodedReason: reason}
	}
	return nil // a ping, or a message of a newer version
}

// send sends a message to the target, if there is a connection.
func (s *Source) send(m *migrationpb.ToTarget) error {
	s.mu.Lock()
	c := s.mu.control
	s.mu.Unlock()
	if c == nil {
		return errors.New("agent: no connection to the target")
	}
	return c.send(m)
}

// hangUp closes the control connection.
func (s *Source) hangUp() {
	s.mu.Lock()
	c := s.mu.control
	s.mu.control = nil
	s.mu.Unlock()
	if c != nil {
		_ = c.conn.Close() // the target notices the close, or has already closed the connection
	}
}

// propose requests the switch.
func (s *Source) propose(ctx context.Context) {
	a, err := s.c.Switch(ctx)
	in := migration.Answered{Answer: a}
	if err != nil {
		reason := message.OfError(err)
		in.Reason, in.CodedReason = reason.String(), reason
	}
	s.tell(in)
}

// start opens the relay and makes QEMU send to it.
func (s *Source) start(ctx context.Context, e migration.StartTransfer) error {
	l, uri, err := s.c.Machine.ListenRelay()
	if err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	if !s.relay.own(l) {
		return errors.New("agent: the relay was closed before QEMU began")
	}
	s.relay.wg.Go(func() { s.accept(ctx, l) })
	if e.Carriage != s.c.Carriage {
		s.note(catalog.CarriageUnsupported.With(e.Carriage, s.c.Carriage))
	}
	s.result.Carriage = e.Carriage
	return s.qmp(ctx, func(m *qmp.Monitor) error {
		caps := map[string]bool{"pause-before-switchover": s.c.PauseBeforeSwitchover, "auto-converge": e.Throttle}
		params := map[string]any{"max-bandwidth": bandwidth(e.Bandwidth), "downtime-limit": e.PauseLimit.Milliseconds()}
		if e.Throttle {
			// Throttle minimally until SetThrottle raises the level.
			maps.Copy(params, throttleParameters(1))
		}
		bitmaps, err := bitmapsToCarry(ctx, m)
		if caps["dirty-bitmaps"] = err == nil && len(bitmaps) > 0; caps["dirty-bitmaps"] {
			params["block-bitmap-mapping"] = bitmaps
			s.bitmaps.carried.Store(true)
		}
		if err := setUp(ctx, m, e.Carriage, caps, params); err != nil {
			return err
		}
		return m.Migrate(ctx, uri)
	})
}

// note reports a message to Note.
func (s *Source) note(text message.Text) {
	s.log.Info("migration", zap.String("note", text.String()))
	if s.c.Note != nil {
		s.c.Note(text.String())
	}
	if s.c.CodedNote != nil {
		s.c.CodedNote(text)
	}
}

// accept forwards QEMU's connections, each only after the previous one has reached the other QEMU.
func (s *Source) accept(ctx context.Context, l net.Listener) {
	for index := uint32(0); ; index++ {
		qemu, err := l.Accept()
		if err != nil {
			return // closed with the relay
		}
		peer, err := s.open(ctx, index)
		if err != nil {
			_ = qemu.Close() // QEMU aborts the migration
			s.relay.fail(fmt.Errorf("connection %d of the relay to the target: %w", index, err))
			return
		}
		s.relay.join(qemu, peer)
	}
}

// open creates a stream to the target's QEMU.
func (s *Source) open(ctx context.Context, index uint32) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, stalled)
	defer cancel()
	conn, err := s.c.Dial(ctx)
	if err != nil {
		return nil, err
	}
	hello := &migrationpb.Hello{Migration: s.c.ID, Role: &migrationpb.Hello_Stream{Stream: &migrationpb.Stream{Index: index}}}
	var answer migrationpb.ToSource
	err = writeFrame(conn, hello)
	if err == nil {
		err = readFrame(conn, stalled, &answer)
	}
	if f := answer.GetFailed(); err == nil && f != nil {
		err = errors.New(f.GetReason())
	}
	if err == nil {
		err = errors.Join(conn.SetDeadline(time.Time{}), allowStalls(conn))
	}
	if err != nil {
		_ = conn.Close() // err has the reason
		return nil, err
	}
	return conn, nil
}
