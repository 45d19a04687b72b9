package foreign

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// The layout of HyperVStorage, the key-value format of .vmcx and .VMRS files. The sections that comments name are those of
// support/hvs_file/FORMAT.md in Microsoft's OpenVMM.
const (
	hvsSignature        = "\x14\x20\x28\x01"
	hvsObjectsSignature = 0x01110001
	hvsKeysSignature    = 2

	hvsPage        = 4096
	hvsHeaderSize  = 46
	hvsObjectSize  = 18
	hvsTableHeader = 10
	hvsEntryHeader = 21

	hvsObjectTable = 1
	hvsKeyTable    = 2

	// hvsMaxRead limits one table or value, and hvsMaxTotal all that is read of a file. A saved state has about 70 bytes of tables for each
	// MiB of memory.
	hvsMaxRead  = MaxText
	hvsMaxTotal = 128 << 20
)

// The types of entries ("Key Types").
const (
	hvsFree   = 1
	hvsInt    = 3
	hvsUint   = 4
	hvsDouble = 5
	hvsString = 6
	hvsArray  = 7
	hvsBool   = 8
	hvsNode   = 9
)

var littleEndian = binary.LittleEndian

// hvsFile reads the tables of a file.
type hvsFile struct {
	r    io.ReaderAt
	size int64
	// budget is the number of bytes that may still be read. It ends cycles of tables, and many references to one large object.
	budget  int64
	version uint32
	// interrupted is set if the replay log has changes that may be missing from the tables.
	interrupted bool
}

// hvsTable is a key table.
type hvsTable struct {
	index, sequence uint16
	entries         []hvsEntry
}

// hvsPlace identifies an entry. The zero value is the root.
type hvsPlace struct {
	table  uint16
	offset uint32
}

type hvsEntry struct {
	place, parent hvsPlace
	kind          byte
	name          string
	sequence      uint32
	// data is the value, or its size and offset if inObject is set.
	data     []byte
	inObject bool
}

// isHVS recognises the format by either copy of its header.
func isHVS(data []byte) bool {
	second := data[min(len(data), hvsPage):]
	return bytes.HasPrefix(data, []byte(hvsSignature)) || isHVSHeader(second)
}

func isHVSHeader(b []byte) bool {
	return len(b) >= hvsHeaderSize && bytes.HasPrefix(b, []byte(hvsSignature)) && hasChecksum(b[:hvsHeaderSize], 4)
}

// hasChecksum verifies a structure that has its own CRC-32 at an offset ("Checksum Algorithm").
func hasChecksum(b []byte, at int) bool {
	return crc32.ChecksumIEEE(slices.Concat(b[:at], make([]byte, 4), b[at+4:])) == littleEndian.Uint32(b[at:])
}

// isNewer compares sequence numbers, which wrap around.
func isNewer(a, b uint16) bool { return int16(a-b) > 0 }

func errHVS(format string, a ...any) error {
	return fmt.Errorf("the file of Hyper-V is damaged or incomplete (%s): copy it again while the VM is off", fmt.Sprintf(format, a...))
}

// openHVS reads the newer of the valid headers ("File Header").
func openHVS(r io.ReaderAt, size int64) (*hvsFile, error) {
	f := &hvsFile{r: r, size: size, budget: 2 * min(size, hvsMaxTotal/2)}
	both, err := f.read(0, 2*hvsPage)
	if err != nil {
		return nil, err
	}
	var header []byte
	for h := range slices.Chunk(both, hvsPage) {
		if isHVSHeader(h) && (header == nil || isNewer(littleEndian.Uint16(h[8:]), littleEndian.Uint16(header[8:]))) {
			header = h
		}
	}
	if header == nil {
		return nil, errHVS("neither header is valid")
	}
	f.version = littleEndian.Uint32(header[10:])
	if major := f.version >> 8; major != 3 && major != 4 {
		return nil, fmt.Errorf("the file of Hyper-V has the format %d.%d, but only 3 and 4 can be read: "+
			"copy the VM's disks to another directory, and import them alone", major, f.version&0xff)
	}
	// FORMAT.md does not give the layout of the log. Its header is a signature, a checksum and the number of entries (c_hyperv.py of
	// dissect.hypervisor).
	log, err := f.read(littleEndian.Uint64(header[26:]), 12)
	if err != nil {
		return nil, err
	}
	f.interrupted = littleEndian.Uint32(log[8:]) != 0
	return f, nil
}

