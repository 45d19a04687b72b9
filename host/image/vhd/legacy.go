package vhd

import (
	"encoding/binary"
	"slices"
	"uuid"
)

// This file reads VHD, the format up to Windows Server 2008 R2. The titles in quotes are sections of Microsoft's Virtual Hard Disk Image
// Format Specification, version 1.0.

const (
	vhdSector         = 512
	footerSize        = 512
	footerCookie      = "conectix"
	dynamicHeaderSize = 1024
	vhdEntrySize      = 4
	// maxVHDBlocks is above the 2040 GiB of the largest disk, in the smallest blocks that are in use, of 512 KiB.
	maxVHDBlocks = 8 << 20
)

var big = binary.BigEndian

// hasChecksum checks the complement of the sum of all other bytes ("Checksum").
func hasChecksum(b []byte, at int) bool {
	var sum uint32
	for _, c := range slices.Concat(b[:at], b[at+4:]) {
		sum += uint32(c)
	}
	return ^sum == big.Uint32(b[at:])
}

// readFooter returns the footer, or else the copy with which a file begins unless it is fixed ("Hard Disk Footer Format").
func (f *File) readFooter(hasCopy bool) ([]byte, error) {
	footer, err := read(f.content, (f.length-1)/footerSize*footerSize, (f.length-1)%footerSize+1)
	if err != nil {
		return nil, err
	}
	isFooter := len(footer) >= footerSize-1 && string(footer[:8]) == footerCookie // one byte shorter before 2004
	if isFooter && hasChecksum(footer, 64) {
		return footer, nil
	} else if !isFooter && !hasCopy {
		return nil, ErrOtherFormat
	}
	if footer, err = read(f.content, 0, footerSize); err == nil && (!hasCopy || !hasChecksum(footer, 64)) {
		err = damaged("its footer is not intact")
	}
	return footer, err
}

func (f *File) openVHD(hasCopy bool) error {
	const fixed, dynamic, differencing = 2, 3, 4 // "Disk Type"
	footer, err := f.readFooter(hasCopy)
	if err != nil {
		return err
	}
	f.Size = bounded(big.Uint64(footer[48:]))
	f.id = uuid.UUID(footer[68:84])
	f.LogicalSector = vhdSector
	f.PhysicalSector = vhdSector
	switch kind := big.Uint32(footer[60:]); {
	case f.Size == 0 || f.Size > maxDiskSize || f.Size%vhdSector != 0 || kind == fixed && f.Size >= f.length:
		return damaged("its disk has %d bytes", f.Size)
	case kind == fixed:
		f.blockSize = f.Size
		f.table = fixedTable{}
		return nil
	case kind == dynamic, kind == differencing:
		return f.readDynamicHeader(bounded(big.Uint64(footer[16:])), kind == differencing)
	default:
		return damaged("its type %d is unknown", kind)
	}
}

// readDynamicHeader follows "Dynamic Disk Header Format".
func (f *File) readDynamicHeader(at int64, hasParent bool) error {
	header, err := read(f.content, at, dynamicHeaderSize)
	if err != nil {
		return err
	}
	f.blockSize = int64(big.Uint32(header[32:]))
	switch {
	case string(header[:8]) != "cxsparse" || !hasChecksum(header, 36):
		return damaged("its header is not intact")
	case !isPowerOfTwo(f.blockSize) || f.blockSize < 4*kib || f.blocks() > maxVHDBlocks:
		return damaged("its blocks have %d bytes", f.blockSize)
	case f.blocks() > int64(big.Uint32(header[28:])):
		return damaged("its block table is too small for its disk")
	}
	table := Extent{bounded(big.Uint64(header[16:])), f.blocks() * vhdEntrySize}
	f.table = vhdTable{f, table.Offset}
	f.structures = []Extent{{0, footerSize}, {at, dynamicHeaderSize}, table}
	if err := f.checkLayout(f.structures); err != nil || !hasParent {
		return err
	}
	return f.readParent(header)
}

// readParent reads the "Parent Locator Entries" of Windows, and the "Parent Unicode Name". The parent's time stamp is ignored,
// because a copy changes it.
func (f *File) readParent(header []byte) error {
	const locators, locatorSize, maxPath = 8, 24, 64 * kib
	f.parentIDs = []uuid.UUID{uuid.UUID(header[40:56])}
	var paths []string
	for _, platform := range []string{"W2ru", "W2ku"} { // relative and absolute
		for e := range slices.Chunk(header[576:][:locators*locatorSize], locatorSize) {
			if string(e[:4]) != platform {
				continue
			}
			path, err := read(f.content, bounded(big.Uint64(e[16:])), min(int64(big.Uint32(e[8:])), maxPath))
			if err != nil {
				return err
			}
			paths = append(paths, fromUTF16(path, little))
		}
	}
	paths = append(paths, fromUTF16(header[64:576], big))
	f.ParentPaths = slices.DeleteFunc(paths, func(path string) bool { return path == "" })
	if !f.HasParent() {
		return damaged("it does not name its parent")
	}
	return nil
}

// vhdTable follows "Block Allocation Table and Data Blocks". Each block begins with its bitmap.
type vhdTable struct {
	file   *File
	offset int64
}

func (vhdTable) mask(sector int64) byte { return 0x80 >> (sector % 8) }

func (t vhdTable) visit(first, end int64, do func(int64, block) error) error {
	const unused = 1<<32 - 1
	bitmapSize := divideUp(t.file.blockSize/vhdSector, 8*vhdSector) * vhdSector
	entries, err := read(t.file.content, t.offset+first*vhdEntrySize, (end-first)*vhdEntrySize)
	for index := first; index < end && err == nil; index++ {
		if sector := int64(big.Uint32(entries[(index-first)*vhdEntrySize:])); sector != unused {
			err = do(index, block{bitmap: sector * vhdSector, data: sector*vhdSector + bitmapSize})
		}
	}
	return err
}

// fixedTable describes a fixed VHD as one block at the start of the file.
type fixedTable struct{}

func (fixedTable) mask(int64) byte { return 0 }

func (fixedTable) visit(_, _ int64, do func(int64, block) error) error { return do(0, block{}) }
