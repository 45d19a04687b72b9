package volume

import (
	"context"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"quorate/host/disk"
)

// TestDamage flips bytes in the metadata. Open must return either the original contents or an error, and must
// never panic.
func TestDamage(t *testing.T) {
	mem := dirtyMemory(t)
	formatted(t, mem)
	v, err := Open(background, mem, 1)
	if err != nil {
		t.Fatal(err)
	}
	want := model{}
	for n := range 200 {
		p := fmt.Sprintf("/file%03d", n)
		if _, err := v.Create(RootIno, p[1:], New{Mode: syscall.S_IFREG | 0o644}, 1); err != nil {
			t.Fatal(err)
		}
		want[p] = []byte{}
		if err := v.Sync(background); err != nil {
			t.Fatal(err)
		}
		if n == 100 {
			if err := v.Checkpoint(background); err != nil {
				t.Fatal(err)
			}
		}
	}
	opened, refused := 0, 0
	rnd := rand.New(rand.NewPCG(1, 5))
	for range 400 {
		d := &damaged{Device: mem, at: map[int64]byte{}}
		for range 1 + rnd.IntN(4) {
			// Labels, roots, the journal's start, the first blocks.
			at := []int64{
				rnd.Int64N(200), BlockSize + rnd.Int64N(200), 2*BlockSize + rnd.Int64N(200), reserve + rnd.Int64N(900<<10),
				reserve + v.label.Journal + rnd.Int64N(8)*BlockSize + rnd.Int64N(8000),
			}[rnd.IntN(5)]
			d.at[at] = byte(1 + rnd.IntN(255))
		}
		dv, err := Open(background, d, 2)
		if err != nil {
			refused++
			continue
		}
		opened++
		got, err := (&rig{t: t, dev: d, v: dv}).tree()
		if err != nil {
			continue
		}
		if !same(got, want) {
			t.Fatalf("damage at %v is not noticed: %s", d.at, differ(got, want))
		}
	}
	t.Logf("%d opened, %d refused", opened, refused)
}

// TestDamageAnywhereInMetadata flips bytes anywhere in every kind of metadata of volumes with data, holes,
// sizes, attributes and directories. The volume must either be rejected or show exactly the original
// contents. The last journal record is excluded, because damage there is indistinguishable from a torn write.
func TestDamageAnywhereInMetadata(t *testing.T) {
	opened, refused := 0, 0
	for seed := range uint64(6) {
		mem := dirtyMemory(t)
		formatted(t, mem)
		v, err := Open(background, mem, 1)
		if err != nil {
			t.Fatal(err)
		}
		r := &rig{t: t, dev: mem, v: v}
		want := model{}
		rnd := rand.New(rand.NewPCG(seed, 6))
		last := v.log.pos // where the last record begins
		for n := range 240 {
			if err := r.step(rnd, want); err != nil {
				t.Fatal(err)
			}
			at := v.log.pos
			if err := r.sync(); err != nil {
				t.Fatal(err)
			}
			if v.log.pos != at {
				last = at
			}
			if n == 80 || n == 160 { // both slots of the root
				if err := v.Checkpoint(background); err != nil {
					t.Fatal(err)
				}
			}
		}
		places := metadata(v, last)
		for range 150 {
			d := &damaged{Device: mem, at: map[int64]byte{}}
			for range 1 + rnd.IntN(3) {
				p := places[rnd.IntN(len(places))]
				n := p.n
				if rnd.IntN(2) == 0 {
					n = min(n, 512) // most blocks are full at their start only
				}
				d.at[p.at+rnd.Int64N(n)] = byte(1 + rnd.IntN(255))
			}
			dv, err := Open(background, d, 2)
			if err != nil {
				refused++
				continue
			}
			opened++
			got, err := (&rig{t: t, dev: d, v: dv}).tree()
			if err != nil {
				t.Fatalf("seed %d: damage at %v: %v", seed, d.at, err)
			}
			if !same(got, want) {
				t.Fatalf("seed %d: damage at %v is not noticed: %s", seed, d.at, differ(got, want))
			}
		}
	}
	if opened == 0 || refused == 0 {
		t.Errorf("%d damaged volumes were opened and %d refused, want at least one of each", opened, refused)
	}
	t.Logf("%d opened, %d refused", opened, refused)
}

// place is n bytes of a LUN.
type place struct{ at, n int64 }

// metadata returns the locations of a volume's metadata: labels and roots with their copies, the index, the
// leaves, and the journal up to the record that begins at last.
func metadata(v *Volume, last uint64) []place {
	var ps []place
	for _, at := range v.label.labelOffsets() {
		ps = append(ps, place{at, metaAlign})
	}
	for slot := range uint64(2) {
		for _, at := range v.label.rootOffsets(slot) {
			ps = append(ps, place{at, metaAlign})
		}
	}
	for _, block := range v.index {
		ps = append(ps, place{int64(block) * BlockSize, BlockSize})
	}
	for _, l := range v.tree.leaves {
		ps = append(ps, place{int64(l.block) * BlockSize, BlockSize})
	}
	if last > 0 {
		ps = append(ps, place{reserve, int64(last)})
	}
	return ps
}

// damaged is a device that corrupts bytes as they are read, and discards writes.
type damaged struct {
	disk.Device
	at map[int64]byte
}

func (d *damaged) ReadAt(ctx context.Context, p []byte, off int64) error {
	if err := d.Device.ReadAt(ctx, p, off); err != nil {
		return err
	}
	for at, b := range d.at {
		if at >= off && at < off+int64(len(p)) {
			p[at-off] ^= b
		}
	}
	return nil
}

func (d *damaged) WriteAt(context.Context, []byte, int64) error { return nil }
func (d *damaged) Flush(context.Context) error                  { return nil }

// TestForeign checks that foreign signatures on a LUN are recognized and not overwritten.
func TestForeign(t *testing.T) {
	for _, s := range disk.Marks() {
		mem := disk.NewMemory(MinSize, 512)
		b := make([]byte, disk.SignatureSize)
		copy(b[s.Offset:], s.Magic)
		if err := mem.WriteAt(background, b, 0); err != nil {
			t.Fatal(err)
		}
		what, err := Foreign(background, mem)
		if err != nil || what != s.Name {
			t.Errorf("Foreign with the signature of %s = %q, %v; want that name", s.Name, what, err)
		}
		if _, err := Format(background, mem, FormatOptions{UUID: UUID{1}, Name: "V"}); err == nil {
			t.Errorf("Format over %s succeeded, want an error", s.Name)
		}
	}
}

// FuzzDecode feeds the decoders of everything that is read from a LUN.
func FuzzDecode(f *testing.F) {
	f.Add(Label{UUID: UUID{1}, Name: "V", Size: MinSize, Journal: minJournal}.encode())
	f.Add(root{gen: 1, index: []uint64{5}}.encode(UUID{1}))
	l := &leaf{}
	l.put("iaaaaaaaa", Inode{Nlink: 1}.encode())
	f.Add(l.appendEncoded(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = decodeLabel(b)
		_, _ = decodeRoot(b, Label{Journal: minJournal})
		if l := (&leaf{}); l.decode(b) == nil {
			l.put("key", b)
			_ = l.appendEncoded(nil)
		}
		_, _ = decodeInode(1, b)
		_, _, _ = decodeExtent([]byte(key(prefixExtent, 1, 2)), b)
		v := &Volume{tree: newTree()}
		_ = v.applyRecord(b)
	})
}
