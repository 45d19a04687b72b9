package agent

import (
	"context"
	"fmt"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/migration"
)

// recoverEvery is how often Recover checks again while it must wait.
const recoverEvery = 250 * time.Millisecond

// announcements configures the packets that a VM's NICs send after a migration: five within two seconds.
var announcements = qmp.Announce{Initial: 50, Max: 550, Rounds: 5, Step: 100}

// announce notifies the network switches of a VM's new location.
func announce(ctx context.Context, q QEMU) error {
	mon, err := q.Monitor(ctx)
	if err != nil {
		return err
	}
	return mon.AnnounceSelf(ctx, announcements)
}

// Recover handles a QEMU process found after a restart of the agent, possibly in the middle of a migration.
// It resumes the process, kills it or leaves it alone, as migration.Recover decides, and waits until a
// decision is possible. incoming is true if the process was started as a migration target.
//
// owner returns the VM's owner; it must guarantee what migration.Recover demands of OwnerSelf. ActRestart
// means that the process was killed and the VM has to be started from its disk. If the context ends first,
// the action is ActWait and nothing was done.
func Recover(ctx context.Context, q QEMU, incoming bool, owner func(context.Context) (migration.Owner, error)) (migration.Action, error) {
	w := newWatcher(q)
	for {
		action, err := decide(ctx, w, q, incoming, owner)
		switch action {
		case migration.ActLeave:
			return action, err
		case migration.ActResume:
			if err = cont(ctx, q); err == nil {
				return action, announce(ctx, q)
			}
		case migration.ActKill, migration.ActRestart:
			return action, q.Kill(ctx)
		case migration.ActWait:
		}
		select {
		case <-ctx.Done():
			return migration.ActWait, fmt.Errorf("agent: cannot decide what to do with the VM's process: %w (%w)", context.Cause(ctx), err)
		case <-time.After(recoverEvery):
		}
	}
}

// decide makes one recovery attempt. An unknown owner is not an error. An unresponsive process that does not
// belong to this node is killed.
func decide(
	ctx context.Context, w *watcher, q QEMU, incoming bool, owner func(context.Context) (migration.Owner, error),
) (migration.Action, error) {
	who, err := owner(ctx)
	if err != nil {
		who = migration.OwnerUnknown
	}
	if who == migration.OwnerElse {
		return migration.ActKill, nil
	}
	mon, err := q.Monitor(ctx)
	if err != nil {
		return migration.ActWait, err
	}
	r, err := w.poll(ctx, mon)
	if err != nil {
		return migration.ActWait, err
	}
	return migration.Recover(incoming, r.run, r.transfer, who), nil
}
