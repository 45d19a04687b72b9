package agent

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync/atomic"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/internal/message"
	"quorate/migration"
)

// QEMU is the part of a VM's process that a migration needs. resources/vm's Machine implements it.
type QEMU interface {
	// Monitor returns the QMP connection. The caller must not close it.
	Monitor(ctx context.Context) (*qmp.Monitor, error)
	// Kill kills the process, and returns nil once it has exited.
	Kill(ctx context.Context) error
	// Wait returns nil once the process has exited, for any reason.
	Wait(ctx context.Context) error
	// RelayPath returns the path of the Unix socket between QEMU and the relay.
	RelayPath() string
	// ListenRelay creates the socket to which QEMU sends the VM, and returns the URI by which QEMU reaches it from its sandbox.
	ListenRelay() (l net.Listener, uri string, err error)
	// AwaitRelay makes QEMU listen at RelayPath for an incoming VM.
	AwaitRelay(ctx context.Context) error
	// TakeTPM makes this process's TPM state the one for the VM's next start. It precedes the first run after a migration.
	TakeTPM(ctx context.Context) error
	// BlockedNetwork describes a bridge that drops the frames of a NIC now, or returns an empty text.
	BlockedNetwork() (message.Text, error)
	// ForwardingDelay returns for how long the bridges drop the frames of a new port.
	ForwardingDelay() (time.Duration, error)
}

// Intervals for polling QEMU.
const (
	pollInterval = 100 * time.Millisecond
	// fastPollInterval is the interval of the fastPolls polls near the end of a migration, when every millisecond
	// adds to the VM's pause. It is not used earlier, because each poll interrupts QEMU.
	fastPollInterval = 2 * time.Millisecond
	fastPolls        = 50
)

// maxBandwidth replaces QEMU's own limit of 128 MiB per second, in bytes per second.
const maxBandwidth = int64(1) << 40

// throttleParameters returns the parameters with which QEMU takes this share of its CPU time from a VM that
// changes too much memory, in percent. QEMU begins with the initial value, and later adds the increment up to the
// maximum (mig_throttle_guest_down in its migration/ram.c), so either way it reaches the share in one step.
func throttleParameters(percent int) map[string]any {
	return map[string]any{"cpu-throttle-initial": percent, "cpu-throttle-increment": percent, "max-cpu-throttle": percent}
}

// bandwidth converts a limit to QEMU's value; 0 means no limit.
func bandwidth(rate int64) int64 {
	if rate <= 0 {
		return maxBandwidth
	}
	return min(rate, maxBandwidth)
}

// setUp configures both kinds of QEMU for a migration. It removes settings of an earlier migration,
// especially TLS options, which would make it fail.
func setUp(ctx context.Context, mon *qmp.Monitor, c migration.Carriage, extra map[string]bool, params map[string]any) error {
	caps := map[string]bool{"events": true, "return-path": true, "late-block-activate": true, "multifd": c.Streams > 0}
	maps.Copy(caps, extra)
	if err := mon.MigrateSetCapabilities(ctx, caps); err != nil {
		return err
	}
	all := map[string]any{"tls-creds": "", "tls-hostname": ""}
	if c.Streams > 0 {
		all["multifd-channels"], all["multifd-compression"] = c.Streams, "none"
		if c.Compress {
			all["multifd-compression"], all["multifd-zstd-level"] = "zstd", 1
		}
	}
	maps.Copy(all, params)
	return mon.MigrateSetParameters(ctx, all)
}

// report is the state of a QEMU at one time.
type report struct {
	generation int64
	run        migration.Run
	transfer   migration.Transfer
	reason     string
	sample     migration.Sample
	info       qmp.MigrationInfo
}

// watcher polls QEMU's state periodically, and immediately after an event.
type watcher struct {
	q    QEMU
	kick chan struct{} // capacity 1; requests an immediate poll
	// generation counts the commands to QEMU. A report has the number at the time of its request,
	// so that older reports can be recognised.
	generation atomic.Int64
	// stopped and resumed are when QEMU last reported these events, in nanoseconds of its host's
	// clock; 0: never.
	stopped, resumed atomic.Int64
}

func newWatcher(q QEMU) *watcher { return &watcher{q: q, kick: make(chan struct{}, 1)} }

// noteCommand records a command to QEMU, and requests its state.
func (w *watcher) noteCommand() {
	w.generation.Add(1)
	w.nudge()
}

