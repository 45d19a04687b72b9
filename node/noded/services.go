package noded

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/resources/filesystem"
	hosted "quorate/resources/service"
	"quorate/resources/share"
)

// services controls the services of the resource groups on this node. noded only has to stop them when its
// lease ends.
type services interface {
	// Prepare sets the node up for starting services.
	Prepare() error
	// Shut kills all services, including any that are started before the next Admit.
	Shut() (int, error)
	Admit() error
	// Processes returns the number of processes.
	Processes() int
}

// findServices returns the node's service host, or nil if the node cannot run services.
func (o Options) findServices() services {
	h, err := hosted.Find(o.RunDir, "")
	if err != nil {
		o.Log.Info("this node cannot run services of groups", zap.Error(err))
		return nil
	}
	return h
}

// killer returns a function that kills the VMs and the services.
func killer(machines func() int, s services, log *zap.Logger) func() int {
	return func() int {
		n := machines()
		if s == nil {
			return n
		}
		more, err := s.Shut()
		if err != nil {
			log.Error("some services may still be running", zap.Error(err))
		}
		return n + more
	}
}

// prepareServices allows services to start on this node once there is a lease.
func (k *Keeper) prepareServices() {
	if k.o.services == nil {
		return
	}
	if err := k.o.services.Prepare(); err != nil {
		k.log.Warn("this node cannot run services of groups", zap.Error(err))
		k.mu.Lock()
		k.o.services = nil
		k.mu.Unlock()
	}
}

// admitServicesLocked allows services to run, because there is a lease.
func (k *Keeper) admitServicesLocked() {
	if k.o.services == nil || k.groupsStopped {
		return
	}
	if err := k.o.services.Admit(); err != nil {
		k.log.Error("services cannot start", zap.Error(err))
	}
}

// enforceServiceLease kills services that a hung clusterd started without a lease. With a lease it allows
// services to run, because a delayed holder may have blocked them meanwhile.
func (k *Keeper) enforceServiceLease() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.state != active || k.groupsStopped {
		k.shutServicesLocked()
	} else if k.permit() == nil { // otherwise the lease has just expired, and the services are about to be killed
		k.admitServicesLocked()
	}
}

// shutServicesLocked kills the services, and any that are started before they are admitted again.
func (k *Keeper) shutServicesLocked() {
	if k.o.services == nil {
		return
	}
	if n, err := k.o.services.Shut(); n > 0 || err != nil {
		k.log.Warn("killed services, which must not run without a lease", zap.Int("processes", n), zap.Error(err))
	}
}

// leftovers returns the cleanup functions for resource types that leave state on a node without a process.
// They run before the underlying disks are removed.
func leftovers() []func(context.Context) error {
	return []func(context.Context) error{share.Local().EndAll}
}

// leftoversLimit is the total timeout of the cleanup functions.
const leftoversLimit = 2 * time.Second

// endFilesystems removes the leftovers of groups, such as exports, and then their mounted disks. It waits
// only for limit, because the kernel may first need a response from this very process.
func (k *Keeper) endFilesystems(limit time.Duration) {
	endMounts := filesystem.PrepareEnd(k.o.StorageDir, k.o.disksDir()) // now, while their volumes are still mounted
	runWithTimeout(limit, func() {
		runWithTimeout(leftoversLimit, func() {
			ctx, cancel := context.WithTimeout(context.Background(), leftoversLimit)
			defer cancel()
			var all sync.WaitGroup
			for _, end := range k.o.leftovers {
				all.Go(func() {
					if err := end(ctx); err != nil {
						k.log.Warn("a group resource, such as an export, could not be removed from this node", zap.Error(err))
					}
				})
			}
			all.Wait()
		})
		if err := endMounts(); err != nil {
			k.log.Warn("a group's disk could not be shut down and unmounted", zap.Error(err))
		}
	})
}

// runWithTimeout runs a function that may hang, and waits at most limit for it.
func runWithTimeout(limit time.Duration, do func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	select {
	case <-done:
	case <-time.After(limit):
	}
}
