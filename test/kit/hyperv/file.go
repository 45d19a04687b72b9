package hyperv

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"
)

const (
	page            = 4096
	entryHeader     = 21
	objectsPerTable = 227
)

// File returns a key-value file (support/hvs_file/FORMAT.md of OpenVMM). The keys are paths such as configuration/properties/name, and
// each value is an int, uint64, float64, bool, string or []byte.
func File(keys map[string]any) []byte {
	w := writer{data: make([]byte, 3*page), nodes: map[string]place{"": {}}}
	log := w.allocate(withChecksum(pack(uint32(0x01110003), [9]byte{}, uint32(145), [17]byte{}), 4))
	for i := range 2 {
		header := pack(uint32(0x01282014), uint32(0), uint16(i+1), [4]uint32{0x400, 0, 0, page}, uint64(log), uint64(page), uint32(page))
		copy(w.data[i*page:], withChecksum(header, 4))
	}
	for _, path := range slices.Sorted(maps.Keys(keys)) {
		w.add("/"+path, keys[path])
	}
	w.closeTable()
	at := 2 * page
	for {
		count := min(len(w.objects), objectsPerTable-1)
		entries := slices.Concat(w.objects[:count]...)
		w.objects = w.objects[count:]
		head := pack(uint32(0x01110001), uint32(count+1))
		if len(w.objects) == 0 {
			copy(w.data[at:], slices.Concat(head, entries, object(0, 0, 0)))
			return w.data
		}
		next := w.allocate(make([]byte, page))
		copy(w.data[at:], slices.Concat(head, entries, object(1, next, page)))
		at = next
	}
}

// place is where an entry is stored. The zero value is the root.
type place struct {
	Table  uint16
	Offset uint32
}

type writer struct {
	data     []byte
	objects  [][]byte
	nodes    map[string]place
	table    []byte // the key table that is being filled
	tables   uint16
	sequence uint32
}

// add writes an entry and its missing parents. A nil value is a node.
func (w *writer) add(path string, value any) place {
	cut := strings.LastIndex(path, "/")
	parent, exists := w.nodes[path[:cut]]
	if !exists {
		parent = w.add(path[:cut], nil)
		w.nodes[path[:cut]] = parent
	}
	kind, data := encode(value)
	var flags uint8
	if len(data) >= 4+2048 {
		at := w.allocate(data[4:])
		w.objects = append(w.objects, object(3, at, len(w.data)-at))
		data = pack(data[:4], uint64(at))
		flags = 1
	}
	name := []byte(path[cut+1:] + "\x00")
	size := entryHeader + len(name) + len(data)
	if len(w.table)+size+entryHeader >= page {
		w.closeTable()
	}
	if w.table == nil {
		w.tables++
		w.table = withChecksum(pack(uint16(2), w.tables, uint16(1), uint32(0)), 6)
	}
	at := place{w.tables, uint32(len(w.table))}
	w.sequence++
	entry := pack(kind, flags, uint32(size), parent, uint32(0), w.sequence, uint8(len(name)), name, data)
	w.table = append(w.table, withChecksum(entry, 12)...)
	return at
}

// closeTable fills the current key table with a free entry, and stores it.
func (w *writer) closeTable() {
	if w.table == nil {
		return
	}
	free := withChecksum(pack(uint16(1), uint32(page-len(w.table)), [15]byte{}), 12)
	w.objects = append(w.objects, object(2, w.allocate(slices.Concat(w.table, free)), page))
	w.table = nil
}

func (w *writer) allocate(content []byte) (offset int) {
	offset = len(w.data)
	w.data = append(w.data, content...)
	w.data = append(w.data, make([]byte, -len(content)&(page-1))...)
	return offset
}

func encode(value any) (kind uint8, data []byte) {
	switch v := value.(type) {
	case nil:
		return 9, make([]byte, 12)
	case int:
		return 3, pack(int64(v))
	case uint64:
		return 4, pack(v)
	case float64:
		return 5, pack(v)
	case string:
		units := utf16.Encode([]rune(v))
		return 6, pack(uint32(2*len(units)), units)
	case []byte:
		return 7, pack(uint32(len(v)), v)
	case bool:
		return 8, pack(v, [3]byte{})
	}
	panic(fmt.Sprintf("hyperv: a value of the type %T", value))
}

func object(kind uint8, offset, size int) []byte {
	return withChecksum(pack(kind, uint32(0), uint64(offset), uint32(size), kind != 0), 1)
}

func withChecksum(b []byte, at int) []byte {
	binary.LittleEndian.PutUint32(b[at:], crc32.ChecksumIEEE(b))
	return b
}

func pack(fields ...any) (out []byte) {
	for _, field := range fields {
		var err error
		if out, err = binary.Append(out, binary.LittleEndian, field); err != nil {
			panic(err)
		}
	}
	return out
}
