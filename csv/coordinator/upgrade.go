package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"

	"go.uber.org/zap"

	"quorate/csv/volume"
)

// ErrUpgradeRefused means that a request needs version 2 of the volume format, which a node could not read.
var ErrUpgradeRefused = errors.New("the volume cannot get format version 2 yet")

// checkUpgradeLocked returns ErrUpgradeRefused unless the volume has version 2 of the format, or may get it.
// The database's format does not suffice to decide that: a node's noded can be older than its clusterd.
func (c *Coordinator) checkUpgradeLocked() error {
	if c.v.Label().Large {
		return nil
	}
	if len(c.awaited) > 0 {
		return fmt.Errorf("%w: not all nodes have reconnected to its coordinator: try again", ErrUpgradeRefused)
	}
	for _, n := range slices.Sorted(maps.Keys(c.sessions)) {
		if s := c.sessions[n]; !s.gone && !s.readsLarge {
			return fmt.Errorf("%w: node %d runs an earlier version of noded: run `systemctl restart noded` there", ErrUpgradeRefused, n)
		}
	}
	return nil
}

// admitFileSize returns EFBIG unless a file may have size bytes. It upgrades the volume when the first file
// exceeds the limit of version 1.
func (r *request) admitFileSize(ino uint64, size int64) error {
	if size > volume.MaxLargeFileSize {
		return fmt.Errorf("inode %d cannot have %d bytes, which is more than 64 TiB: %w", ino, size, syscall.EFBIG)
	}
	if size <= volume.MaxFileSize || r.v.Label().Large {
		return nil
	}
	if err := r.checkUpgradeLocked(); err != nil {
		r.log.Warn("refused a file of more than 8 TiB", zap.Uint64("inode", ino), zap.Int64("size", size), zap.Error(err))
		return fmt.Errorf("inode %d cannot have %d bytes, which is more than 8 TiB: %w: %w", ino, size, err, syscall.EFBIG)
	}
	ctx, cancel := context.WithTimeout(r.ctx, zeroTimeout)
	defer cancel()
	if err := r.v.Upgrade(ctx); err != nil {
		return r.handleDeviceError(err)
	}
	r.log.Info("upgraded to format version 2 for a file of more than 8 TiB", zap.Uint64("inode", ino))
	return nil
}