func (w *watcher) nudge() {
	select {
	case w.kick <- struct{}{}:
	default:
	}
}

// run polls and reports QEMU's state until the context is done. It reports nothing while QEMU does not
// respond.
func (w *watcher) run(ctx context.Context, tell func(report)) {
	soon := 0
	timer := time.NewTimer(0)
	defer timer.Stop()
	var sub *qmp.Subscription
	var events <-chan qmp.Event
	var on *qmp.Monitor
	defer func() {
		if sub != nil {
			sub.Cancel()
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case e, open := <-events:
			if !open {
				events, on = nil, nil
			}
			if w.recordEvent(e) {
				soon = fastPolls
			}
		case <-w.kick:
		case <-timer.C:
		}
		mon, err := w.q.Monitor(ctx)
		if err == nil && mon != on {
			if sub != nil {
				sub.Cancel()
			}
			sub, on = mon.Subscribe("MIGRATION", "STOP", "RESUME"), mon
			events = sub.C()
		}
		if err == nil {
			if r, err := w.poll(ctx, mon); err == nil {
				tell(r)
			}
		}
		next := pollInterval
		if soon > 0 {
			soon--
			next = fastPollInterval
		}
		timer.Reset(next)
	}
}

// recordEvent records when the VM paused or resumed. It returns true if QEMU's migration is complete or almost
// complete.
func (w *watcher) recordEvent(e qmp.Event) bool {
	switch e.Name {
	case "STOP":
		w.stopped.Store(e.At.UnixNano())
	case "RESUME":
		w.resumed.Store(e.At.UnixNano())
	case "MIGRATION":
		status, err := qmp.MigrationChange(e)
		return err == nil && status != qmp.MigrationSetup && status != qmp.MigrationActive
	}
	return false
}

// poll queries the migration status and then the run state. Because of this order, a VM that is running after
// a failed transfer has resumed because of that failure.
func (w *watcher) poll(ctx context.Context, mon *qmp.Monitor) (report, error) {
	r := report{generation: w.generation.Load()}
	info, err := mon.QueryMigrate(ctx)
	if err != nil {
		return r, err
	}
	status, err := mon.QueryStatus(ctx)
	if err != nil {
		return r, err
	}
	r.info, r.reason = info, info.ErrorDesc
	r.run, r.transfer = runOf(status.Status), transferOf(info.Status)
	ram := info.RAM
	r.sample = migration.Sample{
		Transferred: ram.Transferred, Remaining: ram.Remaining, Total: ram.Total,
		Dirty: ram.DirtyPagesRate * ram.PageSize, Rounds: ram.DirtySyncCount, Throttle: info.Throttle,
	}
	return r, nil
}

// runOf converts QEMU's run state to that of package migration.
func runOf(s qmp.RunState) migration.Run {
	switch s {
	case qmp.RunStateRunning:
		return migration.Running
	case qmp.RunStatePaused, qmp.RunStatePrelaunch:
		return migration.Paused
	case qmp.RunStateInMigrate:
		return migration.Awaiting
	case qmp.RunStateFinishMigrate:
		return migration.Finishing
	case qmp.RunStatePostMigrate:
		return migration.Sent
	}
	return migration.RunOther
}

// transferOf converts QEMU's migration status to that of package migration.
func transferOf(s qmp.MigrationStatus) migration.Transfer {
	switch s {
	case "", qmp.MigrationNone:
		return migration.TransferNone
	case qmp.MigrationPreSwitchover:
		return migration.TransferWaiting
	case qmp.MigrationDevice:
		return migration.TransferDevice
	case qmp.MigrationCompleted:
		return migration.TransferCompleted
	case qmp.MigrationFailed, qmp.MigrationCancelled:
		return migration.TransferFailed
	}
	return migration.TransferActive
}

// cont resumes a VM, and returns an error unless it is then running.
func cont(ctx context.Context, q QEMU) error {
	if err := q.TakeTPM(ctx); err != nil {
		return err
	}
	mon, err := q.Monitor(ctx)
	if err != nil {
		return err
	}
	if err := mon.Cont(ctx); err != nil {
		return err
	}
	s, err := mon.QueryStatus(ctx)
	if err != nil {
		return err
	}
	if !s.Running {
		return errors.New("agent: QEMU accepted cont, but the VM is " + string(s.Status))
	}
	return nil
}
