// Package witness arbitrates the witness: one node at a time hosts the voter whose log is stored on a LUN
// (lun.go) or in a directory on a share (share.go), called its place. A host holds the place, increments a
// counter in the heartbeat block, and runs the voter, which sends no message until a write to the block has
// succeeded. The other nodes read the block, and take over from a host whose counter stops (package quorum
// decides when).
//
// node/clusterd calls it, and provides the place and the voter. It knows nothing of raft.
//
// Layout: a label at offset 0, the heartbeat block at 4096. On a LUN the voter's log (host/disk/journal) begins at
// 1 MiB; on a share each generation has a file.
//
// Caveats: the log is read only after the old host can no longer change it. Each takeover has its own
// generation. After any error, the host stops the voter and starts over by reading the place, because the
// effect of a failed write is unknown.
package witness

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"quorate/host/disk"
	"quorate/host/disk/journal"
	"quorate/quorum"
)

// Positions, in bytes.
const (
	blockSize   = 4096
	labelOffset = 0
	beatOffset  = 4096
	logOffset   = 1 << 20
	maxLogSize  = 128 << 20
)

const (
	labelMagic = "QRTWITN1"
	beatMagic  = "QRTBEAT1"
)

// ErrSuperseded means that the LUN belongs to a higher incarnation of the cluster: quorum was
// forced on other nodes, and this node's state is older.
var ErrSuperseded = errors.New("the witness belongs to a later incarnation of the cluster: quorum was forced")

// ErrLater means that the LUN or share holds a newer witness, which this node does not know yet. The node
// must not take it over: its voter would find no log of its own, and would overwrite the newer witness's.
var ErrLater = errors.New("the LUN or share holds a newer witness of the cluster, which this node does not know yet")

// ErrForeign means that the LUN contains something that does not belong to this cluster.
var ErrForeign = errors.New("it contains other data")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// JournalOptions returns the location of a voter's log on a LUN.
func JournalOptions(info disk.Info, clusterID string, voter uint64) journal.Options {
	size := min(info.Size-logOffset, maxLogSize) / blockSize * blockSize
	return journal.Options{Offset: logOffset, Size: size, Owner: owner(clusterID, voter)}
}

// owner identifies a voter's log. Two incarnations of a cluster may each have a voter with the same
// number; see needsNewLog.
func owner(clusterID string, voter uint64) string { return fmt.Sprintf("%s/%d", clusterID, voter) }

// nobody is the owner of a log that belongs to no voter.
const nobody = 0

// Key is the reservation key of one takeover: cluster, node and generation.
func Key(clusterID string, node, generation uint64) disk.Key {
	tag := crc32.Checksum([]byte(clusterID), castagnoli)
	return disk.Key(uint64(tag)<<32 | (node&0xffff)<<16 | generation&0xffff)
}

// Format makes a LUN the witness of a cluster. If the LUN contains anything else, it returns
// ErrForeign, unless force is given.
func Format(ctx context.Context, lun disk.LUN, clusterID string, incarnation uint64, force bool) error {
	if _, err := Free(ctx, lun, clusterID); err != nil && (!force || !errors.Is(err, ErrForeign)) {
		return err
	}
	head := make([]byte, logOffset)
	copy(head[labelOffset:], encodeLabel(clusterID, incarnation))
	copy(head[beatOffset:], encodeBeat(quorum.Beat{}))
	if err := retryOnAttention(func() error { return lun.WriteAt(ctx, head, 0) }); err != nil {
		return fmt.Errorf("write the label of the witness LUN %s: %w", lun.Info().URL, err)
	}
	return retryOnAttention(func() error { return lun.Flush(ctx) })
}

// Free returns ErrForeign if a LUN contains anything but an old witness of this cluster. was reports whether
// it contains such a witness.
func Free(ctx context.Context, lun disk.LUN, clusterID string) (was bool, err error) {
	head := make([]byte, logOffset)
	if err := retryOnAttention(func() error { return lun.ReadAt(ctx, head, 0) }); err != nil {
		return false, fmt.Errorf("read the witness LUN %s: %w", lun.Info().URL, err)
	}
	owner, _, labelled := decodeLabel(head)
	switch {
	case labelled && owner == clusterID:
		return true, nil
	case labelled:
		return false, fmt.Errorf("cannot use %s as the witness: %w: it is the witness of cluster %s; "+
			"remove it there, or use --force if that cluster no longer exists", lun.Info().URL, ErrForeign, owner)
	case len(bytes.Trim(head, "\x00")) != 0:
		return false, fmt.Errorf("cannot use %s as the witness: %w: its first megabyte is not empty; use --force to overwrite it",
			lun.Info().URL, ErrForeign)
	}
	return false, nil
}

// ClusterOf returns the identity of the cluster whose witness is on a LUN, or an empty text.
func ClusterOf(ctx context.Context, lun disk.LUN) (string, error) {
	head := make([]byte, blockSize)
	if err := retryOnAttention(func() error { return lun.ReadAt(ctx, head, labelOffset) }); err != nil {
		return "", fmt.Errorf("read the beginning of %s: %w", lun.Info().URL, err)
	}
	id, _, _ := decodeLabel(head)
	return id, nil
}

