package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/host/files/socket"
	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/migration/migrationpb"
)

// lingerTime is how long a target waits until its source closes the connection.
const lingerTime = 2 * time.Second

// session is one migration on its target.
type session struct {
	c       ServerConfig
	id      string
	offer   *migrationpb.Offer
	log     *zap.Logger
	control *control
	step    *migration.Target
	inputs  chan migration.TargetInput
	later   []migration.TargetInput // run's own inputs, which are handled first
	looks   chan report
	over    chan struct{} // closed when run accepts no more inputs
	silent  chan struct{} // closed when the source sends nothing more
	relay   *relay
	wg      sync.WaitGroup
	watch   *watcher // set with qemu
	// carriage holds the negotiated transfer options, set before Prepared is reported.
	carriage migration.Carriage

	mu struct {
		sync.Mutex
		qemu QEMU // nil until the process is created
	}
	outcome migration.TargetOutcome
	reason  string
}

func newSession(c ServerConfig, id string, o *migrationpb.Offer, ctl *control) *session {
	return &session{
		c: c, id: id, offer: o, control: ctl, log: c.Log.With(zap.String("migration", id), zap.String("vm", o.GetVm())),
		step: migration.NewTarget(c.Options), inputs: make(chan migration.TargetInput, 64),
		looks: make(chan report), over: make(chan struct{}), silent: make(chan struct{}), relay: &relay{},
	}
}

// tell sends an input to run from another goroutine.
func (t *session) tell(in migration.TargetInput) {
	select {
	case t.inputs <- in:
	case <-t.over:
	}
}

// run receives the VM. TargetNone means that the context was cancelled first.
func (t *session) run(ctx context.Context) (migration.TargetOutcome, string) {
	ctx, cancel := context.WithCancel(ctx)
	stop := make(chan struct{})
	t.wg.Go(func() { t.control.ping(stop, pingSource) })
	t.wg.Go(t.listen)
	t.later = append(t.later, migration.Offered{})
	t.loop(ctx)
	close(t.over)
	close(stop)
	t.linger(ctx)
	cancel()
	t.relay.close()
	_ = t.control.conn.Close() // stops listen
	t.relay.wg.Wait()
	t.wg.Wait()
	t.log.Info("the migration to this node has ended", zap.Stringer("outcome", t.outcome), zap.String("reason", t.reason))
	return t.outcome, t.reason
}

// linger lets the source close the connection first: closing a connection with unread data could
// discard the last message.
func (t *session) linger(ctx context.Context) {
	select {
	case <-t.silent:
	case <-ctx.Done():
	case <-time.After(lingerTime):
	}
}

// listen reads the messages of the source.
func (t *session) listen() {
	defer close(t.silent)
	for {
		var m migrationpb.ToTarget
		if err := readFrame(t.control.conn, silence, &m); err != nil {
			t.tell(migration.SourceSilent{Reason: err.Error()})
			return
		}
		switch m.GetBody().(type) {
		case *migrationpb.ToTarget_Run:
			t.tell(migration.ToldRun{})
		case *migrationpb.ToTarget_Kill:
			t.tell(migration.ToldKill{})
		}
	}
}

func (t *session) loop(ctx context.Context) {
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	for t.outcome == migration.TargetNone {
		var in migration.TargetInput
		if len(t.later) > 0 {
			in, t.later = t.later[0], t.later[1:]
		} else {
			select {
			case <-ctx.Done():
				t.reason = context.Cause(ctx).Error()
				return
			case in = <-t.inputs:
			case r := <-t.looks:
				if r.generation != t.watch.generation.Load() {
					continue
				}
				in = migration.TargetStatus{Run: r.run, Transfer: r.transfer, Reason: r.reason}
			case <-ticker.C:
				in = migration.TargetTick{}
			}
		}
		for _, e := range t.step.Step(time.Now(), in) {
			t.log.Debug("step", zap.String("effect", fmt.Sprintf("%T", e)))
			if err := t.carryOut(ctx, e); err != nil {
				t.log.Warn("a migration step failed", zap.String("effect", fmt.Sprintf("%T", e)), zap.Error(err))
			}
		}
	}
}