func (f *hvsFile) read(offset uint64, length int64) ([]byte, error) {
	if length > f.size || offset > uint64(f.size-length) {
		return nil, errHVS("it has %d bytes, but refers to %d bytes at %d", f.size, length, offset)
	}
	f.budget -= max(length, hvsPage/8) // small reads take time too
	if length > hvsMaxRead || f.budget < 0 {
		return nil, errHVS("its tables overlap or are too large")
	}
	b := make([]byte, length)
	_, err := io.ReadFull(io.NewSectionReader(f.r, int64(offset), length), b)
	return b, err
}

// visitTables calls visit for each key table, until it returns false ("Object Tables").
func (f *hvsFile) visitTables(visit func(hvsTable) bool) error {
	for queue := []uint64{2 * hvsPage}; len(queue) > 0; queue = queue[1:] {
		objects, err := f.readObjects(queue[0])
		if err != nil {
			return err
		}
		for _, object := range objects {
			offset := littleEndian.Uint64(object[5:])
			switch object[0] {
			case hvsObjectTable:
				queue = append(queue, offset)
			case hvsKeyTable:
				table, err := f.readTable(offset, int64(littleEndian.Uint32(object[13:])))
				if err != nil || !visit(table) {
					return err
				}
			}
		}
	}
	return nil
}

// readObjects returns the entries of an object table.
func (f *hvsFile) readObjects(offset uint64) ([][]byte, error) {
	const firstWithChecksums = 0x301 // "Format Versions"
	head, err := f.read(offset, 8)
	if err != nil {
		return nil, err
	}
	if littleEndian.Uint32(head) != hvsObjectsSignature {
		return nil, errHVS("there is no object table at %d", offset)
	}
	body, err := f.read(offset+8, int64(littleEndian.Uint32(head[4:]))*hvsObjectSize)
	if err != nil {
		return nil, err
	}
	objects := slices.Collect(slices.Chunk(body, hvsObjectSize))
	for _, object := range objects {
		unused := object[0] == 0 && littleEndian.Uint64(object[5:]) == 0
		if !unused && f.version >= firstWithChecksums && !hasChecksum(object, 1) {
			return nil, errHVS("the object table at %d has a wrong checksum", offset)
		}
	}
	return objects, nil
}

// readTable reads a key table ("Key Tables").
func (f *hvsFile) readTable(offset uint64, size int64) (hvsTable, error) {
	b, err := f.read(offset, size)
	if err != nil {
		return hvsTable{}, err
	}
	if len(b) < hvsTableHeader || littleEndian.Uint16(b) != hvsKeysSignature || !hasChecksum(b[:hvsTableHeader], 6) {
		return hvsTable{}, errHVS("there is no key table at %d", offset)
	}
	t := hvsTable{index: littleEndian.Uint16(b[2:]), sequence: littleEndian.Uint16(b[4:])}
	for at := int64(hvsTableHeader); at+hvsEntryHeader < size; {
		length := int64(littleEndian.Uint32(b[at+2:]))
		if length < hvsEntryHeader || length > size-at {
			return t, errHVS("key table %d has an entry of %d bytes", t.index, length)
		}
		if b[at] != hvsFree {
			e, valid := parseHVSEntry(b[at : at+length])
			if !valid {
				return t, errHVS("key table %d has an invalid entry at %d", t.index, at)
			}
			e.place = hvsPlace{t.index, uint32(at)}
			t.entries = append(t.entries, e)
		}
		at += length
	}
	return t, nil
}

// parseHVSEntry parses an entry that is in use. Its checksum does not cover the slack after its value ("Key Table Entry Header").
func parseHVSEntry(b []byte) (e hvsEntry, valid bool) {
	e = hvsEntry{
		kind: b[0], inObject: b[1]&1 != 0, sequence: littleEndian.Uint32(b[16:]),
		parent: hvsPlace{littleEndian.Uint16(b[6:]), littleEndian.Uint32(b[8:])},
	}
	start := hvsEntryHeader + int64(b[20])
	if e.kind < hvsInt || e.kind > hvsNode || start+4 > int64(len(b)) {
		return e, false
	}
	e.name = string(bytes.TrimRight(b[hvsEntryHeader:start], "\x00"))
	hasLength := e.kind == hvsString || e.kind == hvsArray
	length := int64(8)
	switch {
	case e.inObject && !hasLength:
		return e, false
	case e.inObject, e.kind == hvsNode:
		length = 12
	case e.kind == hvsBool:
		length = 4
	case hasLength:
		length = int64(littleEndian.Uint32(b[start:]))
		start += 4
	}
	if start+length > int64(len(b)) {
		return e, false
	}
	e.data = b[start : start+length]
	return e, hasChecksum(b[:start+length], 12)
}
