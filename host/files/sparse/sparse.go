// Package sparse copies files without reading their holes or writing their zeros, so that a copy of a
// thin disk takes time and space by its data, not by its size.
//
// It is called by resources/vm for clones, storage moves and imports. It knows no image format.
package sparse

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// blockSize is the unit in which zeros become holes, in bytes. It equals the block size of a volume.
	blockSize = 64 << 10
	// bufferSize is the maximum size of one read, in bytes.
	bufferSize = 1 << 20
	// readsPerSecond keeps the progress moving under a low bandwidth limit.
	readsPerSecond = 10
)

var zeros [blockSize]byte

// Copy describes a copy of a file, or of a part of it.
type Copy struct {
	// From is a file or a block device. Its offset is changed.
	From *os.File
	// Offset and Length select a part of From, in bytes. Length 0 means all of it.
	Offset, Length int64
	// Bandwidth limits the data that is read, in bytes per second; 0: no limit. Holes do not count.
	Bandwidth int64
	// Progress is called with the bytes that were copied or skipped since its last call. It may be nil.
	Progress func(n int64)
}

// To writes the copy to an empty file, which it does not sync.
func (c Copy) To(ctx context.Context, to *os.File) error {
	if c.Length == 0 {
		size, err := c.From.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		c.Length = size - c.Offset
	}
	if c.Progress == nil {
		c.Progress = func(int64) {}
	}
	buf := make([]byte, bufferSize)
	if c.Bandwidth > 0 {
		buf = buf[:min(max(c.Bandwidth/readsPerSecond/blockSize, 1)*blockSize, bufferSize)]
	}
	began, read := time.Now(), int64(0)
	for at := int64(0); at < c.Length; {
		start, end, err := c.nextData(at)
		if err != nil {
			return err
		}
		c.Progress(start - at)
		for at = start; at < end; {
			if err := c.pace(ctx, began, read); err != nil {
				return err
			}
			part := buf[:min(int64(len(buf)), end-at)]
			if _, err := c.From.ReadAt(part, c.Offset+at); errors.Is(err, io.EOF) {
				return errors.New("the file became shorter during the copy")
			} else if err != nil {
				return err
			}
			if err := WriteAt(to, part, at); err != nil {
				return err
			}
			at, read = at+int64(len(part)), read+int64(len(part))
			c.Progress(int64(len(part)))
		}
	}
	// The size is set last, because a volume allocates in larger steps for a file that grows.
	return errors.Join(ctx.Err(), to.Truncate(c.Length))
}

// nextData returns the next range of the copy from at on that may have data, in whole blocks. If there is
// none, start is the end of the copy.
func (c Copy) nextData(at int64) (start, end int64, err error) {
	start, err = c.From.Seek(c.Offset+at, unix.SEEK_DATA)
	if err == nil {
		end, err = c.From.Seek(start, unix.SEEK_HOLE)
	}
	switch { // lseek(2), "Seeking file data and holes"
	case errors.Is(err, unix.ENXIO), err == nil && start-c.Offset >= c.Length:
		return c.Length, c.Length, nil
	case errors.Is(err, unix.EINVAL), errors.Is(err, unix.EOPNOTSUPP), err == nil && end <= start:
		return at, c.Length, nil // a block device, or a file system that does not report holes
	case err != nil:
		return 0, 0, err
	}
	start, end = (start-c.Offset)/blockSize*blockSize, (end-c.Offset+blockSize-1)/blockSize*blockSize
	return max(start, at), min(end, c.Length), nil
}

// pace waits until the bytes that were read are within the bandwidth, or until ctx ends.
func (c Copy) pace(ctx context.Context, began time.Time, read int64) error {
	if c.Bandwidth > 0 {
		due := began.Add(time.Duration(float64(read) / float64(c.Bandwidth) * float64(time.Second)))
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(due)):
		}
	}
	return ctx.Err()
}

// WriteAt writes data to a part of a file that reads as zeros, and leaves out blocks of zeros.
func WriteAt(to io.WriterAt, data []byte, offset int64) error {
	isZero := func(at int) bool {
		block := data[at:min(at+blockSize, len(data))]
		return bytes.Equal(block, zeros[:len(block)])
	}
	for start := 0; start < len(data); start += blockSize {
		end := start
		for end < len(data) && !isZero(end) {
			end += blockSize
		}
		if end > start {
			if _, err := to.WriteAt(data[start:min(end, len(data))], offset+int64(start)); err != nil {
				return err
			}
		}
		start = end
	}
	return nil
}
