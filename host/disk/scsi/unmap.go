package scsi

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"quorate/host/disk"
)

const (
	// unmapPatience is the timeout of an UNMAP, the same as in Linux (SD_TIMEOUT in drivers/scsi/sd.h). An
	// array may need much longer for it than for a write.
	unmapPatience = 30 * time.Second
	// maxUnmapRanges keeps the parameter list within 512 bytes, which every transport carries.
	maxUnmapRanges = 31
	// maxGranularity is in bytes. Known arrays have granules of some MiB.
	maxGranularity = 1 << 30
)

var _ disk.Unmapper = (*Unit)(nil)

// UnmapLimits implements disk.Unmapper. It decides as sd_read_block_limits in Linux's drivers/scsi/sd.c does.
func (u *Unit) UnmapLimits(ctx context.Context) (disk.UnmapLimits, error) {
	capacity := make([]byte, 32)
	cdb := make([]byte, 16)
	cdb[0] = 0x9e
	cdb[1] = 0x10
	cdb[13] = byte(len(capacity))
	n, err := Run(ctx, u.t, "READ CAPACITY (16)", Command{CDB: cdb, Direction: In, Data: capacity})
	if err != nil && fatal(err) {
		return disk.UnmapLimits{}, u.wrapError("read the provisioning of", err)
	}
	var pages [2][]byte
	for i, code := range []byte{0xb0, 0xb2} {
		p, err := inquiry(ctx, u.t, int(code))
		if err != nil && fatal(err) {
			return disk.UnmapLimits{}, u.wrapError("read the provisioning of", err)
		}
		pages[i] = page(p, code)
	}
	return parseUnmapLimits(capacity[:n], pages[0], pages[1], int64(u.info.BlockSize))
}

// parseUnmapLimits reads the data of READ CAPACITY (16), and the bodies of the Block Limits and Logical Block
// Provisioning VPD pages (SBC-3), which are empty if the unit lacks them.
func parseUnmapLimits(capacity, limits, provisioning []byte, blockSize int64) (disk.UnmapLimits, error) {
	unsupported := func(format string, a ...any) (disk.UnmapLimits, error) {
		return disk.UnmapLimits{}, fmt.Errorf("%s: %w", fmt.Sprintf(format, a...), disk.ErrUnsupported)
	}
	switch {
	case len(capacity) < 15 || capacity[14]&0x80 == 0:
		return unsupported("the LUN is not thinly provisioned (LBPME=0)")
	case len(provisioning) >= 2 && provisioning[1]&0x80 == 0:
		return unsupported("the LUN has no UNMAP command (LBPU=0 in VPD page 0xB2)")
	case len(limits) < 32:
		return unsupported("the LUN reports no limits for UNMAP (VPD page 0xB0)")
	}
	field := func(at int) int64 { return int64(binary.BigEndian.Uint32(limits[at:])) }
	// 0xffffffff means that there is no limit. As a number of blocks, it also is the most that a range can have.
	blocks := field(16)
	ranges := field(20)
	granule := max(1, field(24))
	switch {
	case blocks == 0 || ranges == 0:
		return unsupported("the LUN allows no blocks in an UNMAP (VPD page 0xB0)")
	case granule*blockSize > maxGranularity:
		return unsupported("the LUN frees space in units of %d bytes, but at most %d are supported", granule*blockSize, maxGranularity)
	}
	l := disk.UnmapLimits{MaxBytes: blocks * blockSize, MaxRanges: int(min(ranges, maxUnmapRanges)), Granularity: granule * blockSize}
	if limits[28]&0x80 != 0 { // UGAVALID
		l.Alignment = field(28) & math.MaxInt32 % granule * blockSize
	}
	return l, nil
}

// Unmap sends one UNMAP (SBC-3, UNMAP command and UNMAP parameter list).
func (u *Unit) Unmap(ctx context.Context, ranges []disk.Range) error {
	if len(ranges) > maxUnmapRanges {
		return fmt.Errorf("unmap %d ranges of %s: one command takes at most %d", len(ranges), u.info.URL, maxUnmapRanges)
	}
	blockSize := int64(u.info.BlockSize)
	list := make([]byte, 8, 8+16*len(ranges))
	for _, r := range ranges {
		if r.Length <= 0 || r.Length/blockSize > math.MaxUint32 {
			return fmt.Errorf("unmap %d bytes of %s: a range has 1 to %d blocks", r.Length, u.info.URL, uint32(math.MaxUint32))
		}
		if err := u.within(ctx, r.Offset, int(r.Length)); err != nil {
			return err
		}
		list = binary.BigEndian.AppendUint64(list, uint64(r.Offset/blockSize))
		list = binary.BigEndian.AppendUint32(list, uint32(r.Length/blockSize))
		list = append(list, 0, 0, 0, 0)
	}
	binary.BigEndian.PutUint16(list, uint16(len(list)-2))
	binary.BigEndian.PutUint16(list[2:], uint16(len(list)-8))
	cdb := make([]byte, 10)
	cdb[0] = 0x42
	binary.BigEndian.PutUint16(cdb[7:], uint16(len(list)))
	_, err := Run(ctx, u.t, "UNMAP", Command{CDB: cdb, Direction: Out, Data: list, Patience: unmapPatience})
	return u.wrapError("unmap space of", err)
}
