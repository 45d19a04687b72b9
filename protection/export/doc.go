// Package export shows the disks of a point to other programs, for reading only: by NBD, with the
// blocks that have changed since other points, and as files in a folder.
//
// Whoever has opened a point with protection/store calls it. The NBD server is our own because those
// for Go have no block status.
//
// Traps: it authenticates nobody, so its listener must be one that only trusted users reach.
package export

import (
	"sort"

	"quorate/protection"
)

// runAt tells whether an offset is within a list of extents, and where that ends; at most at size.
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
