package vhd

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"uuid"
)

// The numbers of sections in the files vhdx*.go are those of [MS-VHDX], revision 8.0.

// The region table and the metadata table have the same limits (2.2.3.1 and 2.6.1.1).
const (
	tableSize       = 64 * kib
	tableEntrySize  = 32
	maxTableEntries = 2047
)

var (
	little     = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	batRegion      = uuid.MustParse("2DC27766-F623-4200-9D64-115E9BFD4A08")
	metadataRegion = uuid.MustParse("8B7CA206-4790-4B9A-B8FE-575F050F886E")
)

// guidAt reads a GUID, whose first three fields are little-endian.
func guidAt(b []byte) uuid.UUID {
	id := uuid.UUID(b[:16])
	slices.Reverse(id[:4])
	slices.Reverse(id[4:6])
	slices.Reverse(id[6:8])
	return id
}

// isIntact checks a structure that begins with a signature and a checksum.
func isIntact(b []byte, signature string) bool {
	sum := crc32.Checksum([]byte(signature+"\x00\x00\x00\x00"), castagnoli)
	return string(b[:4]) == signature && crc32.Update(sum, castagnoli, b[8:]) == little.Uint32(b[4:])
}

func (f *File) openVHDX() error {
	header, err := f.currentHeader()
	if err != nil {
		return err
	}
	f.id = guidAt(header[32:]) // DataWriteGuid
	logID := guidAt(header[48:])
	logVersion := little.Uint16(header[64:])
	log := Extent{bounded(little.Uint64(header[72:])), int64(little.Uint32(header[68:]))}
	if version := little.Uint16(header[66:]); version != 1 || logID != uuid.Nil() && logVersion != 0 {
		return damaged("version %d with a log of version %d is unknown", version, logVersion)
	}
	if logID != uuid.Nil() {
		if err := f.replay(log, logID); err != nil {
			return err
		}
	}
	f.structures = []Extent{{0, mib}, log}
	bat, metadata, err := f.readRegions()
	if err != nil {
		return err
	}
	if err := f.readMetadata(metadata); err != nil {
		return err
	}
	return f.useBAT(bat)
}

// currentHeader returns the newer of the intact headers (2.2.2).
func (f *File) currentHeader() (current []byte, err error) {
	for _, at := range []int64{64 * kib, 128 * kib} {
		h, err := read(f.content, at, 4*kib)
		switch {
		case err != nil:
			return nil, err
		case !isIntact(h, "head"):
		case current == nil || little.Uint64(h[8:]) > little.Uint64(current[8:]):
			current = h
		// Disk2vhd writes the same header twice (vhdx_parse_header in block/vhdx.c of QEMU).
		case little.Uint64(h[8:]) == little.Uint64(current[8:]) && !bytes.Equal(h, current):
			return nil, damaged("its headers differ, and neither is newer")
		}
	}
	if current == nil {
		return nil, damaged("neither of its headers is intact")
	}
	return current, nil
}

// regionEntries returns the entries of the first intact region table (2.2.3.1).
func (f *File) regionEntries() ([]byte, error) {
	for _, at := range []int64{192 * kib, 256 * kib} {
		table, err := read(f.content, at, tableSize)
		if err != nil {
			return nil, err
		}
		if count := little.Uint32(table[8:]); isIntact(table, "regi") && count <= maxTableEntries {
			return table[16:][:count*tableEntrySize], nil
		}
	}
	return nil, damaged("neither of its region tables is intact")
}

// readRegions finds the two regions that every file has (2.2.3.2).
func (f *File) readRegions() (bat, metadata Extent, err error) {
	entries, err := f.regionEntries()
	if err != nil {
		return bat, metadata, err
	}
	for e := range slices.Chunk(entries, tableEntrySize) {
		region := Extent{bounded(little.Uint64(e[16:])), int64(little.Uint32(e[24:]))}
		f.structures = append(f.structures, region)
		switch id := guidAt(e); {
		case id == batRegion:
			bat = region
		case id == metadataRegion:
			metadata = region
		case e[28]&1 != 0:
			return bat, metadata, damaged("it requires the unknown region %s", id)
		}
	}
	return bat, metadata, f.checkLayout(f.structures)
}
