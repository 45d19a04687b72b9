package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"quorate/cluster/rules/series"
	"quorate/internal/catalog"
)

// A segment has two files, named by the seconds of its tier's step and by its first period. STEP-PERIOD.data has the frames, and
// STEP-PERIOD.index has an entry for each, with these little-endian fields:
//
//	2 bytes  the period, counted from the first one
//	2 bytes  the minutes that the frame covers
//	8 bytes  the node
//	8 bytes  the offset in the data file
//	4 bytes  the size
//	4 bytes  the frame's CRC-32C
//	4 bytes  the CRC-32C of the fields above
const (
	dataSuffix  = ".data"
	indexSuffix = ".index"
	entrySize   = 32
)

func (id segmentID) fileName() string {
	return fmt.Sprintf("%d-%d", int(id.Tier.Step().Seconds()), id.Number)
}

// parseFileName is the inverse of fileName.
func parseFileName(name string) (id segmentID, valid bool) {
	var seconds int
	if _, err := fmt.Sscanf(name, "%d-%d", &seconds, &id.Number); err != nil {
		return id, false
	}
	for _, id.Tier = range series.Tiers {
		if id.fileName() == name {
			return id, isValid(id.first()) && id.Number%segmentPeriods == 0
		}
	}
	return id, false
}

// isValid reports whether a period from a file or another node has a known tier, and a time that can be computed.
func isValid(p series.Period) bool { return p.Tier <= series.Days && p.Number >= 0 && p.Number < 1<<40 }

func (s *Store) pathOf(id segmentID, suffix string) string {
	return filepath.Join(s.dir, id.fileName()+suffix)
}

func encodeEntry(f *frameInfo, offset int64) []byte {
	entry := binary.LittleEndian.AppendUint16(make([]byte, 0, entrySize), uint16(f.period.Number%segmentPeriods))
	entry = binary.LittleEndian.AppendUint16(entry, uint16(f.minutes))
	entry = binary.LittleEndian.AppendUint64(entry, f.node)
	entry = binary.LittleEndian.AppendUint64(entry, uint64(offset))
	entry = binary.LittleEndian.AppendUint32(entry, f.size)
	entry = binary.LittleEndian.AppendUint32(entry, f.sum)
	return binary.LittleEndian.AppendUint32(entry, crc32.Checksum(entry, castagnoli))
}

// decodeIndex returns the valid entries of an index file.
func decodeIndex(id segmentID, index []byte) (frames []*frameInfo) {
	le := binary.LittleEndian
	for ; len(index) >= entrySize; index = index[entrySize:] {
		f := &frameInfo{
			period: id.first().Plus(int64(le.Uint16(index))), minutes: uint32(le.Uint16(index[2:])), node: le.Uint64(index[4:]),
			offset: int64(le.Uint64(index[12:])), size: le.Uint32(index[20:]), sum: le.Uint32(index[24:]),
		}
		intact := le.Uint32(index[28:]) == crc32.Checksum(index[:28], castagnoli)
		if intact && segmentOf(f.period) == id && f.size <= maxFrame && f.offset >= 0 {
			frames = append(frames, f)
		}
	}
	return frames
}

// disk is what a store uses its files through. Tests make it fail and hang.
type disk interface {
	// writeAt creates the file and its directory if they are missing.
	writeAt(path string, data []byte, offset int64) error
	open(path string) (*os.File, error)
}

// minFree is the free space below which the history is not written, in bytes. The rest is left to raft's log, without which the node
// cannot take part in its cluster.
const minFree = 512 << 20

type systemDisk struct{}

func (systemDisk) writeAt(path string, data []byte, offset int64) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	var fs unix.Statfs_t
	if unix.Statfs(filepath.Dir(path), &fs) == nil && fs.Blocks > 0 && int64(fs.Bavail)*fs.Bsize < minFree {
		return catalog.HistoryDiskFull.Err(int64(minFree))
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, offset)
	return errors.Join(err, f.Close())
}

func (systemDisk) open(path string) (*os.File, error) { return os.Open(path) }
