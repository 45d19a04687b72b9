package noded

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"quorate/node/noded/keeperpb"
)

// Other programs may remove addresses from interfaces: systemd-networkd when it starts, a new
// network configuration, or a driver whose interface disappears. noded follows the kernel's
// notifications and restores the cluster's addresses while they belong to this node.

// heldAddress is an address of the cluster that this node should have.
type heldAddress struct {
	subnet netip.Prefix
	epoch  uint64 // node epoch that authorized the address
	// away is the time on o.Clock since which the address could not be restored, or 0 if the address is
	// present.
	away time.Duration
	// left counts the remaining announcements. announcing is true while a goroutine is sending them.
	left       int
	announcing bool
}

const (
	// addressCheckInterval is how often noded checks the addresses, because kernel notifications may be lost.
	addressCheckInterval = 5 * time.Second
	// addressPause is the minimum time between two checks. It limits noded's CPU use when another program
	// keeps removing an address, which is restored each time.
	addressPause = 100 * time.Millisecond
	// awayLimit is how long noded tries to restore an address, for example when its interface is gone.
	// After that, clusterd decides which node gets it.
	awayLimit = 5 * time.Second
	// reportInterval is the minimum time between two reports that an address was removed.
	reportInterval = 10 * time.Minute

	announceEvery = time.Second
	// announcements is how many times a new address is announced. There are more announcements if another
	// host, which is fenced, still responds for the address.
	announcements          = 3
	contestedAnnouncements = 120
)

// guardAddresses restores the held addresses when something removes them.
func (k *Keeper) guardAddresses(ctx context.Context) {
	look := make(chan struct{}, 1)
	k.work.Go(func() {
		k.watchAddresses(ctx, func() {
			select {
			case look <- struct{}{}:
			default:
			}
		})
	})
	for {
		wait := addressCheckInterval
		for _, addr := range k.addresses() {
			if !k.restoreAddress(addr) {
				wait = addressPause
			}
		}
		k.flushTaken()
		select {
		case <-ctx.Done():
			return
		case <-time.After(addressPause):
		}
		select {
		case <-ctx.Done():
			return
		case <-look:
		case <-time.After(wait):
		}
	}
}

// watchAddresses calls changed after each change, and whenever a change may have been missed.
func (k *Keeper) watchAddresses(ctx context.Context, changed func()) {
	said := ""
	for ctx.Err() == nil {
		err := k.o.wire.Watch(ctx, func(up bool) {
			if up { // switches may have forgotten the address's port
				for _, addr := range k.addresses() {
					k.announce(addr, announcements)
				}
			}
			changed()
		})
		if ctx.Err() != nil {
			return
		}
		if said != err.Error() {
			said = err.Error()
			k.log.Warn("cannot follow the kernel's notifications: the cluster's addresses are only checked periodically until that works again",
				zap.Error(err))
		}
		changed()
		select {
		case <-ctx.Done():
		case <-time.After(addressCheckInterval):
		}
	}
}

// restoreAddress restores an address if it is missing, and reports whether no retry is needed. It ignores an
// address that no longer belongs to this node, whose removal waits for interfaceMu.
func (k *Keeper) restoreAddress(addr netip.Addr) (there bool) {
	k.addressing.Lock() // an address appears and disappears while it is probed
	defer k.addressing.Unlock()
	k.interfaceMu.Lock()
	defer k.interfaceMu.Unlock()
	k.mu.Lock()
	h := k.held[addr]
	k.mu.Unlock()
	if h == nil || k.needLeaseOf(h.epoch) != nil {
		return true
	}
	missing, err := k.o.wire.Add(addr, h.subnet, k.addresses())
	now := k.o.Clock()
	switch {
	case err != nil && h.away == 0:
		h.away = now
		return false
	case err != nil && now-h.away < awayLimit:
		return false
	case err != nil:
		k.recordRemoval(addr, errors.Join(err, k.removeHeld(addr)))
		return true
	case missing || h.away != 0:
		h.away = 0
		k.recordRemoval(addr, nil)
		k.announce(addr, announcements)
	}
	return true
}

// announce announces an address to the neighbors several times, as long as this node holds it.
func (k *Keeper) announce(addr netip.Addr, times int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	h := k.held[addr]
	if h == nil {
		return
	}
	h.left = max(h.left, times)
	if !h.announcing {
		h.announcing = true
		run := k.ctx
		k.work.Go(func() { k.announceHeld(run, addr, h) })
	}
}

func (k *Keeper) announceHeld(ctx context.Context, addr netip.Addr, h *heldAddress) {
	failed := false
	for {
		k.mu.Lock()
		h.announcing = k.held[addr] == h && h.left > 0
		h.left--
		on := h.announcing
		k.mu.Unlock()
		if !on {
			return
		}
		if err := k.o.wire.Announce(addr, h.subnet); err != nil && !failed {
			failed = true
			k.log.Warn("the address could not be announced", zap.Stringer("address", addr), zap.Error(err))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(announceEvery):
		}
	}
}

// removalKey identifies a report that an address was removed, and whether it could not be restored.
type removalKey struct {
	addr netip.Addr
	lost bool
}

// removalReport is a report that clusterd passes on to the cluster.
type removalReport struct {
	id    uint64 // identifies the report, so that it is recorded once
	at    time.Duration
	times uint64
	why   string
	more  uint64 // removals since the last report
}

// recordRemoval records that another program removed an address. err is why the address could not be
// restored.
func (k *Keeper) recordRemoval(addr netip.Addr, err error) {
	what, why := removalKey{addr, err != nil}, ""
	if err != nil {
		why = err.Error()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	t := k.taken[what]
	if t == nil {
		t = &removalReport{at: k.o.Clock() - reportInterval}
		k.taken[what] = t
	}
	t.more++
	t.why = why
	k.flushTakenLocked()
}

// flushTaken publishes delayed reports, and forgets old ones.
func (k *Keeper) flushTaken() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.flushTakenLocked()
}

func (k *Keeper) flushTakenLocked() {
	now := k.o.Clock()
	for what, t := range k.taken {
		switch {
		case now-t.at < reportInterval:
		case t.more == 0:
			delete(k.taken, what)
		default:
			t.id = rand.Uint64() | 1
			t.at = now
			t.times = t.more
			t.more = 0
			log := k.log.With(zap.Stringer("address", what.addr), zap.Uint64("times", t.times))
			if what.lost {
				log.Warn("another program removed an address of the cluster, and it cannot be restored", zap.Error(errors.New(t.why)))
			} else {
				log.Warn("another program removed an address of the cluster; it was restored")
			}
		}
	}
}

// takenAddresses returns the reports for clusterd.
func (k *Keeper) takenAddresses() []*keeperpb.TakenAddress {
	k.mu.Lock()
	defer k.mu.Unlock()
	var out []*keeperpb.TakenAddress
	for what, t := range k.taken {
		out = append(out, &keeperpb.TakenAddress{Id: t.id, Address: what.addr.String(), Times: t.times, Lost: t.why})
	}
	slices.SortFunc(out, func(a, b *keeperpb.TakenAddress) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Lost, b.Lost))
	})
	return out
}
