package vhd

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/kit/vhdtest"
)

// window is the part at the end of a disk to which the tests write.
const window = 6 * mib

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(content []byte) (*File, error) { return Open(bytes.NewReader(content), int64(len(content))) }

// scribble makes random changes to a disk from base on, and to the model of that part.
func scribble(random *rand.Rand, d *vhdtest.Disk, base int64, model []byte, mayDiscard bool) {
	source := rand.NewChaCha8([32]byte{byte(random.Uint32()), byte(random.Uint32())})
	size := int64(len(model))
	for range random.IntN(16) {
		at := random.Int64N(size/d.LogicalSector) * d.LogicalSector
		part := model[at:min(size, at+(1+random.Int64N(1<<random.IntN(14)))*d.LogicalSector)]
		switch kind := random.IntN(8); {
		case kind == 0 && mayDiscard:
			at -= at % d.BlockSize
			d.Discard((base+at)/d.BlockSize, 1+random.Uint64N(3))
			clear(model[at:min(size, at+d.BlockSize)])
			continue
		case kind == 1:
			clear(part)
		default:
			_, _ = source.Read(part)
		}
		d.Write(base+at, part)
	}
}

// compare checks random reads, and that the extents have all data.
func compare(t *testing.T, seed uint64, c Chain, base int64, model []byte) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 1))
	for range 30 {
		at := random.IntN(len(model))
		got := bytes.Repeat([]byte{0xaa}, 1+random.IntN(1<<random.IntN(23)))
		want := model[at:min(len(model), at+len(got))]
		if n, err := c.ReadAt(got, base+int64(at)); !bytes.Equal(got[:n], want) || errors.Is(err, io.EOF) != (n < len(got)) {
			t.Fatalf("seed %d: ReadAt(%d bytes, %d) = %d, %v, or its data differs from the model", seed, len(got), at, n, err)
		}
	}
	var data []Extent
	for _, f := range c {
		var err error
		data, err = f.AddData(t.Context(), data, c[0].Size)
		must(t, err)
	}
	got := make([]byte, len(model))
	for _, e := range data {
		must(t, readFull(c, got[e.Offset-base:e.end()-base], e.Offset))
	}
	if !bytes.Equal(got, model) {
		t.Fatalf("seed %d: the extents %v differ from the model", seed, data)
	}
}

func TestChainReadsAsItsModel(t *testing.T) {
	for seed := range uint64(45) {
		random := rand.New(rand.NewPCG(seed, 0))
		isVHDX := seed%3 != 0
		d := vhdtest.New(0)
		var base int64
		if isVHDX {
			d.LogicalSector = 512 << (3 * random.IntN(2))
			base = max(0, random.Int64N(3)*sectorsPerChunk*d.LogicalSector-2*mib) // the window spans two chunks
		}
		model := make([]byte, window-random.Int64N(200)*d.LogicalSector)
		var c Chain
		for range 1 + random.IntN(4) {
			model = append(model, make([]byte, random.Int64N(2)*37*d.LogicalSector)...) // the disk grows
			d.Size = base + int64(len(model))
			d.BlockSize = mib << random.IntN(2)
			d.Stale = 0xee
			scribble(random, d, base, model, isVHDX)
			write := d.VHD
			switch other := random.IntN(2) == 0; {
			case isVHDX && other:
				write = func() vhdtest.File { return d.CrashedVHDX(random) }
			case isVHDX:
				write = d.VHDX
			case other && c == nil:
				write = d.FixedVHD
			}
			f, err := open(write())
			if err != nil || c != nil && (!c[0].IsParentOf(f) || f.IsParentOf(f) || f.ParentPaths[0] != d.ParentPath) {
				t.Fatalf("seed %d: Open = %+v, %v, want a child of the previous file", seed, f, err)
			}
			c = slices.Insert(c, 0, f)
			d = d.Child(`.\диск 1.vhdx`)
		}
		compare(t, seed, c, base, model)
	}
}

// TestQEMUAgrees checks the reader with QEMU's files, and the writer of the tests with QEMU's reader and its replay of a log.
func TestQEMUAgrees(t *testing.T) {
	skip.IfShort(t)
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("there is no qemu-img; install Debian's qemu-utils")
	}
	raw, file := filepath.Join(t.TempDir(), "raw"), filepath.Join(t.TempDir(), "image")
	qemuImg := func(args ...string) {
		t.Helper()
		if out, err := exec.Command("qemu-img", args...).CombinedOutput(); err != nil {
			t.Fatalf("qemu-img %q: %v: %s", args, err, out)
		}
	}
	for seed, options := range []string{
		"vhdx block_size=1M", "vhdx subformat=fixed", "vpc force_size=on", "vpc force_size=on,subformat=fixed",
	} {
		random := rand.New(rand.NewPCG(uint64(seed), 2))
		d, model := vhdtest.New(window), make([]byte, window)
		scribble(random, d, 0, model, true)
		vhdtest.File(model).Save(t, raw)
		format, options, _ := strings.Cut(options, " ")
		qemuImg("convert", "-f", "raw", "-O", format, "-o", options, raw, file)
		content, err := os.ReadFile(file)
		must(t, err)
		f, err := open(content)
		must(t, err)
		compare(t, uint64(seed), Chain{f}, 0, model)

		[]vhdtest.File{d.VHDX(), d.LoggedVHDX(), d.VHD(), d.FixedVHD()}[seed].Save(t, file)
		if format == "vhdx" {
			qemuImg("check", "-r", "all", file)
		}
		qemuImg("compare", "-f", "raw", "-F", format, raw, file)
	}
}

