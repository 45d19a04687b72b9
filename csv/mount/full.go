package mount

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"quorate/csv/csvpb"
	"quorate/internal/trash"
)

const (
	// trashPatience is how long a write to a full volume waits for clusterd to delete entries of the trash.
	// It is below the 30 seconds after which Linux guests give up on a SCSI or SATA command.
	trashPatience = 20 * time.Second
	trashPoll     = 20 * time.Millisecond
)

// retryWhileTrashShrinks repeats an operation that has failed with err, as long as the volume is full and
// its trash holds space. clusterd deletes the oldest entries as soon as it sees that little is free, but a
// fast writer can use up the rest before that.
func (f *fileSystem) retryWhileTrashShrinks(err error, op func() error) error {
	for end := time.Now().Add(trashPatience); errors.Is(err, syscall.ENOSPC) && time.Now().Before(end); {
		dir, missing := f.c.Lookup(fuse.FUSE_ROOT_ID, trash.Dir)
		if missing != nil || dir == nil {
			return err
		}
		if !f.trashHoldsSpace(dir.Ino) {
			return op() // its last entry may have been deleted since the failure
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

// trashHoldsSpace reports whether the trash in a directory has an entry that clusterd can delete, or is deleting.
func (f *fileSystem) trashHoldsSpace(dir uint64) bool {
	entries, _ := f.c.ReadDir(dir) // a trash that cannot be read frees nothing
	return slices.ContainsFunc(entries, func(e *csvpb.Entry) bool {
		return trash.HoldsSpace(string(e.Name), func(name string) bool {
			_, err := f.c.Lookup(e.Ino, name)
			return err == nil
		})
	})
}
