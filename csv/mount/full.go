package mount

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"quorate/csv/csvpb"
	"quorate/host/files/trash"
)

const (
	// trashTimeout is how long a write to a full volume waits for clusterd to delete trash entries. It is
	// less than the 30 seconds after which Linux guests time out a SCSI or SATA command.
	trashTimeout = 20 * time.Second
	trashPoll    = 20 * time.Millisecond
)

// retryWhileTrashShrinks retries an operation that failed with err, as long as the volume is full and its
// trash holds space. clusterd deletes the oldest entries as soon as it sees that free space is low, but a
// fast writer can use up the rest before then.
func (f *fileSystem) retryWhileTrashShrinks(err error, op func() error) error {
	for end := time.Now().Add(trashTimeout); errors.Is(err, syscall.ENOSPC) && time.Now().Before(end); {
		dir, missing := f.c.Lookup(fuse.FUSE_ROOT_ID, trash.Dir)
		if missing != nil || dir == nil {
			return err
		}
		if !f.trashHoldsSpace(dir.Ino) {
			return op() // the last trash entry may have been deleted since the failure
		}
		select {
		case <-f.gone:
			return err
		case <-time.After(trashPoll):
		}
		err = op()
	}
	return err
}

// trashHoldsSpace reports whether the trash directory has an entry that clusterd can delete, or is deleting.
func (f *fileSystem) trashHoldsSpace(dir uint64) bool {
	entries, _ := f.c.ReadDir(dir) // treat an unreadable trash as empty
	return slices.ContainsFunc(entries, func(e *csvpb.Entry) bool {
		return trash.HoldsSpace(string(e.Name), func(name string) bool {
			_, err := f.c.Lookup(e.Ino, name)
			return err == nil
		})
	})
}
