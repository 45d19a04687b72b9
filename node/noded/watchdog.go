package noded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"quorate/node/noded/keeperpb"
)

// Watchdog is a device that resets the node unless it is reset in time ("petted"). It runs from the moment
// when it is opened.
type Watchdog interface {
	// SetTimeout sets the time after which the device resets the node, and restarts the timer. It returns the
	// timeout that the device has chosen, which is at least one second.
	SetTimeout(time.Duration) (time.Duration, error)
	// Pet restarts the timer.
	Pet() error
	// Disarm stops the watchdog permanently.
	Disarm() error
}

const (
	// petsPerTimeout is how often the watchdog is petted within its timeout.
	petsPerTimeout = 5
	// shutdownChecks is how many times a stopping noded checks, within half the timeout, whether anything is
	// still running.
	shutdownChecks = 50
	// watchdogRetry is the time between attempts to open an unavailable device.
	watchdogRetry = 5 * time.Second
	// armedWatchdogFile is the file in the run directory with the path of the device that a noded has started and not stopped.
	armedWatchdogFile = "watchdog"
)

// watchdogState is the state of the watchdog as noded knows it.
type watchdogState struct {
	timeout time.Duration // 0 if the watchdog is not running
	fault   string        // why the watchdog is not running, or is no longer petted
}

// watchdogTimeout returns the time after which the device should reset a node whose noded hangs. It is in
// whole seconds, as devices require, and ends before the last renewed lease does, after which other nodes
// take over.
func watchdogTimeout(lease, heartbeat time.Duration) time.Duration {
	return max((lease - 2*heartbeat).Truncate(time.Second), time.Second)
}

