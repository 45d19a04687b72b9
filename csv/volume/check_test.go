package volume

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"quorate/host/disk"
)

// checkClean fails the test if Check reports any finding.
func checkClean(t *testing.T, v *Volume) {
	t.Helper()
	c, err := v.Check(background, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range c.Findings {
		t.Errorf("Check found %q, want no findings", f.What)
	}
	if t.Failed() {
		t.FailNow()
	}
}

// The first inodes that checkRig creates: a directory and two of its files.
const rigDir, rigFile, rigOther = RootIno + 1, RootIno + 2, RootIno + 3

// checkRig is a volume with two directories and some files.
func checkRig(t *testing.T) (*disk.Memory, *Volume) {
	t.Helper()
	mem := disk.NewMemory(MinSize, 4096)
	formatted(t, mem)
	v, err := Open(background, mem, 1)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := v.Create(RootIno, "d", New{Mode: syscall.S_IFDIR | 0o755}, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		i, err := v.Create(dir.Ino, name, New{Mode: syscall.S_IFREG | 0o644}, 1)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v.Allocate(i.Ino, 0, 3, false); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // both slots of the root
		if err := v.Checkpoint(background); err != nil {
			t.Fatal(err)
		}
	}
	checkClean(t, v)
	return mem, v
}

// flipped damages a block.
func flipped(at func(v *Volume) int64) func(*testing.T, *disk.Memory, *Volume) {
	return func(t *testing.T, mem *disk.Memory, v *Volume) {
		b := make([]byte, 4096)
		if err := mem.ReadAt(background, b, at(v)); err != nil {
			t.Fatal(err)
		}
		b[70] ^= 0x40
		if err := mem.WriteAt(background, b, at(v)); err != nil {
			t.Fatal(err)
		}
	}
}

// changed damages an inode.
func changed(ino uint64, do func(*Inode)) func(*testing.T, *disk.Memory, *Volume) {
	return func(t *testing.T, _ *disk.Memory, v *Volume) {
		i, err := v.Stat(ino)
		if err != nil {
			t.Fatal(err)
		}
		do(&i)
		v.putInode(i)
	}
}

// damages lists every kind of damage that Check detects, with the expected finding.
var damages = []struct {
	name, want string
	mended     bool
	damage     func(*testing.T, *disk.Memory, *Volume)
}{
	{"first label", "copy 1 of the label", true, flipped(func(*Volume) int64 { return 0 })},
	{"second label", "copy 2 of the label", true, flipped(func(v *Volume) int64 { return tailOffset(v.label.Size) })},
	{"spare label", "copy 3 of the label", true, flipped(func(*Volume) int64 { return spareLabel })},
	{"a root", "root slot", true, flipped(func(v *Volume) int64 { return v.label.rootOffsets(v.gen % 2)[1] })},
	{"the other root", "root slot", true, flipped(func(v *Volume) int64 { return v.label.rootOffsets((v.gen + 1) % 2)[0] })},
	{"a leaf", "leaf 0 of the metadata", true, flipped(func(v *Volume) int64 { return int64(v.tree.leaves[0].block) * BlockSize })},
	{"the index", "index block 0", true, flipped(func(v *Volume) int64 { return int64(v.index[0]) * BlockSize })},
	{"names of a file", "says 7", true, changed(rigFile, func(i *Inode) { i.Nlink = 7 })},
	{"names of a directory", "has 2 names, but its counter says 3", true, changed(rigDir, func(i *Inode) { i.Nlink = 3 })},
	{"blocks", "says 9", true, changed(rigFile, func(i *Inode) { i.Blocks = 9 })},
	{"parent", "its parent is recorded as", false, changed(rigDir, func(i *Inode) { i.Parent = 77 })},
	{"an entry of nothing", "which does not exist", false, func(_ *testing.T, _ *disk.Memory, v *Volume) {
		v.putEntry(rigDir, "ghost", Inode{Ino: 999, Mode: syscall.S_IFREG})
	}},
	{"an entry has another type", "has a different type", false, func(_ *testing.T, _ *disk.Memory, v *Volume) {
		v.putEntry(rigDir, "a", Inode{Ino: rigFile, Mode: syscall.S_IFLNK})
	}},
	{"a lost file", "has no links", false, func(_ *testing.T, _ *disk.Memory, v *Volume) { v.del(direntKey(rigDir, "a")) }},
	{"space used twice", "is used twice", false, func(_ *testing.T, _ *disk.Memory, v *Volume) {
		e := v.overlapping(rigFile, 0, 1)[0]
		v.replace(rigOther, 10, 10+uint64(e.N), []Extent{{File: 10, N: e.N, Phys: e.Phys}})
	}},
	{"attributes of nothing", "attributes belong to inode 999", true, func(_ *testing.T, _ *disk.Memory, v *Volume) {
		v.put(xattrKey(999, "user.a"), nil)
	}},
	{"an attribute without a name", "the attribute of key", false, func(_ *testing.T, _ *disk.Memory, v *Volume) {
		v.put(xattrKey(rigFile, ""), nil)
	}},
	{"space of nothing", "which does not exist", false, func(_ *testing.T, _ *disk.Memory, v *Volume) { v.del(key(prefixInode, rigFile)) }},
}

// TestCheck damages a volume in each way that Check detects. Repairable damage must be repaired, and the next
// check must find only the rest.
func TestCheck(t *testing.T) {
	for _, c := range damages {
		t.Run(c.name, func(t *testing.T) {
			mem, v := checkRig(t)
			c.damage(t, mem, v)
			says := func(repair bool) []Finding {
				got, err := v.Check(background, repair)
				if err != nil {
					t.Fatal(err)
				}
				return got.Findings
			}
			about := func(f Finding) bool { return strings.Contains(f.What, c.want) }
			if got := says(false); !slices.ContainsFunc(got, about) || slices.ContainsFunc(got, func(f Finding) bool { return f.Mended }) {
				t.Fatalf("Check without repair = %+v, want a finding with %q and nothing mended", got, c.want)
			}
			got := says(true)
			if i := slices.IndexFunc(got, about); i < 0 || got[i].Mended != c.mended {
				t.Fatalf("Check with repair = %+v, want a finding with %q and Mended = %v", got, c.want, c.mended)
			}
			if err := v.Sync(background); err != nil {
				t.Fatal(err)
			}
			if left := says(false); slices.ContainsFunc(left, about) == c.mended {
				t.Fatalf("Check after the repair = %+v, want finding %q present = %v", left, c.want, !c.mended)
			}
			if !c.mended {
				return
			}
			again, err := Open(background, mem, 2)
			if err != nil {
				t.Fatal(err)
			}
			checkClean(t, again)
		})
	}
}