// carryOut executes an effect of the state machine.
func (t *session) carryOut(ctx context.Context, e migration.TargetEffect) error {
	switch e := e.(type) {
	case migration.Prepare:
		t.wg.Go(func() { t.prepare(ctx) })
	case migration.SendReady:
		t.observe(ctx)
		return t.control.send(sayReady(t.carriage))
	case migration.SendWaiting:
		return t.control.send(sayWaiting(e.Reason))
	case migration.SendLoaded:
		return t.control.send(sayLoaded)
	case migration.SendRunning:
		return t.control.send(sayRunning)
	case migration.SendGone:
		return t.control.send(sayGone)
	case migration.SendFailed:
		return t.control.send(sayFailed(e.CodedReason.Or(e.Reason)))
	case migration.KillTargetQEMU:
		if q := t.qemu(); q != nil {
			return q.Kill(ctx)
		}
	case migration.Continue:
		return t.resumeVM(ctx)
	case migration.Announce:
		return announce(ctx, t.qemu())
	case migration.AskOwner:
		t.wg.Go(func() { t.queryOwner(ctx) })
	case migration.Renounce:
		t.wg.Go(func() {
			if err := t.c.Renounce(ctx, t.id, t.offer); err != nil {
				t.log.Warn("cannot end the migration in the database", zap.Error(err))
			}
			t.queryOwner(ctx)
		})
	case migration.TargetFinished:
		t.outcome, t.reason = e.Outcome, e.Reason
	}
	return nil
}

func (t *session) qemu() QEMU {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.qemu
}

// prepare creates the process and makes it listen.
func (t *session) prepare(ctx context.Context) {
	q, err := t.c.Prepare(ctx, t.offer)
	if err != nil {
		reasonText := message.OfError(err)
		t.tell(migration.PrepareFailed{Reason: reasonText.String(), CodedReason: reasonText})
		return
	}
	t.mu.Lock()
	t.mu.qemu = q
	t.mu.Unlock()
	mon, err := q.Monitor(ctx)
	if err == nil {
		err = t.setUp(ctx, mon)
	}
	if err == nil {
		err = q.AwaitRelay(ctx)
	}
	if err == nil {
		err = awaitForwarding(ctx, q, func(reason message.Text) { t.tell(migration.NetworkBlocked{Reason: reason}) })
	}
	if err != nil {
		reasonText := message.OfError(err)
		t.tell(migration.PrepareFailed{Reason: reasonText.String(), CodedReason: reasonText})
		return
	}
	t.tell(migration.Prepared{})
}

// setUp configures QEMU for the offered transfer options, or for simpler ones.
func (t *session) setUp(ctx context.Context, mon *qmp.Monitor) error {
	want, err := carriageIn(t.offer.GetCarriage())
	if err != nil {
		return err
	}
	for _, c := range []migration.Carriage{want, {Streams: want.Streams}, {}} {
		if err = setUp(ctx, mon, c, nil, nil); err == nil {
			t.carriage = c
			return nil
		}
		t.log.Warn("QEMU does not support these transfer options", zap.Stringer("carriage", c), zap.Error(err))
	}
	return err
}

// observe starts to monitor the process, once it exists.
func (t *session) observe(ctx context.Context) {
	q := t.qemu()
	t.watch = newWatcher(q)
	t.wg.Go(func() {
		t.watch.run(ctx, func(r report) {
			select {
			case t.looks <- r:
			case <-ctx.Done():
			}
		})
	})
	t.wg.Go(func() {
		if q.Wait(ctx) == nil {
			reason := catalog.TargetProcessLost.With()
			t.tell(migration.TargetLost{Reason: reason.String(), CodedReason: reason})
		}
	})
}

// resumeVM resumes the VM, and queues the result as the next input.
func (t *session) resumeVM(ctx context.Context) error {
	err := cont(ctx, t.qemu())
	t.watch.noteCommand()
	if err != nil {
		reason := message.OfError(err)
		t.later = append(t.later, migration.ContinueFailed{Reason: reason.String(), CodedReason: reason})
		return err
	}
	t.later = append(t.later, migration.TargetStatus{Run: migration.Running, Transfer: migration.TransferCompleted})
	return nil
}

// queryOwner queries the database for the VM's owner.
func (t *session) queryOwner(ctx context.Context) {
	owner, err := t.c.Owner(ctx, t.id, t.offer)
	if err != nil {
		t.log.Warn("the owner of the VM is unknown", zap.Error(err))
		owner = migration.OwnerUnknown
	}
	t.tell(migration.OwnerIs{Owner: owner})
}

// dialQEMU connects a stream to the waiting process.
func (t *session) dialQEMU() (net.Conn, error) {
	q := t.qemu()
	if q == nil {
		return nil, errors.New("the VM's process is not ready yet")
	}
	ctx, cancel := context.WithTimeout(context.Background(), stalled)
	defer cancel()
	conn, err := socket.Dial(ctx, q.RelayPath())
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the VM's process: %w", err)
	}
	return conn, nil
}
