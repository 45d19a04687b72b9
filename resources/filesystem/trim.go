package filesystem

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// trimEvery is how often the freed space of a file system is returned.
	trimEvery = 24 * time.Hour
	// trimPiece is how much is searched at a time, in bytes, because an unmount waits for it.
	trimPiece = 1 << 30
	// trimLeast is the smallest free area that is worth a request, in bytes.
	trimLeast = 1 << 20
	// trimmedAt is an attribute of the file system's root directory with the time of the last trim,
	// in seconds, so that the next node knows it.
	trimmedAt = "trusted.quorate.trimmed"
)

// trimming is set while this process trims a file system: one at a time is enough.
var trimming atomic.Bool

// turns has a lock for each device, by its numbers.
var turns sync.Map

// trimLock returns the device's lock. It is held while a piece is trimmed, which a file system shutdown does
// not interrupt, and from the shutdown until the unmount.
func (m *mount) trimLock() *sync.Mutex {
	turn, _ := turns.LoadOrStore([2]int{m.major, m.minor}, new(sync.Mutex))
	return turn.(*sync.Mutex)
}

// trimWhenDue returns freed space to the image, in the background, if the last time was long ago.
func (m *mount) trimWhenDue(now time.Time) {
	dir, err := m.open()
	if dir == nil || err != nil {
		return
	}
	defer dir.Close()
	b := make([]byte, 32)
	n, err := unix.Fgetxattr(int(dir.Fd()), trimmedAt, b)
	if err != nil && !errors.Is(err, unix.ENODATA) {
		return // the file system does not support extended attributes
	}
	last, _ := strconv.ParseInt(string(b[:max(n, 0)]), 10, 64)
	if now.Sub(time.Unix(last, 0)).Abs() < trimEvery || !trimming.CompareAndSwap(false, true) {
		return
	}
	// Recorded first, so that an interrupted trim is not repeated immediately.
	if err := unix.Fsetxattr(int(dir.Fd()), trimmedAt, fmt.Append(nil, now.Unix()), 0); err != nil {
		trimming.Store(false)
		return
	}
	go func() {
		defer trimming.Store(false)
		for at := uint64(0); ; at += trimPiece {
			if more, err := m.trim(at); !more || err != nil {
				return // the rest is trimmed the next time
			}
		}
	}()
}

// trim is FITRIM of one piece (ioctl_fstrim in util-linux's fstrim(8)). It returns whether there is more.
func (m *mount) trim(at uint64) (more bool, err error) {
	turn := m.trimLock()
	turn.Lock()
	defer turn.Unlock()
	dir, err := m.open()
	if dir == nil || err != nil {
		return false, err
	}
	defer dir.Close()
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(dir.Fd()), &st); err != nil {
		return false, err
	}
	size := st.Blocks * uint64(st.Bsize) //nolint:gosec // it is not negative
	if at >= size {
		return false, nil
	}
	const fitrim = 0xc0185879 // _IOWR('X', 121, struct fstrim_range), linux/fs.h
	r := struct{ start, length, least uint64 }{at, trimPiece, trimLeast}
	_, _, e := unix.Syscall(unix.SYS_IOCTL, dir.Fd(), fitrim, uintptr(unsafe.Pointer(&r)))
	if e != 0 {
		return false, fmt.Errorf("trim %s: %w", m.at, e)
	}
	return true, nil
}
