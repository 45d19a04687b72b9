package capture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quorate/host/qemu/qmp"
)

// Names of block nodes. Notes are nodes without content.
const (
	// begunNote is added first and removed last.
	begunNote  = "backup-begun"
	pausedNote = "backup-paused"
	frozenNote = "backup-frozen"
	// filterPrefix is followed by the name of the disk's node. A name has at most 31 bytes.
	filterPrefix = "cbw-"
	// scratchPrefix and snapshotPrefix are followed by the disk's index.
	scratchPrefix  = "backup-scratch-"
	snapshotPrefix = "backup-snapshot-"
)

func addMarkerNode(ctx context.Context, q *qmp.Monitor, name string) error {
	return q.BlockdevAdd(ctx, map[string]any{"driver": "null-co", "node-name": name, "read-only": true})
}

func hasMarkerNode(ctx context.Context, q *qmp.Monitor, name string) (bool, error) {
	nodes, err := q.QueryBlockNodes(ctx)
	return slices.ContainsFunc(nodes, func(n qmp.BlockNode) bool { return n.Name == name }), err
}

// Clean removes the leftovers of an interrupted snapshot from QEMU and from the VM's directory, and resumes
// and thaws the guest if the snapshot had paused or frozen it. It is idempotent, but must not run
// concurrently with a snapshot of the VM. If the error is ErrFrozen, everything else succeeded.
func Clean(ctx context.Context, m Machine) error {
	q, err := m.Monitor(ctx)
	if err != nil {
		return errors.Join(err, CleanFolder(ctx, m.Folder()))
	}
	// Release the guest first, so that it does not wait for volume I/O.
	if err := resumeIfPaused(ctx, q); err != nil {
		return err
	}
	guest := &freezer{machine: m, q: q}
	defer guest.hangUp()
	frozen := guest.thawIfFrozen(ctx)
	rest, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandsTimeout)
	defer cancel()
	if frozen == nil { // otherwise the agent may have used up all the time
		rest = ctx
	}
	if err := removeSnapshot(rest, m); err != nil {
		return err
	}
	return frozen
}

// resume resumes a VM that was paused for a snapshot.
func resume(ctx context.Context, q *qmp.Monitor) error {
	if err := q.Cont(ctx); err != nil {
		return err
	}
	return q.BlockdevDel(ctx, pausedNote)
}

func resumeIfPaused(ctx context.Context, q *qmp.Monitor) error {
	if paused, err := hasMarkerNode(ctx, q, pausedNote); err != nil || !paused {
		return err
	}
	status, err := q.QueryStatus(ctx)
	if err != nil {
		return err
	}
	if status.Status == qmp.RunStatePaused {
		return resume(ctx, q)
	}
	return q.BlockdevDel(ctx, pausedNote)
}

// removeSnapshot is Clean without the guest's agent.
func removeSnapshot(ctx context.Context, m Machine) error {
	q, err := m.Monitor(ctx)
	if err != nil {
		return err
	}
	begun, err := hasMarkerNode(ctx, q, begunNote)
	if err == nil && begun {
		if err = resumeIfPaused(ctx, q); err == nil {
			err = removeNodes(ctx, q)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot remove the snapshot of a backup from QEMU: %w", err)
	}
	return CleanFolder(ctx, m.Folder())
}

func removeNodes(ctx context.Context, q *qmp.Monitor) error {
	// QEMU rejects these two commands if there is nothing to stop. Stopping the server removes its exports.
	var refused *qmp.Error
	for _, err := range []error{q.Execute(ctx, "nbd-server-stop", nil, nil), q.CloseDescriptor(ctx, serverSocket)} {
		if err != nil && !errors.As(err, &refused) {
			return err
		}
	}
	if err := cancelJobs(ctx, q); err != nil {
		return err
	}
	nodes, err := q.QueryTrackedNodes(ctx)
	for _, prefix := range []string{snapshotPrefix, filterPrefix, scratchPrefix, viaPrefix} { // each node depends on the next
		for _, n := range nodes {
			rest, ours := strings.CutPrefix(n.Name, prefix)
			if err == nil && ours && n.Device != "" {
				err = setDrive(ctx, q, n.Device, rootAfterFilter(nodes, rest))
			}
			if err == nil && ours {
				err = q.BlockdevDel(ctx, n.Name)
			}
		}
	}
	if err == nil {
		err = dropBitmaps(ctx, q, nodes, func(name string) bool { return name == changesBitmap })
	}
	if err == nil {
		err = resumeAfterJobs(ctx, q) // first, because QEMU 7.2 closes descriptors only while the VM runs
	}
	if err == nil {
		err = closeScratch(ctx, q)
	}
	if err != nil {
		return err
	}
	return q.BlockdevDel(ctx, begunNote)
}
