package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"quorate/protection"
)

// Readers of a restore point hold a shared lock on its archive of small files, which no merge replaces. The
// file system propagates the lock to the other nodes, and releases it when a reader or its node dies.

// lockRetry is how often a reader tries to get the lock.
const lockRetry = 50 * time.Millisecond

// Pin prevents the removal of a restore point until Close, as a reader does. It reads no data, so it needs no key.
func (s *Store) Pin(ctx context.Context, machine, id string) (io.Closer, error) {
	if err := protection.CheckID(id); err != nil {
		return nil, err
	}
	return runJob(ctx, s, Pace{}, func(j *job) (io.Closer, error) {
		d, err := s.openMachine(machine)
		if err != nil {
			return nil, err
		}
		defer d.Close()
		locked := &chains{job: j, dir: d}
		if err = locked.lockForReading(id); err == nil {
			_, err = d.point(id)
		}
		if err != nil {
			return nil, errors.Join(err, locked.Close())
		}
		return &locked.openFiles, nil
	}, func(late io.Closer) { _ = late.Close() })
}

// openSmallFiles returns nil if the restore point has no such archive, because there is then nothing to read.
func (d dir) openSmallFiles(id string, flags int) (*os.File, error) {
	for _, name := range []string{smallFiles, smallFiles + ageSuffix} {
		if f, err := d.OpenFile(path.Join(id, name), flags, 0); !errors.Is(err, fs.ErrNotExist) {
			return f, err
		}
	}
	return nil, nil //nolint:nilnil // see above
}

// lockForReading prevents the removal of a restore point until Close. The caller must then check that it was
// not already removed.
func (c *chains) lockForReading(id string) error {
	f, err := c.dir.openSmallFiles(id, os.O_RDONLY)
	if f == nil {
		return err
	}
	c.openFiles = append(c.openFiles, f)
	// Other errors are ignored: on a share without locks, restores must still work, and nothing can be
	// removed there.
	for errors.Is(tryLock(f, unix.LOCK_SH), unix.EWOULDBLOCK) {
		time.Sleep(lockRetry)
		if err := c.job.step(); err != nil {
			return err
		}
	}
	return nil
}

// excludeReaders fails with ErrInUse if a restore point is being read, and otherwise makes readers wait until
// Close.
func (c *chains) excludeReaders(id string) error {
	f, err := c.dir.openSmallFiles(id, os.O_RDWR) // over NFS, an exclusive lock needs write access (flock(2), "NFS details")
	if f == nil {
		return err
	}
	c.openFiles = append(c.openFiles, f)
	if err = tryLock(f, unix.LOCK_EX); errors.Is(err, unix.EWOULDBLOCK) {
		return fmt.Errorf("%w: a restore, verification or export uses %s; repeat the removal when it has ended", ErrInUse, id)
	}
	return err
}
