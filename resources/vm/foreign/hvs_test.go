package foreign

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"quorate/test/kit/hyperv"
)

// readKeys returns the values of a key-value file by their paths.
func readKeys(data []byte) (map[string]string, error) {
	f, err := openHVS(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, err
	}
	root, err := f.tree()
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	var walk func(e *element, prefix string)
	walk = func(e *element, prefix string) {
		for _, c := range e.children {
			if len(c.children) == 0 {
				values[prefix+c.name] = string(c.text)
			}
			walk(c, prefix+c.name+"/")
		}
	}
	walk(root, "")
	return values, nil
}

func asText(value any) string {
	if b, isArray := value.([]byte); isArray {
		return base64.StdEncoding.EncodeToString(b)
	}
	return fmt.Sprint(value)
}

func setChecksum(b []byte, at int) {
	clear(b[at : at+4])
	littleEndian.PutUint32(b[at:], crc32.ChecksumIEEE(b))
}

// TestKeysRoundTrip has values of each type, inline and in objects. The largest files have chains of object tables.
func TestKeysRoundTrip(t *testing.T) {
	for seed := range uint64(24) {
		r := rand.New(rand.NewPCG(seed, 61))
		keys := map[string]any{}
		want := map[string]string{}
		for i := range 1 << (seed % 12) {
			path := fmt.Sprint("key", i)
			for range r.IntN(5) {
				path = fmt.Sprint("узел", r.IntN(4), "/", path)
			}
			values := []any{
				-r.Int(), r.Uint64(), r.Float64(), r.IntN(2) == 0, strings.Repeat("é😀", r.IntN(500)), bytes.Repeat([]byte{byte(i)}, 2046+r.IntN(4)),
			}
			keys[path] = values[r.IntN(len(values))]
			want[path] = asText(keys[path])
		}
		if got, err := readKeys(hyperv.File(keys)); err != nil || !maps.Equal(got, want) {
			t.Errorf("seed %d: read %d keys, %v; want the %d that were written", seed, len(got), err, len(want))
		}
	}
}

// TestDamageNeverChangesAValue inverts each byte that is in use, and cuts the file there.
func TestDamageNeverChangesAValue(t *testing.T) {
	file := hyperv.VMCX(sqlVM)
	want, err := readKeys(file)
	if err != nil {
		t.Fatal(err)
	}
	for at, b := range file {
		if b == 0 {
			continue
		}
		changed := slices.Clone(file)
		changed[at] = ^b
		for _, damaged := range [][]byte{changed, file[:at]} {
			if got, err := readKeys(damaged); err == nil && !maps.Equal(got, want) {
				t.Fatalf("damage at %d gives other keys and no error: %v", at, got)
			}
		}
	}
}

func TestEitherHeaderSuffices(t *testing.T) {
	for _, at := range []int{0, hvsPage} {
		file := hyperv.VMCX(sqlVM)
		clear(file[at : at+hvsPage])
		if m, err := Parse(file); err != nil || m.Name != sqlVM.Name {
			t.Errorf("Parse without the header at %d = %q, %v", at, m.Name, err)
		}
	}
}

// withObject replaces the last entry of the first object table.
func withObject(file []byte, kind byte, offset int) []byte {
	count := int(littleEndian.Uint32(file[2*hvsPage+4:]))
	entry := file[2*hvsPage+8+(count-1)*hvsObjectSize:][:hvsObjectSize]
	entry[0] = kind
	littleEndian.PutUint64(entry[5:], uint64(offset))
	littleEndian.PutUint32(entry[13:], hvsPage)
	setChecksum(entry, 1)
	return file
}

func TestNewerCopyOfATableWins(t *testing.T) {
	for sequence, want := range map[uint16]string{2: "second", 0: "first", 0xffff: "first"} {
		file := hyperv.File(map[string]any{"a": "first"})
		table := hyperv.File(map[string]any{"a": "second"})[len(file)-hvsPage:]
		littleEndian.PutUint16(table[4:], sequence)
		setChecksum(table[:hvsTableHeader], 6)
		if got, err := readKeys(withObject(slices.Concat(file, table), hvsKeyTable, len(file))); got["a"] != want {
			t.Errorf("with the sequence numbers 1 and %d: %v, %v; want %s", sequence, got, err, want)
		}
	}
}

func TestCycleOfTablesIsRefused(t *testing.T) {
	if _, err := Parse(withObject(hyperv.VMCX(sqlVM), hvsObjectTable, 2*hvsPage)); err == nil {
		t.Error("Parse = nil, want an error")
	}
}

// TestHyperVState claims sizes that the readers do not have, so that reading more than the tables fails.
func TestHyperVState(t *testing.T) {
	for name, c := range map[string]struct {
		file           []byte
		reserved       int64
		saved, running bool
	}{
		"off":       {file: hyperv.VMRS(false)},
		"running":   {file: hyperv.VMRS(false), reserved: 1 << 40, running: true},
		"saved":     {file: hyperv.VMRS(true), reserved: 1 << 40, saved: true},
		"version 5": {file: hyperv.File(map[string]any{"savedVM/partition_state": []byte{1}}), saved: true},
		"emptied":   {file: hyperv.File(map[string]any{"savedstate": nil})},
	} {
		saved, running, err := HyperVState(bytes.NewReader(c.file), int64(len(c.file))+c.reserved)
		if err != nil || saved != c.saved || running != c.running {
			t.Errorf("%s: HyperVState = %t, %t, %v; want %t, %t", name, saved, running, err, c.saved, c.running)
		}
	}
}

// FuzzHVS changes the object table and the key table of a file. It repairs their checksums, which would reject almost every input.
func FuzzHVS(f *testing.F) {
	valid := hyperv.VMCX(sqlVM)
	objectsAt, keysAt := 2*hvsPage, len(valid)-hvsPage
	f.Add(valid[objectsAt:][:64], bytes.TrimRight(valid[keysAt:], "\x00"))
	f.Fuzz(func(_ *testing.T, objects, keys []byte) {
		file := slices.Clone(valid)
		copy(file[objectsAt:], objects)
		copy(file[keysAt:], keys)
		for entry := range slices.Chunk(file[objectsAt+8:][:8*hvsObjectSize], hvsObjectSize) {
			setChecksum(entry, 1)
		}
		setChecksum(file[keysAt:][:hvsTableHeader], 6)
		for rest := file[keysAt+hvsTableHeader:]; len(rest) > hvsEntryHeader; {
			size := min(len(rest), max(hvsEntryHeader, int(littleEndian.Uint32(rest[2:]))))
			setChecksum(rest[:size], 12)
			rest = rest[size:]
		}
		_, _ = Parse(file)
		_, _, _ = HyperVState(bytes.NewReader(file), int64(len(file)))
	})
}