// watchdog keeps the device from resetting the node as long as the node is healthy. It begins when
// the node is in a cluster, and ends with ctx.
func (k *Keeper) watchdog(ctx context.Context) {
	if err := k.disarmFormerWatchdog(); err != nil {
		k.log.Error("the watchdog of the previous noded could not be stopped: it may reset the node", zap.Error(err))
	}
	if k.o.Watchdog == "" {
		return
	}
	for ctx.Err() == nil {
		k.mu.Lock()
		conf, changed := k.conf, k.changed
		k.mu.Unlock()
		if conf == nil {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		w, err := k.o.OpenWatchdog(k.o.Watchdog)
		if err == nil {
			if err := os.WriteFile(k.armedWatchdog(), []byte(k.o.Watchdog), 0o600); err != nil {
				k.log.Warn("cannot save the watchdog's path for the next noded", zap.Error(err))
			}
			k.pet(ctx, w)
			return
		}
		k.setWatchdogState(watchdogState{fault: err.Error()})
		select {
		case <-ctx.Done():
		case <-time.After(watchdogRetry):
		}
	}
}

func (k *Keeper) armedWatchdog() string { return filepath.Join(k.o.RunDir, armedWatchdogFile) }

// disarmFormerWatchdog stops a device that the previous noded has left running and that is no longer configured. Nobody would pet it.
func (k *Keeper) disarmFormerWatchdog() error {
	device, err := os.ReadFile(k.armedWatchdog())
	if errors.Is(err, fs.ErrNotExist) || err == nil && string(device) == k.o.Watchdog {
		return nil
	}
	if err != nil {
		return err
	}
	w, err := k.o.OpenWatchdog(string(device))
	if err != nil {
		return err
	}
	return k.disarm(w)
}

func (k *Keeper) disarm(w Watchdog) error {
	if err := w.Disarm(); err != nil {
		return err
	}
	_ = os.Remove(k.armedWatchdog()) // otherwise the next noded stops the device once more
	return nil
}

// pet pets the watchdog until ctx ends, except while resetReason reports a danger. Afterwards it disarms the
// device, unless the danger persists.
func (k *Keeper) pet(ctx context.Context, w Watchdog) {
	var wanted time.Duration
	var is watchdogState
	var skipped bool
	for ctx.Err() == nil {
		k.mu.Lock()
		want := watchdogTimeout(k.conf.lease(), k.conf.heartbeat())
		k.mu.Unlock()
		var err error
		// A single check can fall into the moment between the end of a lease and the hold of the VMs, or before the takeover in a reload.
		danger := k.resetReason()
		is.fault = ""
		if skipped {
			is.fault = danger
		}
		skipped = danger != ""
		if !skipped {
			if want != wanted {
				is.timeout, err = w.SetTimeout(want)
				wanted = want
				k.log.Info("the watchdog is running", zap.String("device", k.o.Watchdog), zap.Duration("wanted", want),
					zap.Duration("timeout", is.timeout), zap.Error(err))
			} else {
				err = w.Pet()
			}
			if err != nil {
				is.fault, wanted = err.Error(), 0
			}
		}
		k.setWatchdogState(is)
		select {
		case <-ctx.Done():
		case <-time.After(max(is.timeout, time.Second) / petsPerTimeout):
		}
	}
	why := k.resetReason()
	for left := shutdownChecks; why != "" && left > 0; left-- { // killed processes are still exiting
		time.Sleep(max(is.timeout, time.Second) / (2 * shutdownChecks))
		why = k.resetReason()
	}
	if why != "" {
		k.log.Error("noded stops without stopping the watchdog, which will reset the node", zap.String("reason", why))
		return
	}
	if err := k.disarm(w); err != nil {
		k.log.Error("the watchdog could not be stopped: it will reset the node", zap.Error(err))
	}
}

// resetReason returns why the node should be reset, or "" if there is no danger. The danger is that the node
// has no lease, so that other nodes may have taken over, while cluster workloads still run here. Writes to
// volumes are safe, because no gate passes them without a lease. But a local reader of a group's disk, such
// as the kernel's NFS server, would read stale data.
func (k *Keeper) resetReason() string {
	if k.permit() == nil {
		return ""
	}
	if addrs := k.addresses(); len(addrs) > 0 {
		return fmt.Sprintf("the cluster's address %v cannot be removed although the node has no lease", addrs[0])
	}
	k.mu.Lock()
	inEpoch, mayRun := k.state == active, k.o.Clock() < k.runUntilLocked()
	k.mu.Unlock()
	switch n := k.o.Machines(); {
	case n > 0 && !inEpoch:
		return fmt.Sprintf("%d VMs cannot be killed although the node has no lease", n)
	case n > 0 && !mayRun && k.o.Unfrozen() > 0:
		return "VMs cannot be held although the node has no lease"
	case n > 0:
		// What is left of groups has been killed and has no address. It may wait for a volume as long as the VMs do.
		return ""
	}
	k.mu.Lock()
	s := k.o.services
	k.mu.Unlock()
	if s != nil {
		if n := s.Processes(); n > 0 {
			return fmt.Sprintf("%d service processes cannot be killed although the node has no lease", n)
		}
	}
	if disks := k.o.disks(); len(disks) > 0 {
		return fmt.Sprintf("the disk at %s cannot be unmounted although the node has no lease", disks[0])
	}
	return ""
}

// setWatchdogState stores the state of the watchdog, and logs a new fault.
func (k *Keeper) setWatchdogState(is watchdogState) {
	k.mu.Lock()
	was := k.guarded
	k.guarded = is
	k.mu.Unlock()
	if is.fault != "" && is.fault != was.fault {
		k.log.Error("the watchdog will reset the node", zap.String("device", k.o.Watchdog), zap.String("reason", is.fault))
	}
}

// watchdogStatus returns the status of the watchdog, or nil if none is configured.
func (k *Keeper) watchdogStatus() *keeperpb.WatchdogStatus {
	if k.o.Watchdog == "" {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return &keeperpb.WatchdogStatus{Device: k.o.Watchdog, TimeoutMs: k.guarded.timeout.Milliseconds(), Fault: k.guarded.fault}
}
