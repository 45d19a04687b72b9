// Package vhdtest writes VHDX and VHD files for tests, also differencing ones. It shares no code with the reader, host/image/vhd.
//
//	base := vhdtest.Of(data)
//	top := base.Child(`.\disk.vhdx`)
//	top.Write(4096, changed)
//	base.VHDX().Save(t, "disk.vhdx")
//	top.VHDX().Save(t, "disk_GUID.avhdx")
//
// Caveats: Hyper-V has never read these files.
package vhdtest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"unicode/utf16"
	"uuid"

	"quorate/host/files/sparse"
)

const mib = 1 << 20

// Disk is the content of one file. Set its sizes, which are in bytes, before the first write.
type Disk struct {
	Size, BlockSize               int64
	LogicalSector, PhysicalSector int64
	// ID identifies the file to its children.
	ID, ParentID uuid.UUID
	// ParentPath is empty unless the file is a differencing one.
	ParentPath string
	// Stale fills the sectors of a differencing file's blocks that are not in use.
	Stale byte
	// blocks has the sectors that were written, by their block and their offset in it.
	blocks map[int64]map[int64][]byte
	states map[int64]uint64
}

// New returns an empty disk with the sector sizes that Hyper-V chooses.
func New(size int64) *Disk {
	return &Disk{
		Size: size, BlockSize: mib, LogicalSector: 512, PhysicalSector: 4096, ID: uuid.New(),
		blocks: map[int64]map[int64][]byte{}, states: map[int64]uint64{},
	}
}

// Of returns a disk with this content.
func Of(content []byte) *Disk {
	d := New(int64(len(content)))
	d.Write(0, content)
	return d
}

// Child returns an empty differencing disk, which names d by a Windows path.
func (d *Disk) Child(path string) *Disk {
	child := New(d.Size)
	child.LogicalSector = d.LogicalSector
	child.PhysicalSector = d.PhysicalSector
	child.ParentID = d.ID
	child.ParentPath = path
	return child
}

// Write writes whole sectors.
func (d *Disk) Write(at int64, data []byte) {
	for sector := range slices.Chunk(bytes.Clone(data), int(d.LogicalSector)) {
		index := at / d.BlockSize
		if d.blocks[index] == nil {
			d.blocks[index] = map[int64][]byte{}
		}
		d.blocks[index][at%d.BlockSize] = sector
		at += d.LogicalSector
	}
}

// Discard gives a block of a VHDX the state undefined (1), zero (2) or unmapped (3).
func (d *Disk) Discard(index int64, state uint64) {
	delete(d.blocks, index)
	d.states[index] = state
}

// isPartial reports whether a block leaves sectors to the parent.
func (d *Disk) isPartial(index int64) bool {
	return d.ParentPath != "" && d.states[index] == 0 && int64(len(d.blocks[index])) < d.BlockSize/d.LogicalSector
}

func (d *Disk) payload(index int64) []byte {
	var filler byte
	if d.isPartial(index) {
		filler = d.Stale
	}
	b := bytes.Repeat([]byte{filler}, int(d.BlockSize))
	for at, sector := range d.blocks[index] {
		copy(b[at:], sector)
	}
	return b
}

// written returns the blocks in descending order, so that their order in the file is not that of the disk.
func (d *Disk) written() []int64 {
	all := slices.Sorted(maps.Keys(d.blocks))
	slices.Reverse(all)
	return all
}

// File is the content of a file.
type File []byte

// Save writes a sparse file, and creates its directory.
func (f File) Save(t testing.TB, path string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.MkdirAll(filepath.Dir(path), 0o750))
	to, err := os.Create(path)
	must(err)
	defer to.Close()
	must(sparse.WriteAt(to, f, 0))
	must(to.Truncate(int64(len(f))))
}

// pack concatenates strings, and numbers of fixed sizes.
func pack(order binary.ByteOrder, fields ...any) (b []byte) {
	for _, field := range fields {
		if text, is := field.(string); is {
			field = []byte(text)
		}
		var err error
		if b, err = binary.Append(b, order, field); err != nil {
			panic(fmt.Sprintf("vhdtest: %T has no fixed size", field))
		}
	}
	return b
}

func le(fields ...any) []byte { return pack(binary.LittleEndian, fields...) }

func be(fields ...any) []byte { return pack(binary.BigEndian, fields...) }

func wide(text string) []uint16 { return utf16.Encode([]rune(text)) }

// padded extends b to a multiple of unit.
func padded(b []byte, unit int) []byte { return append(b, make([]byte, (unit-len(b)%unit)%unit)...) }
