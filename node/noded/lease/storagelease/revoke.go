package storagelease

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"quorate/internal/mutant"
)

// Victims selects the leases that Revoke ends.
type Victims struct {
	Cluster uint32
	// Node is the node, or 0 for all nodes. Epoch is the last epoch whose lease is revoked.
	Node, Epoch uint64
}

func (v Victims) include(r record) bool {
	h := r.Holder
	return r.Kind != kindNone && h.Cluster == v.Cluster && (v.Node == 0 || h.Node == v.Node) && h.Epoch <= v.Epoch
}

// Revoke makes sure that the victims get no further lease from a volume. It returns how long from now their present leases may still
// last, which is 0 if they wrote no heartbeats. span is the length of a lease, for a node whose heartbeat cannot be read.
func Revoke(ctx context.Context, dev Device, v Victims, span time.Duration) (wait time.Duration, err error) {
	slots, err := readSlots(ctx, dev, 1, Slots)
	if err != nil {
		return 0, err
	}
	if slices.ContainsFunc(slots, func(s slot) bool { return v.include(s[ticketBlock]) }) {
		if slots, err = replaceTickets(ctx, dev, v, slots); err != nil {
			return 0, fmt.Errorf("revoke a lease: %w", err)
		}
	}
	for _, s := range slots {
		beat, ticket := s[heartbeatBlock], s[ticketBlock]
		if beat.Kind == kindHeartbeat && v.include(beat) || v.include(ticket) && !beat.is(kindIdle, ticket.Holder) {
			wait = max(wait, span, beat.Span)
		}
	}
	if wait == 0 || mutant.On("lease from the storage not waited for") {
		return 0, nil
	}
	return wait + wait/driftShare, nil
}

// driftShare is the part of a lease that is added for a clock that runs fast. The holder subtracts its own (fence.DefaultDriftPPM).
const driftShare = 200

// replaceTickets durably revokes the victims' tickets, and returns the slots as they are afterwards. It also flushes if an earlier attempt
// has written the revocations.
func replaceTickets(ctx context.Context, dev Device, v Victims, slots []slot) ([]slot, error) {
	isTicket := func(s slot) bool { return s[ticketBlock].Kind == kindTicket && v.include(s[ticketBlock]) }
	for i, s := range slots {
		if !isTicket(s) {
			continue
		}
		revocation := record{Kind: kindRevocation, Holder: s[ticketBlock].Holder}
		if err := dev.WriteAt(ctx, revocation.encode(), offsetOf(i+1, ticketBlock)); err != nil {
			return nil, err
		}
	}
	if err := dev.Flush(ctx); err != nil {
		return nil, err
	}
	slots, err := readSlots(ctx, dev, 1, Slots)
	if err == nil && slices.ContainsFunc(slots, isTicket) {
		err = errors.New("the storage has lost the revocation")
	}
	return slots, err
}
