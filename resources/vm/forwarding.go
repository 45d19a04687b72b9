package vm

import (
	"context"
	"errors"
	"slices"
	"time"

	"quorate/host/network/netbridge"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Intervals at which AnnounceWhenForwarding polls the bridges: while one uses STP, and otherwise or after an
// incomplete pass.
const (
	stpPoll        = 500 * time.Millisecond
	slowBridgePoll = 5 * time.Second
)

// tapNames returns the names of the taps of the VM's NICs.
func (m *Machine) tapNames() (names []string) {
	s := m.Settings()
	for i := range s.Networks {
		names = append(names, tapName(m.paths, s.cardNumber(i)))
	}
	return names
}

// BlockedNetwork describes a bridge whose STP blocks one of the VM's NICs now, or returns an empty text.
func (m *Machine) BlockedNetwork() (message.Text, error) {
	tree, err := netbridge.ReadSpanningTree()
	for _, name := range m.tapNames() {
		if port, ok := tree.Ports[name]; ok && !port.Forwarding {
			return catalog.BridgeBlocksNewPort.With(port.Bridge, tree.Delays[port.Bridge], name), nil
		}
	}
	return message.Text{}, err
}

// ForwardingDelay returns the longest time for which a bridge of the VM's NICs blocks a new port; 0 without STP.
func (m *Machine) ForwardingDelay() (longest time.Duration, err error) {
	tree, err := netbridge.ReadSpanningTree()
	for _, name := range m.tapNames() {
		if port, ok := tree.Ports[name]; ok {
			longest = max(longest, tree.Delays[port.Bridge])
		}
	}
	return longest, err
}

// AnnounceWhenForwarding announces each VM of this node when a bridge with STP begins to forward its frames,
// until ctx ends. The bridge drops the announcements that follow a start, a failover or a change of a NIC, and
// the switches would keep the VM's previous location until the guest sends something.
//
// The first pass announces all VMs on such bridges, since a tap may have begun to forward while no caller was
// running. report gets the result of each pass.
func (h *Host) AnnounceWhenForwarding(ctx context.Context, report func(error)) {
	var announced netbridge.SpanningTree
	for {
		tree, err := netbridge.ReadSpanningTree()
		complete := false
		if err == nil {
			complete, err = h.announceUnblocked(ctx, announced, tree)
		}
		report(err)
		if complete {
			announced = tree
		}
		next := slowBridgePoll
		if complete && len(tree.Delays) > 0 {
			next = stpPoll
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(next):
		}
	}
}

// announceUnblocked announces the VMs with a tap that forwards now, but did not before. complete is false if one may
// have been missed.
func (h *Host) announceUnblocked(ctx context.Context, before, now netbridge.SpanningTree) (complete bool, err error) {
	var unblocked []string
	for name, port := range now.Ports {
		if port.Forwarding && port != before.Ports[name] {
			unblocked = append(unblocked, name)
		}
	}
	if len(unblocked) == 0 {
		return true, nil
	}
	machines, busy, err := h.Find(nil)
	retry := len(busy) > 0 || err != nil // the taps of the missing VMs are unknown
	errs := []error{err}
	for _, m := range machines {
		if slices.ContainsFunc(m.tapNames(), func(name string) bool { return slices.Contains(unblocked, name) }) {
			err := m.announceViaSpare(ctx)
			errs = append(errs, err)
			retry = retry || err != nil
		}
		errs = append(errs, m.Close())
	}
	return !retry, errors.Join(errs...)
}
