package vhdtest

import (
	"bytes"
	"slices"
)

// SealVHD sets the checksum that a footer or a header has at this offset, and returns the structure.
func SealVHD(b []byte, at int) []byte {
	clear(b[at:][:4])
	var sum uint32
	for _, c := range b {
		sum += uint32(c)
	}
	copy(b[at:], be(^sum))
	return b
}

func (d *Disk) footer(kind int32, headerAt int64) []byte {
	const version, largestGeometry = int32(1 << 16), uint32(0xffff10ff)
	b := be("conectix", int32(2), version, headerAt, int32(0), "win ", version, "Wi2k", d.Size, d.Size, largestGeometry, kind, int32(0), d.ID)
	return SealVHD(padded(b, 512), 64)
}

// FixedVHD returns a disk without a parent as a fixed VHD.
func (d *Disk) FixedVHD() File {
	f := make(File, d.Size)
	for index := range d.blocks {
		copy(f[index*d.BlockSize:], d.payload(index))
	}
	return append(f, d.footer(2, -1)...)
}

// VHD returns the disk as a dynamic or differencing VHD.
func (d *Disk) VHD() File {
	const tableAt = 1536
	blocks := (d.Size + d.BlockSize - 1) / d.BlockSize
	table := padded(bytes.Repeat([]byte{0xff}, int(4*blocks)), 512)
	header := padded(be("cxsparse", int64(-1), int64(tableAt), int32(1<<16), int32(blocks), int32(d.BlockSize), int32(0), d.ParentID), 1024)
	footer := d.footer(3, 512)
	path := le(wide(d.ParentPath))
	if d.ParentPath != "" {
		footer = d.footer(4, 512)
		copy(header[576:], be("W2ru", int32(512), int32(len(path)), int32(0), int64(tableAt+len(table))))
	}
	f := slices.Concat(footer, SealVHD(header, 36), table, padded(path, 512))
	for _, index := range d.written() {
		copy(f[tableAt+4*index:], be(int32(len(f)/512)))
		bitmap := padded(make([]byte, d.BlockSize/512/8), 512)
		for at := range d.blocks[index] {
			bitmap[at/512/8] |= 1 << (7 - at/512%8)
		}
		f = append(append(f, bitmap...), d.payload(index)...)
	}
	return append(f, footer...)
}
