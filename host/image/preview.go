package image

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"io"
)

// PreviewSize is how much of the start of an image Preview needs, in bytes.
const PreviewSize = 4 << 20

// Preview examines the start of an image that cannot be read at random, such as a compressed one. It returns the size of the disk, or 0,
// and the start of the disk, or nil, as far as the format allows.
func Preview(start []byte) (size int64, head []byte) {
	kind, _ := Of(bytes.NewReader(start), int64(len(start))) // reading from memory does not fail
	const most = 1 << 52
	little := binary.LittleEndian
	switch {
	case len(start) < sector:
	case kind == Raw:
		head = start[:min(len(start), HeadSize)]
	case kind == "qcow2":
		size = int64(min(binary.BigEndian.Uint64(start[24:]), most))
	case bytes.HasPrefix(start, []byte("KDMV")): // Virtual Disk Format 5.0, "Hosted Sparse Extents"
		const compressed, marker = 1 << 16, 12
		size = int64(min(little.Uint64(start[12:]), most)) * sector
		// A stream has its grains in order after the overhead, each behind a marker with its address ("Stream-Optimized Compressed").
		grain := start[min(min(little.Uint64(start[64:]), most)*sector, uint64(len(start))):]
		if len(grain) < marker || little.Uint32(start[8:])&compressed == 0 {
			break
		}
		if z, err := zlib.NewReader(bytes.NewReader(grain[marker:])); err == nil && little.Uint64(grain) == 0 {
			head, _ = io.ReadAll(io.LimitReader(z, HeadSize)) // the conversion reports damage
		}
	}
	return size, head
}
