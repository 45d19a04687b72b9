package noded

import (
	"sync"

	"go.uber.org/zap"
)

// loseEpoch runs when a volume shows that this node was fenced in an epoch. The order of its steps matters: see the package
// documentation.
func (k *Keeper) loseEpoch(epoch uint64, why string) {
	k.leaseLossMu.Lock()
	if k.ownEpoch() == epoch {
		k.stopAll(why)
	}
	k.leaseLossMu.Unlock()
	k.clearLostMounts()
}

// clearLostMounts removes the mounts of a lost epoch, so that the next epoch can use their paths. The first
// caller that needs the paths does the work.
func (k *Keeper) clearLostMounts() {
	k.clearing.Lock()
	defer k.clearing.Unlock()
	k.leaseLossMu.Lock() // waits until the rest of the lease loss has been handled
	k.mu.Lock()
	leaving := k.leaving
	k.leaving = nil
	k.mu.Unlock()
	k.leaseLossMu.Unlock()
	for _, a := range leaving {
		a.removeMount()
	}
}

// stopAll is loseEpoch without the last step, the removal of the mounts. The caller holds leaseLossMu.
func (k *Keeper) stopAll(why string) {
	k.mu.Lock()
	if k.state != active {
		k.mu.Unlock()
		return
	}
	volumes := k.volumes
	k.volumes = map[string]*attached{}
	for _, a := range volumes {
		a.gate.close()
		k.leaving = append(k.leaving, a)
	}
	for _, d := range k.disks {
		d.gate.close()
	}
	k.state, k.reason = fenced, why
	epoch := k.endEpochLocked().NodeEpoch
	k.changedLocked()
	k.mu.Unlock()
	n := k.o.Kill()
	k.log.Error("fenced: all I/O is stopped and the VMs are killed", zap.String("reason", why),
		zap.Uint64("epoch", epoch), zap.Int("machines", n), zap.Int("volumes", len(volumes)))
	k.endGroups(why)
	k.dropDirectories()
	k.dropPending()
	k.endAll(volumes)
	k.o.Kill() // catches a VM that was being started meanwhile
	if err := k.updateConfig(func(*config) {}); err != nil {
		k.log.Error("cannot save that the epoch is over", zap.Error(err))
	}
}

// endAll waits up to drainLimit for commands in progress on the LUNs of shut gates, and then fails all
// pending requests. Volumes with unfinished commands are recorded as unclean.
func (k *Keeper) endAll(volumes map[string]*attached) {
	var work sync.WaitGroup
	for _, a := range volumes {
		work.Go(func() {
			clean := a.gate.drained()
			_ = a.gate.Close()
			a.abort()
			if !clean {
				k.mu.Lock()
				k.unclean[a.name] = a
				k.mu.Unlock()
			} else if err := k.forget(a.name); err != nil {
				a.log.Warn("cannot save that no command is in progress", zap.Error(err))
			}
		})
	}
	work.Wait()
}
