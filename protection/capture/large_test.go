package capture

import (
	"slices"
	"testing"

	"quorate/protection"
)

func TestSmallestGapsAreClosedFirst(t *testing.T) {
	const block = protection.BlockSize
	var list []protection.Extent
	for _, first := range []int64{0, 1 << 20, 1<<20 + 2, 1<<20 + 100, 1 << 29} {
		list = append(list, protection.Extent{Offset: first * block, Length: block})
	}
	want := []protection.Extent{{Length: block}, {Offset: 1 << 20 * block, Length: 101 * block}, {Offset: 1 << 29 * block, Length: block}}
	if got := closeGaps(list, 3); !slices.Equal(got, want) {
		t.Errorf("closeGaps to 3 extents = %v, want %v", got, want)
	}
}

func TestBitmapOfALargeDiskStaysFine(t *testing.T) {
	for size, want := range map[int64]int64{16 << 30: 64 << 10, 1 << 40: 4 << 20, 8 << 40: 32 << 20, 62 << 40: 32 << 20} {
		if got := newBitmap("b", size).Granularity; got != want {
			t.Errorf("a bit covers %d bytes of a disk of %d, want %d", got, size, want)
		}
	}
}
