package qcow2_test

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"quorate/protection/store/qcow2"
	"quorate/test/kit/skip"
)

const (
	cluster = qcow2.Cluster
	size    = 3 * qcow2.TableBlocks * cluster
)

// content has the byte with which each block is filled.
type content map[int64]byte

func randomContent(r *rand.Rand, tables int64) content {
	c := content{}
	for range 12 {
		c[r.Int64N(tables)*qcow2.TableBlocks+r.Int64N(8)] = byte(r.IntN(4) * r.IntN(60))
	}
	return c
}

// blockOf returns the data of a block. Depending on its first byte, it compresses to a sector, or to a part, or not at all.
func blockOf(first byte) []byte {
	b := bytes.Repeat([]byte{first}, cluster)
	_, _ = rand.NewChaCha8([32]byte{first}).Read(b[1 : 1+min(cluster-1, int(first)%7*12000)])
	return b
}

func (c content) image(t testing.TB, compressed bool) []byte {
	var body bytes.Buffer
	w, err := qcow2.NewWriter(&body, qcow2.Header{Size: size, Compressed: compressed})
	for _, block := range slices.Sorted(maps.Keys(c)) {
		var data []byte
		if c[block] != 0 {
			data = blockOf(c[block])
			if compressed {
				data = qcow2.Compress(nil, data)
			}
		}
		err = errors.Join(err, w.Put(block, data))
	}
	head, endErr := w.Finish()
	if err := errors.Join(err, endErr); err != nil {
		t.Fatal(err)
	}
	return append(head, body.Bytes()...)
}

// contentOf omits zero blocks, and returns 255 for a block that cannot be read, or that blockOf does not give.
func contentOf(image []byte) (content, error) {
	m, err := qcow2.Open(bytes.NewReader(image))
	if err != nil {
		return nil, err
	}
	c, b := content{}, make([]byte, cluster)
	for n := range m.Tables() {
		table, err := m.Table(n)
		for i, e := range table {
			block := n*qcow2.TableBlocks + int64(i)
			if e.HasData() && err == nil {
				c[block] = 255
				if m.Read(b, e) == nil && bytes.Equal(b, blockOf(b[0])) {
					c[block] = b[0]
				}
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return c, nil
}

// crashing is a fake file in which a power cut keeps a random subset of the unsynced sectors.
type crashing struct {
	now, durable []byte
	beforeSync   func()
}

func (f *crashing) ReadAt(b []byte, at int64) (int, error) {
	return bytes.NewReader(f.now).ReadAt(b, at)
}
func (f *crashing) Discard(at, length int64) { clear(f.now[at:min(int(at+length), len(f.now))]) }

func (f *crashing) WriteAt(b []byte, at int64) (int, error) {
	f.now = append(f.now, make([]byte, max(0, int(at)+len(b)-len(f.now)))...)
	return copy(f.now[at:], b), nil
}

func (f *crashing) Sync() error {
	if f.beforeSync != nil {
		f.beforeSync()
	}
	f.durable = slices.Clone(f.now)
	return nil
}

func (f *crashing) cut(r *rand.Rand) []byte {
	left := append(slices.Clone(f.durable), make([]byte, len(f.now)-len(f.durable))...)
	for at := 0; at < len(left); at += 512 {
		if r.IntN(2) == 0 {
			copy(left[at:at+512], f.now[at:])
		}
	}
	return left
}

// check returns the exit status of qemu-img check: 3 means only leaked clusters.
func check(t *testing.T, image []byte) int {
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("qemu-img is not here; install Debian's qemu-utils")
	}
	file := filepath.Join(t.TempDir(), "image")
	os.WriteFile(file, image, 0o600)
	defer os.Remove(file)
	cmd := exec.Command("qemu-img", "check", "-f", "qcow2", file)
	cmd.Run()
	return cmd.ProcessState.ExitCode()
}

func TestCommitSurvivesPowerCuts(t *testing.T) {
	skip.IfShort(t)
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 0))
		lower, upper := randomContent(r, 2), randomContent(r, 3)
		top, _ := qcow2.Open(bytes.NewReader(upper.image(t, seed&1 != 0)))
		want := maps.Clone(lower)
		maps.Copy(want, upper)
		maps.DeleteFunc(want, func(_ int64, b byte) bool { return b == 0 })
		var cuts [][]byte
		commit := func(f *crashing) {
			if err := qcow2.Commit(f, top, func() error { return nil }); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if got, err := contentOf(f.durable); err != nil || !maps.Equal(got, want) || check(t, f.durable) != 0 {
				t.Fatalf("seed %d: the image has %v, want %v: %v; qemu-img check exited with %d", seed, got, want, err, check(t, f.durable))
			}
		}
		f := &crashing{now: lower.image(t, seed&2 != 0), durable: lower.image(t, seed&2 != 0)}
		f.beforeSync = func() { cuts = append(cuts, f.cut(r)) }
		commit(f)
		for i, left := range cuts {
			got, err := contentOf(left)
			if status := check(t, left); err != nil || status != 0 && status != 3 {
				t.Fatalf("seed %d, cut %d: reading the image = %v, qemu-img check exited with %d; want nil, and 0 or 3", seed, i, err, status)
			}
			for block, b := range lower {
				if _, hidden := upper[block]; !hidden && got[block] != b {
					t.Fatalf("seed %d, cut %d: block %d changed although the upper image does not have it", seed, i, block)
				}
			}
			commit(&crashing{now: left})
		}
	}
}

