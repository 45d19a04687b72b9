package witness

import (
	"context"
	"fmt"

	"quorate/host/disk"
	"quorate/host/disk/journal"
	"quorate/internal/mutant"
	"quorate/quorum"
)

// Place is the storage of a witness, as opened by one node. It is suitable if Take excludes a former host,
// whatever that host does later.
type Place interface {
	// ReadHead fills p with label and heartbeat block, no matter which node holds the place, and without caches.
	ReadHead(ctx context.Context, p []byte) error
	// Take makes this node the holder: from here on WriteHead of a former holder fails. It fails
	// with disk.ErrConflict if the former holder cannot be excluded (yet).
	Take(ctx context.Context, next quorum.Beat) (Held, error)
	// Close releases the place and closes it.
	Close() error
}

// Held is a place that this node has taken.
type Held interface {
	// WriteHead writes at off, within the head. It fails if another node has taken the place. After
	// any error it is unknown whether the data was written.
	WriteHead(ctx context.Context, p []byte, off int64) error
	// Flush makes data of the head durable.
	Flush(ctx context.Context) error
	// Log returns the voter's log for the tenure that begins with next, including everything that the voter
	// stored in the tenure that ended with last; see needsNewLog.
	Log(ctx context.Context, voter uint64, last, next quorum.Beat) (Log, error)
	// Release releases the place.
	Release(ctx context.Context) error
}

// Log is the place of a voter's log.
type Log struct {
	Device  disk.Device
	Journal journal.Options
}

// needsNewLog reports whether an existing log belongs to another voter, so that the tenure that begins with next
// starts with an empty log. That is the case if the witness has never been hosted, or if the last host
// belonged to another incarnation of the cluster. That incarnation may have had a voter with the same ID: if
// quorum is forced on two nodes separately, both continue counting from their own state. The label already
// has the new incarnation, so no node returns for the discarded log.
func needsNewLog(last, next quorum.Beat) bool {
	return last.Generation == 0 || last.Incarnation != next.Incarnation && !mutant.On("log of another incarnation")
}

// resetLog clears the owner of a log, before the first heartbeat of the tenure declares it the voter's.
func resetLog(ctx context.Context, l Log) error {
	if _, err := journal.Create(ctx, l.Device, l.Journal, nil); err != nil {
		return fmt.Errorf("empty the witness's log: %w", err)
	}
	return nil
}
