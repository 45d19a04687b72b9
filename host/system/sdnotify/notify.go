// Package sdnotify reports to systemd that a daemon has started and is still healthy (sd_notify(3)).
//
// A unit enables this with Type=notify and WatchdogSec=. Without them the package does nothing.
//
// Caveat: a daemon that replaces itself by exec(2) keeps its process ID and has to report again. It needs
// NOTIFY_SOCKET and WATCHDOG_PID in its environment, so it must not call Take.
package sdnotify

import (
	"context"
	"net"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"go.uber.org/zap"
)

// reportsPerTimeout is the number of keep-alives per watchdog timeout. sd_watchdog_enabled(3) recommends 2;
// with 4, one late keep-alive does no harm.
const reportsPerTimeout = 4

// Manager holds the systemd notification settings from this process's environment.
type Manager struct {
	socket   string        // empty: systemd expects no reports
	watchdog time.Duration // 0 if the watchdog is disabled
	err      error         // why the watchdog timeout could not be read
}

func fromEnvironment() Manager {
	m := Manager{socket: os.Getenv("NOTIFY_SOCKET")}
	m.watchdog, m.err = daemon.SdWatchdogEnabled(false)
	return m
}

// Take removes from the environment the variables that systemd sets for the main process of a service, so that no child
// inherits them (systemd.exec(5), "Environment Variables Set or Propagated by the Service Manager").
func Take() Manager {
	m := fromEnvironment()
	for _, name := range []string{
		"NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID",
		"MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE",
	} {
		_ = os.Unsetenv(name) // never fails on Linux
	}
	return m
}

// send reports a state in one datagram (sd_notify(3), "Notes").
func (m Manager) send(state string) error {
	conn, err := net.Dial("unixgram", m.socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Write([]byte(state))
	return err
}

// Running is Manager.Running for a daemon that leaves its environment as it is.
func Running(ctx context.Context, log *zap.Logger, works func(context.Context) error) {
	fromEnvironment().Running(ctx, log, works)
}

// Running notifies systemd that the daemon has started. It then sends keep-alives as often as the unit's
// WatchdogSec= requires, until ctx ends. works is the health check: it returns nil if the daemon is healthy,
// and may block if the daemon hangs. After WatchdogSec= without a keep-alive, systemd kills and restarts the
// daemon.
func (m Manager) Running(ctx context.Context, log *zap.Logger, works func(context.Context) error) {
	if m.socket == "" {
		return
	}
	if err := m.send(daemon.SdNotifyReady); err != nil {
		log.Error("cannot notify systemd that startup is complete", zap.Error(err))
	}
	if m.err != nil {
		log.Error("cannot read the systemd watchdog timeout", zap.Error(m.err))
	}
	if m.watchdog > 0 {
		go m.report(ctx, log, works)
	}
}

func (m Manager) report(ctx context.Context, log *zap.Logger, works func(context.Context) error) {
	limit := m.watchdog
	tick := time.NewTicker(limit / reportsPerTimeout)
	defer tick.Stop()
	for {
		err := checkWithTimeout(ctx, limit, works)
		if err == nil {
			err = m.send(daemon.SdNotifyWatchdog)
		}
		if err != nil && ctx.Err() == nil {
			log.Error("health check failed; systemd will restart this daemon unless it recovers in time", zap.Duration("limit", limit),
				zap.Error(err))
		}
		select {
		case <-ctx.Done():
			// Stopping may take longer than the watchdog timeout, and TimeoutStopSec= limits it anyway.
			_ = m.send(daemon.SdNotifyStopping)
			return
		case <-tick.C:
		}
	}
}

// checkWithTimeout runs one health check with a timeout, so that a stuck check is retried in time.
func checkWithTimeout(ctx context.Context, limit time.Duration, works func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit/reportsPerTimeout)
	defer cancel()
	return works(ctx)
}