func TestQEMUReadsCompressedBlocks(t *testing.T) {
	skip.IfShort(t)
	c := content{}
	for block := range int64(200) {
		c[block] = byte(block)
	}
	image, dir := c.image(t, true), t.TempDir()
	if status := check(t, image); status != 0 || len(image) > 130*cluster {
		t.Errorf("qemu-img check exited with %d, and the image has %d clusters; want 0, and at most 130", status, len(image)/cluster)
	}
	os.WriteFile(filepath.Join(dir, "image"), image, 0o600)
	dd := exec.Command("qemu-img", "dd", "-f", "qcow2", "bs=64k", "count=200", "if="+dir+"/image", "of="+dir+"/raw")
	if out, err := dd.CombinedOutput(); err != nil {
		t.Fatalf("qemu-img dd: %v: %s", err, out)
	}
	raw, _ := os.ReadFile(filepath.Join(dir, "raw"))
	for block := 1; block < len(c); block++ {
		if !bytes.Equal(raw[block*cluster:][:cluster], blockOf(byte(block))) {
			t.Errorf("qemu-img reads other data from block %d", block)
		}
	}
}

// sparseWriter leaves holes for zeros, so that an image with several refcount blocks takes little space.
type sparseWriter struct{ *os.File }

func (w sparseWriter) Write(b []byte) (int, error) {
	if bytes.Count(b, []byte{0}) < len(b) {
		return w.File.Write(b)
	}
	_, err := w.Seek(int64(len(b)), io.SeekCurrent)
	return len(b), err
}

func TestLargeImageHasRightRefcounts(t *testing.T) {
	skip.IfShort(t)
	check(t, nil) // skips without qemu-img
	f, _ := os.Create(filepath.Join(t.TempDir(), "image"))
	defer f.Close()
	f.Seek(cluster, io.SeekStart)
	w, err := qcow2.NewWriter(sparseWriter{f}, qcow2.Header{Size: 8 << 30, Compressed: true})
	plain, compressed := make([]byte, cluster), qcow2.Compress(nil, blockOf(7))
	for block := range int64(75000) {
		err = errors.Join(err, w.Put(block, map[bool][]byte{false: plain, true: compressed}[block%100 == 0]))
	}
	head, endErr := w.Finish()
	f.WriteAt(head, 0)
	if out, checkErr := exec.Command("qemu-img", "check", f.Name()).CombinedOutput(); errors.Join(err, endErr, checkErr) != nil {
		t.Errorf("writing and checking the image: %v: %.500s", errors.Join(err, endErr, checkErr), out)
	}
}

func TestShrinkingKeepsTheBlocksThatAreNotCovered(t *testing.T) {
	skip.IfShort(t)
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 1))
		all := content{}
		want := content{}
		covered := make([]bool, qcow2.TableBlocks)
		for block := range int64(80) {
			if all[block], covered[block] = byte(1+r.IntN(200)), block < 40 != (r.IntN(12) == 0); !covered[block] {
				want[block] = all[block]
			}
		}
		cover := func(int64) ([]bool, error) { return covered, nil }
		verify := func(what string, image []byte) {
			got, err := contentOf(image)
			maps.DeleteFunc(got, func(block int64, _ byte) bool { return covered[block] })
			if err != nil || !maps.Equal(got, want) {
				t.Fatalf("seed %d: %s the image has %v, want %v: %v", seed, what, got, want, err)
			}
		}
		image := all.image(t, seed > 1)
		punched := &crashing{now: slices.Clone(image)}
		if err := qcow2.Punch(punched, int64(len(image)), cover); err != nil {
			t.Fatal(err)
		}
		verify("after Punch", punched.now)
		f := &crashing{now: slices.Clone(image), durable: image}
		f.beforeSync = func() { verify("after a power cut", f.cut(r)) }
		end, err := qcow2.Compact(f, cover, func() error { return nil })
		if status := check(t, f.durable[:end]); err != nil || status != 0 || end > int64(len(image))*4/5 {
			t.Fatalf("seed %d: Compact = %d of %d bytes, %v, and qemu-img check exited with %d", seed, end, len(image), err, status)
		}
		verify("after Compact", f.durable[:end])
	}
}

func FuzzImage(f *testing.F) {
	valid := content{0: 1, 1: 7, 9000: 6, 9001: 0}.image(f, true)
	for _, at := range []uint32{8, 16, 24, 36, 40, 48, 56, 72, 104, cluster, cluster + 6, 2 * cluster, uint32(len(valid) - cluster)} {
		f.Add(at, []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0})
	}
	f.Fuzz(func(t *testing.T, at uint32, patch []byte) {
		image := slices.Clone(valid)
		copy(image[int(at)%len(image):], patch)
		if _, err := contentOf(image); err != nil && !errors.Is(err, qcow2.ErrFormat) {
			t.Errorf("reading a corrupted image = %v, want nil or ErrFormat", err)
		}
	})
}
