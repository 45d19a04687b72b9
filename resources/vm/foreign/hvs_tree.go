package foreign

import (
	"cmp"
	"encoding/base64"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// tree returns all keys of a file as the elements that the XML of earlier versions of Hyper-V has for them.
func (f *hvsFile) tree() (*element, error) {
	tables := map[uint16]hvsTable{}
	err := f.visitTables(func(t hvsTable) bool {
		if old, exists := tables[t.index]; !exists || isNewer(t.sequence, old.sequence) {
			tables[t.index] = t
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	children := map[hvsPlace][]hvsEntry{}
	count := 0
	for _, index := range slices.Sorted(maps.Keys(tables)) {
		for _, e := range tables[index].entries {
			children[e.parent] = append(children[e.parent], e)
			count++
		}
	}
	if count > maxElements {
		return nil, errHVS("it has more than %d keys", maxElements)
	}
	root := &element{}
	if root.children, err = f.takeChildren(children, hvsPlace{}, 0); err != nil {
		return nil, err
	}
	if len(children) > 0 {
		return nil, errHVS("some keys have no parent")
	}
	return root, nil
}

// takeChildren removes the entries below a node from children, and returns them as elements.
func (f *hvsFile) takeChildren(children map[hvsPlace][]hvsEntry, node hvsPlace, depth int) (out []*element, err error) {
	if depth > maxDepth {
		return nil, errHVS("it has more than %d levels", maxDepth)
	}
	entries := children[node]
	delete(children, node)
	slices.SortStableFunc(entries, func(a, b hvsEntry) int { return cmp.Compare(a.sequence, b.sequence) })
	for _, entry := range entries {
		e := &element{name: entry.name}
		if entry.kind == hvsNode {
			e.children, err = f.takeChildren(children, entry.place, depth+1)
		} else {
			e.text, err = f.textOf(entry)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, e)
	}
	return out, nil
}

// textOf returns the value of an entry as text. Arrays are in base64.
func (f *hvsFile) textOf(e hvsEntry) (_ []byte, err error) {
	data := e.data
	if e.inObject {
		if data, err = f.read(littleEndian.Uint64(data[4:]), int64(littleEndian.Uint32(data))); err != nil {
			return nil, err
		}
	}
	switch e.kind {
	case hvsInt:
		return strconv.AppendInt(nil, int64(littleEndian.Uint64(data)), 10), nil
	case hvsUint:
		return strconv.AppendUint(nil, littleEndian.Uint64(data), 10), nil
	case hvsDouble:
		return strconv.AppendFloat(nil, math.Float64frombits(littleEndian.Uint64(data)), 'g', -1, 64), nil
	case hvsBool:
		return strconv.AppendBool(nil, littleEndian.Uint32(data) != 0), nil
	case hvsArray:
		return base64.StdEncoding.AppendEncode(nil, data), nil
	}
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = littleEndian.Uint16(data[2*i:])
	}
	return []byte(strings.TrimRight(string(utf16.Decode(units)), "\x00")), nil
}
