package witness

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"quorate/host/disk"
	"quorate/quorum"
)

// erasePiece is how many bytes Erase reads and writes at once.
const erasePiece = 1 << 20

// Erase overwrites a former witness of this cluster with zeros, and releases its LUN. It leaves any other LUN unchanged, and also
// the witness of a later incarnation. The label is erased last, so an interrupted call can be repeated. The caller must be sure
// that the LUN is not the cluster's witness, and will not become it meanwhile.
func Erase(ctx context.Context, lun disk.LUN, clusterID string, incarnation, node uint64) error {
	label := make([]byte, blockSize)
	place := OnLUN(lun, clusterID)
	if err := place.ReadHead(ctx, label); err != nil {
		return fmt.Errorf("read the beginning of %s: %w", lun.Info().URL, err)
	}
	if owner, has, labelled := decodeLabel(label); !labelled || owner != clusterID || has > incarnation {
		return nil
	}
	// The last host may not have stopped yet. Generation 0 is never hosted, so its key is free.
	held, err := place.Take(ctx, quorum.Beat{Host: node})
	if err != nil {
		return fmt.Errorf("take %s from the witness's last host: %w", lun.Info().URL, err)
	}
	log := JournalOptions(lun.Info(), clusterID, nobody)
	err = zeroRange(ctx, lun, log.Offset, log.Size)
	if err == nil {
		err = zeroRange(ctx, lun, labelOffset, logOffset)
	}
	if err := errors.Join(err, held.Release(ctx)); err != nil {
		return fmt.Errorf("erase the former witness on %s: %w", lun.Info().URL, err)
	}
	return nil
}

// zeroRange writes only where there is data, so that a thin LUN does not grow.
func zeroRange(ctx context.Context, lun disk.LUN, offset, size int64) error {
	zeros := make([]byte, erasePiece)
	found := make([]byte, erasePiece)
	for end := offset + size; offset < end; offset += erasePiece {
		n := min(erasePiece, end-offset)
		if err := retryOnAttention(func() error { return lun.ReadAt(ctx, found[:n], offset) }); err != nil {
			return err
		}
		if bytes.Equal(found[:n], zeros[:n]) {
			continue
		}
		if err := retryOnAttention(func() error { return lun.WriteAt(ctx, zeros[:n], offset) }); err != nil {
			return err
		}
	}
	return retryOnAttention(func() error { return lun.Flush(ctx) })
}

// RemoveLogsBefore removes the logs of earlier tenures. The tenure with this generation must have written a heartbeat.
func (s *Share) RemoveLogsBefore(ctx context.Context, generation uint64) error {
	return s.removeLogs(ctx, quorum.Beat{Generation: generation})
}
