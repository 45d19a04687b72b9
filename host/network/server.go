// Package network gives a server the networks of a plan, through systemd-networkd, and reports what it has.
//
// The plan that was kept is one file in /etc/quorate. quorate-network.service derives systemd-networkd's files from it at each boot, in
// /run. A trial changes only /run, so a power cut undoes it, and so does a timer of systemd that needs no running clusterd.
package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/files/durable"
	"quorate/host/network/lldp"
	"quorate/host/network/netplan"
	"quorate/host/system/tool"
)

const (
	keptFile  = "/etc/quorate/network.json"
	trialFile = "/run/quorate-network.json"
	lockFile  = "/run/quorate-network.lock"
	// Of all files that match a device, systemd-networkd uses the first by name, in whichever directory (systemd.network(5), Description).
	activeFiles   = "/run/systemd/network/00-quorate-"
	releasedFiles = "/etc/systemd/network/01-quorate-"
	bootUnit      = "quorate-network.service"
	// changeTimeout limits the programs of one change.
	changeTimeout = 45 * time.Second
)

// Server is the computer on which this process runs.
type Server struct {
	// Name is its name in a plan.
	Name string
	// Root precedes all paths, in tests.
	Root string

	neighbours *lldp.Listener
}

// configuration is a plan on this server.
type configuration struct {
	Trial  string
	Server string
	Plan   *netplan.Plan
	// OwnMTUs has the MTU that each NIC had before any plan, by MAC address.
	OwnMTUs map[string]int
	// Undoing means that the trial can no longer be kept, and that Restore must not bring its files back.
	Undoing bool
}

func (c configuration) layout() []netplan.Stack { return netplan.Layout(c.Plan, c.Server) }

// read returns an empty configuration if there is no file.
func (s *Server) read(file string) (c configuration, err error) {
	data, err := os.ReadFile(s.Root + file)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	} else if err != nil {
		return c, err
	}
	if err = json.Unmarshal(data, &c); err == nil {
		err = netplan.Verify(c.Plan)
	}
	if err != nil {
		return configuration{}, fmt.Errorf("%s is damaged: delete it, restart the server, and apply the plan again: %w", file, err)
	}
	return c, nil
}

func (s *Server) write(file string, c configuration) error {
	data, err := json.MarshalIndent(c, "", "\t")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.Root+file), 0o755); err != nil {
		return err
	}
	return durable.Write(s.Root+file, data, 0o644)
}

// configurations returns the one with which the server boots, and the one that it has now. They differ only during a trial.
func (s *Server) configurations() (kept, active configuration, err error) {
	if active, err = s.read(trialFile); err != nil {
		return kept, active, err
	}
	kept, err = s.read(keptFile)
	if active.Trial == "" {
		active = kept
	}
	return kept, active, err
}

// change runs a step that excludes all others, also those of other processes. A caller that goes away does not interrupt it: the step
// may itself have cut the caller's connection.
func (s *Server) change(ctx context.Context, step func(ctx context.Context, kept, active configuration) error) error {
	lock, err := os.OpenFile(s.Root+lockFile, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	kept, active, err := s.configurations()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	return step(ctx, kept, active)
}

func (s *Server) run(ctx context.Context, program string, args ...string) error {
	_, err := tool.Finder{Root: s.Root}.Run(ctx, program, args...)
	return err
}

// Kept returns the plan with which the server boots, and the trial that has brought it.
func (s *Server) Kept() (plan *netplan.Plan, trial string, err error) {
	kept, err := s.read(keptFile)
	return kept.Plan, kept.Trial, err
}

var (
	trialName  = regexp.MustCompile(`^[0-9A-Za-z][0-9A-Za-z-]*$`)
	errInTrial = errors.New("an earlier change of the networks is still being tested or undone: try again in some minutes")
)

// Try implements netplan.Host.
func (s *Server) Try(ctx context.Context, trial string, plan *netplan.Plan, limit time.Duration) error {
	if manager := s.otherManager(); manager != "" {
		return fmt.Errorf("the networks of this server are left alone, because their manager is not systemd-networkd but: %s", manager)
	}
	if !trialName.MatchString(trial) {
		return fmt.Errorf("%q is not the name of a trial: use letters, digits and hyphens", trial)
	}
	if err := errors.Join(netplan.Verify(plan), netplan.CheckLimit(limit)); err != nil {
		return err
	}
	return s.change(ctx, func(ctx context.Context, kept, active configuration) error {
		if active.Trial != kept.Trial || trial == kept.Trial {
			return errInTrial
		}
		k, err := s.readKernel()
		if err != nil {
			return err
		}
		next := configuration{Trial: trial, Server: s.Name, Plan: plan, OwnMTUs: map[string]int{}}
		for mac, nic := range k.nics {
			next.OwnMTUs[mac] = nic.Attrs().MTU
		}
		maps.Copy(next.OwnMTUs, kept.OwnMTUs)
		if err := s.enableAtBoot(ctx); err != nil {
			return err
		}
		if err := s.scheduleUndo(ctx, trial, netplan.UndoAfter(limit)); err != nil {
			return err
		}
		if err := s.write(trialFile, next); err != nil {
			return err
		}
		return s.replace(ctx, kept.layout(), next.layout(), next.OwnMTUs)
	})
}

func (s *Server) enableAtBoot(ctx context.Context) error {
	if err := s.run(ctx, "systemctl", "enable", "--no-reload", bootUnit); err != nil {
		return err
	}
	return s.run(ctx, "sync", "--file-system", "/etc/systemd/system")
}

// scheduleUndo starts a transient timer (systemd-run(1), --on-active), which runs by the monotonic clock. It is never cancelled: it does
// nothing once its trial has ended.
func (s *Server) scheduleUndo(ctx context.Context, trial string, after time.Duration) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return s.run(ctx, "systemd-run", "--quiet", "--collect", "--unit=quorate-network-undo-"+trial,
		fmt.Sprintf("--on-active=%.0f", after.Seconds()), "--timer-property=AccuracySec=1s", "--property=Restart=on-failure",
		"--property=RestartSec=10s", program, "network", "undo", trial)
}

