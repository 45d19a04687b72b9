package image

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"unicode/utf16"

	"quorate/internal/qcow2header"
)

// GUIDs of [MS-VHDX] in on-disk byte order: the metadata region (2.2.3.2) and its items (2.6.2).
const (
	vhdxMetadata   = "\x06\xa2\x7c\x8b\x90\x47\x9a\x4b\xb8\xfe\x57\x5f\x05\x0f\x88\x6e"
	vhdxParameters = "\x37\x67\xa1\xca\x36\xfa\x43\x4d\xb3\xb6\x33\xf0\xaa\x44\xe7\x6b"
	vhdxSectorSize = "\x1d\xbf\x41\x81\x6f\xa9\x09\x47\xba\x47\xf2\x33\xa8\xfa\xab\x5f"
	vhdxLocator    = "\x2d\x5f\xd3\xa8\x0b\xb3\x4d\x45\xab\xf7\xd3\xd8\x48\x34\xab\x0c"
)

// vhdxItem returns up to n bytes of a metadata item ([MS-VHDX], 2.2.3 and 2.6.1). It returns nil if the image lacks the item or is
// damaged, which the conversion will report.
func vhdxItem(f io.ReaderAt, guid string, n int) ([]byte, error) {
	const regions, tableSize, entry = 192 << 10, 64 << 10, 32
	little := binary.LittleEndian
	table, err := read(f, regions, tableSize)
	found := bytes.Index(table, []byte(vhdxMetadata))
	if err != nil || found < 0 || len(table) < found+entry {
		return nil, err
	}
	at := int64(min(little.Uint64(table[found+16:]), 1<<60))
	items, err := read(f, at, tableSize)
	found = bytes.Index(items, []byte(guid))
	if err != nil || found < 0 || len(items) < found+entry {
		return nil, err
	}
	return read(f, at+int64(little.Uint32(items[found+16:])), min(n, int(little.Uint32(items[found+20:]))))
}

// ParentName returns the file name, without its directory, of the disk whose changes an image holds. It returns "" if there is none, or
// if the image cannot be read.
func ParentName(f io.ReaderAt, size int64) string {
	kind, err := Of(f, size)
	head, _ := read(f, 0, 4<<10)
	if err != nil {
		return ""
	}
	var name string
	switch kind {
	case "vmdk":
		if d, _ := ReadVMDK(f, size); d != nil {
			name = d.Parent
		}
	case "qcow2":
		if h, err := qcow2header.Parse(head); err == nil {
			name, _, _ = h.Backing()
		}
	case "vhd": // Virtual Hard Disk Image Format Specification, "Dynamic Disk Header Format", "Parent Unicode Name"
		if len(head) >= 3*sector && bytes.HasPrefix(head[sector:], []byte("cxsparse")) {
			name = fromUTF16(head[sector+64:][:sector], binary.BigEndian)
		}
	case "vhdx":
		locator, _ := vhdxItem(f, vhdxLocator, 64<<10)
		name = vhdxParentPath(locator)
	}
	return name[strings.LastIndexAny(name, `/\`)+1:]
}

// vhdxParentPath returns the first path in a parent locator ([MS-VHDX], 2.6.2.6).
func vhdxParentPath(locator []byte) string {
	const header, entry, mostKeys = 20, 12, 16
	little := binary.LittleEndian
	text := func(offset, length []byte) string {
		from := min(int(little.Uint32(offset)), len(locator))
		return fromUTF16(locator[from:min(from+int(little.Uint16(length)), len(locator))], little)
	}
	for at := header; at+entry <= len(locator) && at < header+entry*min(int(little.Uint16(locator[18:])), mostKeys); at += entry {
		if e := locator[at:]; strings.HasSuffix(text(e, e[8:]), "_path") {
			return text(e[4:], e[10:])
		}
	}
	return ""
}

func fromUTF16(b []byte, order binary.ByteOrder) string {
	var units []uint16
	for ; len(b) >= 2 && order.Uint16(b) != 0; b = b[2:] {
		units = append(units, order.Uint16(b))
	}
	return string(utf16.Decode(units))
}
