// Package export exposes the disks of a restore point read-only to other programs: over NBD, with the blocks
// changed since other restore points, and as files in a directory.
//
// Callers open the restore point with protection/store. The NBD server is our own because the existing ones
// for Go lack block status.
//
// Caveats: there is no authentication, so only trusted users may be able to reach the listener.
package export

import (
	"sort"

	"quorate/protection"
)

// runAt reports whether an offset is within a list of extents, and where that run of data or holes ends, at
// most at size.
func runAt(list []protection.Extent, offset, size int64) (within bool, end int64) {
	i := sort.Search(len(list), func(i int) bool { return list[i].End() > offset })
	switch {
	case i == len(list):
		return false, size
	case list[i].Offset > offset:
		return false, min(size, list[i].Offset)
	}
	return true, min(size, list[i].End())
}
