// This file is added to the standard library's package time, for the programs of this test only. See clock_test.go.

package time

import (
	"sync/atomic"
	"syscall"
	"unsafe"
)

// jumpsFile is set by the linker.
var jumpsFile string

// jumpTable is the content of jumpsFile. clock_test.go has the same type.
type jumpTable struct {
	count atomic.Int64
	jumps [4096]struct{ atNS, offsetSeconds int64 }
}

var sharedJumps = mapJumps()

func mapJumps() *jumpTable {
	fd, err := syscall.Open(jumpsFile, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return new(jumpTable) // a helper process in a sandbox does not see the file
	}
	defer syscall.Close(fd)
	data, err := syscall.Mmap(fd, 0, int(unsafe.Sizeof(jumpTable{})), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	return (*jumpTable)(unsafe.Pointer(&data[0]))
}

func jumpedNow() (sec int64, nsec int32, mono int64) {
	sec, nsec, mono = runtimeNow()
	if n := sharedJumps.count.Load(); n > 0 {
		sec += sharedJumps.jumps[n-1].offsetSeconds
	}
	return sec, nsec, mono
}

// JumpedFileTime adds the offset of its moment to a time that the kernel has given a file during the test. A time that a program has set
// is more than a day ahead, and has its offset already.
func JumpedFileTime(sec, nsec int64) Time {
	for n := sharedJumps.count.Load(); n > 0; n-- {
		jump := sharedJumps.jumps[n-1]
		if since := Unix(sec, nsec).Sub(Unix(0, jump.atNS)); since >= 0 && since < 24*Hour {
			return Unix(sec+jump.offsetSeconds, nsec)
		}
	}
	return Unix(sec, nsec)
}

// hastened makes the infrequent upkeep of a daemon follow each jump.
func hastened(period Duration) Duration {
	if period >= 10*Minute {
		return 2 * Second
	}
	return period
}
