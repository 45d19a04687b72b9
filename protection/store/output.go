package store

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Limits of writing.
const (
	// writeBuffer is how much is written at once, in bytes.
	writeBuffer = 1 << 20
	// syncEvery limits a file's dirty data in the page cache, in bytes. If a slow target let it grow, the
	// kernel would throttle other writers too. A target must accept this much within Options.Stall.
	syncEvery = 16 << 20
)

// output is a new file that is written mostly in order.
type output struct {
	job      *job
	file     *os.File
	at       int64 // the file offset of buffer
	buffer   []byte
	unsynced int64
}

func (d dir) create(j *job, name string) (*output, error) {
	if err := j.step(); err != nil {
		return nil, err
	}
	f, err := d.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	return &output{job: j, file: f}, err
}

// Write implements io.Writer.
func (o *output) Write(b []byte) (int, error) {
	if o.buffer = append(o.buffer, b...); len(o.buffer) >= writeBuffer {
		return len(b), o.flush()
	}
	return len(b), nil
}

// seek makes the next Write go to an offset.
func (o *output) seek(at int64) error {
	if at == o.at+int64(len(o.buffer)) {
		return nil
	}
	err := o.flush()
	o.at = at
	return err
}

func (o *output) flush() error {
	if err := o.job.step(); err != nil {
		return err
	}
	n, err := o.file.WriteAt(o.buffer, o.at)
	// Starting the writeback now spares other users of that storage a burst at the next sync, which also reports any error.
	_ = unix.SyncFileRange(int(o.file.Fd()), o.at, int64(n), unix.SYNC_FILE_RANGE_WRITE)
	o.at = o.at + int64(n)
	o.unsynced = o.unsynced + int64(n)
	o.buffer = o.buffer[:0]
	if err == nil && o.unsynced >= syncEvery {
		return o.sync()
	}
	return err
}

func (o *output) sync() error {
	o.unsynced = 0
	err := o.file.Sync()
	uncache(o.file)
	return err
}

// finish closes the file, and makes it durable unless there was an error, which it returns.
func (o *output) finish(err error) error {
	if err == nil {
		err = o.flush()
	}
	if err == nil {
		err = o.sync()
	}
	return errors.Join(err, o.file.Close())
}

// uncache evicts a file from the page cache, so that the next read comes from the target.
func uncache(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) } // only a hint to the kernel
