package volume

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
)

const (
	// leafLimit is the largest content of a leaf, in bytes, so that leaf and header fit one block.
	leafLimit = BlockSize - headerSize
	// spareBytes and spareItems are the capacity that a leaf gets for changes before it is packed again.
	spareBytes = 1024
	spareItems = 32
)

// itemSize returns an upper bound on the size of an item in an encoded leaf.
func itemSize(keyLen, valLen int) int { return keyLen + valLen + 8 }

// items is a sorted list of keys and values. They stay in their on-disk encoding, which takes less than half
// the memory of a string and a slice for each, and has no pointers for the garbage collector to follow.
type items struct {
	// data is only appended to, so a key or value that was returned never changes. It also contains items
	// that were replaced or deleted.
	data []byte
	// offsets has the position in data of each item, in the order of the keys.
	offsets []uint32
}

// cutField splits off a field that putBytes has encoded, and that is known to be complete.
func cutField(b []byte) (field, rest []byte) {
	n, width := uint64(b[0]), 1
	if n >= 0x80 {
		n, width = binary.Uvarint(b)
	}
	end := width + int(n)
	return b[width:end:end], b[end:]
}

func (s *items) item(i int) (key, val []byte) {
	key, rest := cutField(s.data[s.offsets[i]:])
	val, _ = cutField(rest)
	return key, val
}

func (s *items) key(i int) []byte {
	key, _ := cutField(s.data[s.offsets[i]:])
	return key
}

func (s *items) sizeOf(i int) int {
	key, val := s.item(i)
	return itemSize(len(key), len(val))
}

// find returns the index of the first item whose key is not below key, and whether it is equal.
func (s *items) find(key string) (int, bool) {
	i := sort.Search(len(s.offsets), func(i int) bool { return string(s.key(i)) >= key })
	return i, i < len(s.offsets) && string(s.key(i)) == key
}

// pack copies lists of items into one, without the replaced and deleted items. size is the sum of their
// itemSize.
func pack(size int, lists ...items) items {
	count := 0
	for _, list := range lists {
		count += len(list.offsets)
	}
	out := items{data: make([]byte, 0, size+spareBytes), offsets: make([]uint32, 0, count+spareItems)}
	for _, list := range lists {
		for i := range list.offsets {
			key, val := list.item(i)
			out.offsets = append(out.offsets, uint32(len(out.data)))
			out.data = putBytes(putBytes(out.data, key), val)
		}
	}
	return out
}

// appendEncoded appends the content of a leaf with these items to b.
func (s *items) appendEncoded(b []byte) []byte {
	b = putU32(b, uint32(len(s.offsets)))
	for i := range s.offsets {
		key, val := s.item(i)
		b = putBytes(putBytes(b, key), val)
	}
	return b
}

// leaf holds the items with keys from low up to, but not including, the next leaf's low.
type leaf struct {
	low string
	items
	// size is the sum of the items' itemSize.
	size int
	// shared means that a checkpoint may be reading offsets, which must be copied before a change.
	shared bool
	// block is the leaf's location on the LUN, or 0 if it was never written.
	block uint64
	// gen is the generation of the checkpoint that wrote the leaf.
	gen   uint64
	dirty bool
}

// snapshot returns the items as they are now. Later changes of the leaf do not affect the result.
func (l *leaf) snapshot() items {
	l.shared = true
	return l.items
}

func (l *leaf) beginChange() {
	if l.shared {
		l.offsets = append(make([]uint32, 0, len(l.offsets)+spareItems), l.offsets...)
	}
	l.dirty, l.shared = true, false
}

func (l *leaf) put(key string, val []byte) {
	l.beginChange()
	size := itemSize(len(key), len(val))
	if len(l.data)+size > cap(l.data) {
		l.items = pack(l.size+size, l.items)
	}
	i, found := l.find(key)
	if found {
		l.size -= l.sizeOf(i)
		l.offsets[i] = uint32(len(l.data))
	} else {
		l.offsets = slices.Insert(l.offsets, i, uint32(len(l.data)))
	}
	l.data = putBytes(putString(l.data, key), val)
	l.size += size
}

func (l *leaf) remove(i int) {
	l.beginChange()
	l.size -= l.sizeOf(i)
	l.offsets = slices.Delete(l.offsets, i, i+1)
}

// decode fills an empty leaf with a copy of the items in body, and verifies their order.
func (l *leaf) decode(body []byte) error {
	d := &decoder{b: body}
	n := d.u32()
	if d.err != nil || int64(n) > int64(len(d.b)) {
		return errCorrupt
	}
	l.offsets = make([]uint32, 0, n+spareItems)
	l.data = append(make([]byte, 0, len(d.b)+spareBytes), d.b...)
	previous := []byte(l.low)
	for i := range n {
		l.offsets = append(l.offsets, uint32(len(l.data)-len(d.b)))
		key, val := d.bytes(), d.bytes()
		if order := bytes.Compare(key, previous); d.err != nil || order < 0 || order == 0 && i > 0 {
			return errCorrupt
		}
		l.size += itemSize(len(key), len(val))
		previous = key
	}
	return nil
}
