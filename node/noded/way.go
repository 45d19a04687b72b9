package noded

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"quorate/csv/client"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
)

// When a node has lost its path to a volume's LUN, another node must end that node's commands in progress.
// This file implements both sides, and the return to direct access.
//
// With Quorate's own iSCSI initiator and one portal, the other node takes over the session. A kernel session
// cannot be taken over, with several portals a session may exist at a portal that no node reaches, and with
// CHAP the target may accept a node's name only with that node's own user. In those cases the node
// shuts its gate and its key is removed, with the same steps as in a fence. It is
// readmitted either by the coordinator that does its I/O, or by the cluster making it the coordinator once
// the previous one can no longer write. It then registers the same key again, because that is the key that
// the cluster removes if the node fails.

func overISCSI(url string) bool { return strings.HasPrefix(url, "iscsi://") }

// byKey reports whether this node's access to the LUN is ended by removing its key rather than by taking over
// its session.
func (a *attached) byKey() bool {
	return !overISCSI(a.lun.Url) || a.lun.ChapUser != "" || disk.HasPaths(a.gate.LUN())
}

// session describes how another node can end this node's path to the LUN. It contains no passwords:
// the other node has its own.
func (a *attached) session() []byte {
	url := a.lun.Url
	if overISCSI(url) && a.byKey() {
		url = "paths:" + url // nodes of every version remove the key if the URL does not begin with iscsi://
	}
	b, err := proto.Marshal(&keeperpb.Session{Url: url, InitiatorName: a.initiator, Key: uint64(a.key)})
	if err != nil {
		panic(fmt.Sprintf("encode a name: %v", err)) // two strings, validated when they were received
	}
	return b
}

// supplant ends another node's access to the LUN, and its commands in progress.
func (a *attached) supplant(ctx context.Context, session []byte) error {
	var other keeperpb.Session
	if err := proto.Unmarshal(session, &other); err != nil {
		return fmt.Errorf("volume %q: cannot read how to cut off another node's path to it: %w", a.name, err)
	}
	if !overISCSI(other.Url) {
		return a.removeKey(ctx, disk.Key(other.Key))
	}
	if err := a.takeOver(ctx, &other); err != nil {
		return err
	}
	return a.reset(ctx)
}

// removeKey prevents further writes by a node that has shut its gate, including any that its kernel may still
// send. When it returns, all of that node's commands have ended.
func (a *attached) removeKey(ctx context.Context, victim disk.Key) error {
	switch victim {
	case 0:
		return fmt.Errorf("volume %q: the other node does not report its registration key: upgrade that node", a.name)
	case a.key:
		return fmt.Errorf("volume %q: the key is this node's own", a.name)
	}
	return a.gate.quiesce(ctx, func() error {
		_, err := disk.Fence(ctx, a.gate.LUN(), disk.FenceRequest{Own: a.key, Victim: victim, Type: a.typ})
		return err
	})
}

// takeOver logs in to the target with another node's name, which ends that node's session (session
// reinstatement, RFC 7143 6.3.5). The target then ignores that node's queued commands; those already started
// must be ended by a reset. takeOver uses the other node's portal, because a session belongs to one portal
// group of the target.
func (a *attached) takeOver(ctx context.Context, other *keeperpb.Session) error {
	if other.InitiatorName == a.initiator {
		return fmt.Errorf("volume %q: the session is this node's own", a.name)
	}
	own := proto.CloneOf(a.lun)
	own.Url = other.Url
	own.InitiatorName = other.InitiatorName
	own.OnePortal = true
	lun, err := a.open(ctx, own, volumePurpose)
	if err != nil {
		return fmt.Errorf("volume %q: take over the session of %s at %s: %w", a.name, other.InitiatorName, other.Url, err)
	}
	if there, here := lun.Info(), a.gate.Info(); there.ID != here.ID || there.Serial != here.Serial {
		return errors.Join(fmt.Errorf("volume %q: the other node uses another LUN, %s at %s", a.name, there.ID, other.Url), lun.Close())
	}
	return lun.Close()
}

// clientGate returns the gate for the volume's client, or nil if its session can be taken over.
func (a *attached) clientGate() client.Gate {
	if !a.byKey() {
		return nil
	}
	return withdrawing{a}
}

type withdrawing struct{ a *attached }

// Withdraw shuts the gate, unless this node is the coordinator, in which case no other node could do its I/O.
func (w withdrawing) Withdraw() error {
	w.a.mu.Lock()
	defer w.a.mu.Unlock()
	if w.a.coord != nil || w.a.taking {
		return errors.New("this node coordinates the volume itself")
	}
	w.a.gate.Withdraw()
	return nil
}

func (w withdrawing) Withdrawn() bool                  { return w.a.gate.Withdrawn() }
func (w withdrawing) Lingers() bool                    { return w.a.gate.lingers() }
func (w withdrawing) Return(ctx context.Context) error { return w.a.gate.Return(ctx) }

// takeBack reopens the gate of a node that is about to coordinate the volume. The previous coordinator, which
// removed this node's key, can no longer write. Call taken when the coordinator has started or failed to
// start.
func (a *attached) takeBack(ctx context.Context) error {
	a.mu.Lock()
	a.taking = true
	a.mu.Unlock()
	if err := a.gate.Return(ctx); err != nil {
		a.taken()
		return fmt.Errorf("coordinate volume %q: %w", a.name, err)
	}
	return nil
}

func (a *attached) taken() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.taking = false
}