// Clear removes every key from a LUN and clears its beginning, regardless of its previous owner.
func Clear(ctx context.Context, lun disk.LUN, own disk.Key) error {
	for _, r := range []disk.ReserveOut{{Action: disk.RegisterIgnore, ServiceKey: own}, {Action: disk.Clear, Key: own}} {
		if err := retryOnAttention(func() error { return lun.Reserve(ctx, r) }); err != nil {
			return err
		}
	}
	return retryOnAttention(func() error { return lun.WriteAt(ctx, make([]byte, logOffset), 0) })
}

// incarnationAt is the position of the cluster's incarnation in the label.
const incarnationAt = 1024

func encodeLabel(clusterID string, incarnation uint64) []byte {
	b := make([]byte, blockSize)
	copy(b, labelMagic)
	b[12] = byte(len(clusterID))
	copy(b[13:], clusterID)
	binary.LittleEndian.PutUint64(b[incarnationAt:], incarnation)
	binary.LittleEndian.PutUint32(b[8:], crc32.Checksum(b[12:], castagnoli))
	return b
}

func decodeLabel(b []byte) (clusterID string, incarnation uint64, ok bool) {
	if string(b[:8]) != labelMagic || binary.LittleEndian.Uint32(b[8:]) != crc32.Checksum(b[12:blockSize], castagnoli) {
		return "", 0, false
	}
	return string(b[13:][:b[12]]), binary.LittleEndian.Uint64(b[incarnationAt:]), true
}

func encodeBeat(beat quorum.Beat) []byte {
	b := make([]byte, blockSize)
	copy(b, beatMagic)
	binary.LittleEndian.PutUint64(b[16:], beat.Generation)
	binary.LittleEndian.PutUint64(b[24:], beat.Host)
	binary.LittleEndian.PutUint64(b[32:], beat.Counter)
	if beat.Released {
		b[40] = 1
	}
	binary.LittleEndian.PutUint64(b[48:], beat.Voter)
	binary.LittleEndian.PutUint64(b[56:], beat.Incarnation)
	binary.LittleEndian.PutUint32(b[8:], crc32.Checksum(b[16:], castagnoli))
	return b
}

func decodeBeat(b []byte) (quorum.Beat, error) {
	if string(b[:8]) != beatMagic || binary.LittleEndian.Uint32(b[8:]) != crc32.Checksum(b[16:blockSize], castagnoli) {
		return quorum.Beat{}, fmt.Errorf("the heartbeat block is damaged")
	}
	return quorum.Beat{
		Generation: binary.LittleEndian.Uint64(b[16:]), Host: binary.LittleEndian.Uint64(b[24:]),
		Counter: binary.LittleEndian.Uint64(b[32:]), Released: b[40] == 1,
		Voter: binary.LittleEndian.Uint64(b[48:]), Incarnation: binary.LittleEndian.Uint64(b[56:]),
	}, nil
}

// attentions limits how often a command is repeated after a UNIT ATTENTION.
const attentions = 4

// retryOnAttention repeats a command that was not executed because of a UNIT ATTENTION.
func retryOnAttention(do func() error) error {
	var err error
	for range attentions {
		var ua *disk.AttentionError
		if err = do(); !errors.As(err, &ua) {
			return err
		}
	}
	return err
}

// IncarnationAt returns the latest incarnation of a cluster that has taken a place.
func IncarnationAt(ctx context.Context, place Place, clusterID string) (uint64, error) {
	b := make([]byte, 2*blockSize)
	if err := place.ReadHead(ctx, b); err != nil {
		return 0, err
	}
	owner, incarnation, labelled := decodeLabel(b[labelOffset:])
	if !labelled || owner != clusterID {
		return 0, fmt.Errorf("%w: it is not the witness of this cluster", ErrForeign)
	}
	return incarnation, nil
}

// readHead reads label and heartbeat, and rejects a place that does not belong to clusterID, or belongs to a
// later incarnation. old reports that the place belongs to an earlier incarnation.
func readHead(ctx context.Context, place Place, clusterID string, incarnation uint64) (beat quorum.Beat, old bool, err error) {
	b := make([]byte, 2*blockSize)
	if err := place.ReadHead(ctx, b); err != nil {
		return quorum.Beat{}, false, err
	}
	owner, has, ok := decodeLabel(b[labelOffset:])
	switch {
	case !ok:
		return quorum.Beat{}, false, fmt.Errorf("%w: it has no witness label", ErrForeign)
	case owner != clusterID:
		return quorum.Beat{}, false, fmt.Errorf("%w: it is the witness of cluster %s", ErrForeign, owner)
	case has > incarnation:
		return quorum.Beat{}, false, fmt.Errorf("%w: incarnation %d, but this node has %d", ErrSuperseded, has, incarnation)
	}
	beat, err = decodeBeat(b[beatOffset:])
	return beat, has < incarnation, err
}