// Keep implements netplan.Host.
func (s *Server) Keep(ctx context.Context, trial string) error {
	return s.change(ctx, func(_ context.Context, _, active configuration) error {
		if active.Trial != trial || active.Undoing {
			return errors.New("the time for the change of the networks had run out")
		}
		return s.write(keptFile, active)
	})
}

// Undo implements netplan.Host.
func (s *Server) Undo(ctx context.Context, trial string) error {
	return s.change(ctx, func(ctx context.Context, kept, active configuration) error {
		if active.Trial == kept.Trial || trial != "" && trial != active.Trial {
			return nil
		}
		if err := s.revert(ctx, active, kept.layout()); err != nil {
			return err
		}
		return os.Remove(s.Root + trialFile)
	})
}

// revert replaces the active configuration. It marks that first, because the restart of systemd-networkd may run Restore.
func (s *Server) revert(ctx context.Context, active configuration, to []netplan.Stack) error {
	active.Undoing = true
	if err := s.write(trialFile, active); err != nil {
		return err
	}
	return s.replace(ctx, active.layout(), to, active.OwnMTUs)
}

// Restore writes systemd-networkd's files at a boot. It takes no lock, because a change that holds it restarts systemd-networkd.
func (s *Server) Restore() error {
	_, active, err := s.configurations()
	if err != nil || active.Undoing {
		return err
	}
	return s.writeActiveFiles(active.layout())
}

// Release turns the kept plan into files of the administrator, without a change of the networks.
func (s *Server) Release(ctx context.Context) error {
	return s.change(ctx, func(_ context.Context, kept, active configuration) error {
		if active.Trial != kept.Trial {
			return errInTrial
		}
		if kept.layout() == nil {
			return nil
		}
		if err := s.writeReleasedFiles(kept.layout()); err != nil {
			return err
		}
		if err := s.forget(); err != nil {
			return err
		}
		return s.writeActiveFiles(nil)
	})
}

// Reset returns to the server's own configuration, without tests. It is for a server that can no longer be reached.
func (s *Server) Reset(ctx context.Context) error {
	return s.change(ctx, func(ctx context.Context, _, active configuration) error {
		if active.Trial == "" {
			return errors.New("this server has no network plan")
		}
		if err := s.revert(ctx, active, nil); err != nil {
			return err
		}
		return s.forget()
	})
}

func (s *Server) forget() error {
	for _, file := range []string{trialFile, keptFile} {
		if err := os.RemoveAll(s.Root + file); err != nil {
			return err
		}
	}
	return durable.SyncDir(filepath.Dir(s.Root + keptFile))
}

// FilePatterns returns globs for the files by which a plan, also a released one, overrides the server's own configuration.
func (s *Server) FilePatterns() []string {
	return []string{s.Root + keptFile, s.Root + trialFile, s.Root + releasedFiles + "*.network", s.Root + releasedFiles + "*.netdev"}
}
