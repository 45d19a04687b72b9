package vhd

// The states of a block (2.5.1.1). A sector bitmap is either notPresent or fullyPresent (2.5.1.2).
const (
	notPresent = 0
	undefined  = 1
	zero       = 2
	unmapped   = 3
	// unmappedDraft is reserved. Version 0.95 of the format had it for unmapped (block/vhdx.h of QEMU).
	unmappedDraft    = 5
	fullyPresent     = 6
	partiallyPresent = 7
)

const (
	batEntrySize = 8
	// sectorsPerChunk is the number of bits in a sector bitmap block (2.4).
	sectorsPerChunk = 8 * mib
)

// vhdxTable is the block allocation table. After the entries of each chunk it has one for the chunk's sector bitmap (2.5).
type vhdxTable struct {
	file           *File
	offset         int64
	blocksPerChunk int64
}

func (f *File) useBAT(region Extent) error {
	t := vhdxTable{f, region.Offset, sectorsPerChunk * int64(f.LogicalSector) / f.blockSize}
	last := t.entryOf(f.blocks() - 1)
	if f.HasParent() {
		last = t.bitmapEntryOf(f.blocks() - 1)
	}
	if (last+1)*batEntrySize > region.Length {
		return damaged("its block table is too small for its disk")
	}
	f.table = t
	return nil
}

func (t vhdxTable) entryOf(index int64) int64 { return index + index/t.blocksPerChunk }

func (t vhdxTable) bitmapEntryOf(index int64) int64 {
	return (index/t.blocksPerChunk+1)*(t.blocksPerChunk+1) - 1
}

func (vhdxTable) mask(sector int64) byte { return 1 << (sector % 8) }

// parseBATEntry splits an entry (2.5.1).
func parseBATEntry(b []byte) (state byte, offset int64) {
	return b[0] & 7, bounded(little.Uint64(b) &^ (mib - 1))
}

func (t vhdxTable) visit(first, end int64, do func(int64, block) error) error {
	base := t.entryOf(first)
	entries, err := read(t.file.content, t.offset+base*batEntrySize, (t.entryOf(end-1)+1-base)*batEntrySize)
	for index := first; index < end && err == nil; index++ {
		switch state, offset := parseBATEntry(entries[(t.entryOf(index)-base)*batEntrySize:]); {
		case state == notPresent:
		case state == undefined, state == zero, state == unmapped, state == unmappedDraft: // zeros are right for each of them
			err = do(index, block{isZero: true})
		case state == fullyPresent && offset != 0:
			err = do(index, block{data: offset})
		case state == partiallyPresent && offset != 0 && t.file.HasParent():
			b := block{data: offset}
			if b.bitmap, err = t.bitmapOf(index); err == nil {
				err = do(index, b)
			}
		default:
			err = damaged("block %d has the state %d and the offset %d", index, state, offset)
		}
	}
	return err
}

// bitmapOf returns where the file has the bits of a block's sectors.
func (t vhdxTable) bitmapOf(index int64) (int64, error) {
	entry, err := read(t.file.content, t.offset+t.bitmapEntryOf(index)*batEntrySize, batEntrySize)
	if err != nil {
		return 0, err
	}
	state, offset := parseBATEntry(entry)
	if state != fullyPresent || offset == 0 {
		return 0, damaged("block %d lacks its sector bitmap", index)
	}
	return offset + index%t.blocksPerChunk*(mib/t.blocksPerChunk), nil
}
