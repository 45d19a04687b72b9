package settings

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"quorate/host/system/tool"
)

const (
	// pendingDir has a file for each service that has not read its changed configuration yet.
	// It survives a restart of the daemon. It need not survive a reboot, which restarts the services.
	pendingDir = "/run/quorate-settings"
	// restartTimeout keeps a hung systemctl from blocking later calls if the caller's context has no deadline.
	restartTimeout = 2 * time.Minute
)

var applyGate = tool.NewGate()

// Server is a computer whose configuration Apply changes. The zero value is this computer.
type Server struct {
	// Root is the prefix of /etc and /run, for tests.
	Root string
	// Tools is the directory of the programs, for tests. A program is considered installed if it has a file there:
	// systemctl, chronyd, systemd-timesyncd, apt-get, dnf.
	Tools string
}

func (v Server) path(name string) string { return filepath.Join(v.Root, name) }

func (v Server) tools() tool.Finder { return tool.Finder{Root: v.Root, Dir: v.Tools} }

// Apply makes the server's configuration match s. It writes only files that differ, and restarts a service only if its file
// has changed or its last restart has failed. The failure of one subject does not delay the others. Apply returns when ctx ends.
func (v Server) Apply(ctx context.Context, s Settings) error {
	s, err := s.Canonical()
	if err != nil {
		return err
	}
	return applyGate.Do(ctx, func() error {
		var timeErr, dnsErr, proxyErr error
		var group sync.WaitGroup
		group.Go(func() { timeErr = withSubject("time servers", v.applyTime(ctx, s.TimeServers)) })
		group.Go(func() { dnsErr = withSubject("DNS", v.applyDNS(ctx, s)) })
		group.Go(func() { proxyErr = withSubject("proxy", v.applyProxy(s)) })
		group.Wait()
		return errors.Join(timeErr, dnsErr, proxyErr)
	})
}

func withSubject(subject string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", subject, err)
}

// commitAndRestart commits a change, which may be nil, and restarts the unit if it has not read the file yet.
// A stopped unit is started only if inUse is true, which means that the settings depend on the unit.
func (v Server) commitAndRestart(ctx context.Context, c *change, unit string, inUse bool) error {
	marker := filepath.Join(v.path(pendingDir), unit)
	if c != nil {
		// The marker is written first, so that a crash after the commit cannot lose the restart.
		if err := os.MkdirAll(filepath.Dir(marker), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(marker, nil, 0o644); err != nil {
			return err
		}
		if err := c.commit(); err != nil {
			return err
		}
	}
	if _, err := os.Stat(marker); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	verb := "try-restart"
	if inUse {
		verb = "restart"
	}
	_, err := v.tools().Run(ctx, "systemctl", verb, unit)
	if err != nil && (inUse || !isUnitMissing(err)) {
		return fmt.Errorf("%w; the restart will be retried, and `journalctl -u %s` shows the cause", err, unit)
	}
	return os.Remove(marker)
}

// isUnitMissing recognizes a service that has been uninstalled: status 5 in systemd.exec(5), "Process Exit Codes".
func isUnitMissing(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == 5
}