func smallChild() *vhdtest.Disk {
	d := vhdtest.New(2 * mib).Child(`.\a.vhdx`)
	d.Write(mib-512, bytes.Repeat([]byte{1}, 1024))
	return d
}

func TestDamageIsRefusedUnlessACopyIsIntact(t *testing.T) {
	const header, regions, bat = vhdtest.HeaderAt, vhdtest.RegionsAt, vhdtest.BATAt
	clean := smallChild().VHDX()
	crashed := smallChild().CrashedVHDX(rand.New(rand.NewPCG(1, 1)))
	legacy := smallChild().VHD()
	with := func(file []byte, value byte, offsets ...int) []byte {
		file = bytes.Clone(file)
		for _, at := range offsets {
			file[at] = value
		}
		return file
	}
	sealed := func(file []byte) []byte {
		vhdtest.Seal(file[header:][:4*kib])
		vhdtest.Seal(file[regions:][:tableSize])
		return file
	}
	check := func(file []byte, want string) {
		t.Helper()
		f, err := open(file)
		if err == nil {
			_, err = f.AddData(t.Context(), nil, f.Size)
		}
		if (err == nil) != (want == "") || err != nil && (!errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), want)) {
			t.Errorf("Open and AddData = %v, want %q", err, want)
		}
	}
	check(with(clean, 9, header+99, regions+99), "")
	check(with(clean, 9, header+99, vhdtest.OldHeaderAt+99), "neither of its headers")
	check(with(clean, 9, regions+99, regions+tableSize+99), "neither of its region tables")
	check(sealed(with(clean, 1, header+8)), "")
	check(sealed(with(clean, 1, header+8, header+17)), "neither is newer")
	check(sealed(with(clean, 1, header+48)), "")
	check(sealed(with(clean, 2, header+66)), "version 2")
	check(sealed(with(clean, 0, regions+16)), "unknown region")
	check(with(clean, 0, vhdtest.MetadataAt+32), "unknown metadata")
	check(with(clean, 1, vhdtest.ItemsAt), "its blocks have")
	check(with(clean, 1, vhdtest.ItemsAt+13), "too small")
	check(with(clean, 0, vhdtest.ItemsAt+4), "the state 7")
	check(with(clean, 4, bat), "the state 4")
	check(with(clean, 0, bat+4096*8), "lacks its sector bitmap")
	check(with(clean, clean[bat+10], bat+2), "used twice")
	check(clean[:len(clean)-1], "instead of at least")
	check(crashed[:len(crashed)-mib], "instead of at least")
	for at := vhdtest.LogAt; at < vhdtest.MetadataAt; at += logSector {
		crashed[at+99]++
	}
	check(crashed, "no complete sequence")
	check(with(legacy, 9, len(legacy)-9), "")
	check(with(legacy, 9, 1500), "header is not intact")
	check(legacy[:len(legacy)-1024], "instead of at least")
}

// FuzzOpen overwrites a part of a structure, and repairs the checksums so that the change is parsed.
func FuzzOpen(f *testing.F) {
	crashed := smallChild().CrashedVHDX(rand.New(rand.NewPCG(1, 1)))
	clean := smallChild().VHDX()
	head := vhdtest.LogAt + bytes.Index(crashed[vhdtest.LogAt:], []byte("loge"))
	legacy := smallChild().VHD()
	targets := []struct {
		file       []byte
		at, sealed int
	}{
		{crashed, vhdtest.HeaderAt, 4 * kib},
		{crashed, head, int(little.Uint32(crashed[head+8:]))},
		{clean, vhdtest.RegionsAt, tableSize},
		{clean, vhdtest.MetadataAt, 0},
		{clean, vhdtest.ItemsAt, 0},
		{clean, vhdtest.BATAt, 0},
		{legacy[:len(legacy)-footerSize], 0, 0},
	}
	for n := range targets {
		f.Add(uint8(n), uint16(24), []byte{0xff, 0xff})
	}
	f.Fuzz(func(t *testing.T, which uint8, offset uint16, patch []byte) {
		target := targets[int(which)%len(targets)]
		part := target.file[target.at:][:2*kib]
		defer copy(part, bytes.Clone(part))
		copy(part[int(offset)%len(part):], patch)
		if target.sealed > 0 {
			vhdtest.Seal(target.file[target.at:][:target.sealed])
		} else if target.at == 0 {
			vhdtest.SealVHD(part[:footerSize], 64)
			vhdtest.SealVHD(part[footerSize:][:dynamicHeaderSize], 36)
		}
		file, err := open(target.file)
		if err != nil {
			return
		}
		_, checkErr := file.AddData(t.Context(), nil, file.Size)
		if _, err := (Chain{file}).ReadAt(make([]byte, 8*kib), mib-4*kib); checkErr == nil && errors.Is(err, ErrDamaged) {
			t.Errorf("ReadAt of a file that has passed the check = %v", err)
		}
	})
}
