package trash

import (
	"context"
	"time"
)

const (
	// fastestCopy, in bytes per second, and the bounds of the interval decide how often AwaitMargin looks.
	fastestCopy                  = 8 << 30
	minMarginPoll, maxMarginPoll = 5 * time.Millisecond, time.Second
)

// Margin returns how many bytes a copy or an upload must leave free on the volume, which has this size. VMs pause when the space runs
// out, so a twentieth is theirs, up to 1 GiB. The trash is evicted below cluster.TrashReserve. Work that may still fail must not cause
// that, so the margin includes the largest such reserve as long as the trash has an entry. On a small LUN that is 32 MiB, and one
// write can allocate 64 MiB ahead of it (csv/volume).
func (b Bin) Margin(size int64) int64 {
	margin := min(size/20, 1<<30)
	if names, _ := b.names(); len(names) > 0 { // a trash that cannot be read is not evicted
		margin += min(max(size/20, 96<<20), 4<<30)
	}
	return margin
}

// SpaceForCopies returns how many bytes a copy may write to the volume: the free space without the trash and the margin.
func (b Bin) SpaceForCopies() (int64, error) {
	size, free, err := b.Space()
	if err != nil {
		return 0, err
	}
	return max(free-b.Margin(size), 0), nil
}

// AwaitMargin returns true as soon as the free space has shrunk into the margin, and false when ctx is done.
func (b Bin) AwaitMargin(ctx context.Context) bool {
	size, initial, err := b.Space()
	if err != nil {
		return false // the copy reports the failure of its volume
	}
	// A VM with blank disks takes almost no space, and can be created within the margin.
	limit := min(b.Margin(size), initial-1<<20)
	for free := initial; free >= limit; {
		pause := time.Duration(float64(free-limit) / fastestCopy * float64(time.Second))
		select {
		case <-ctx.Done():
			return false
		case <-time.After(min(max(pause, minMarginPoll), maxMarginPoll)):
		}
		if _, now, err := b.Space(); err == nil {
			free = now
		}
	}
	return true
}
