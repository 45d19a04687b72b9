package qcow2_test

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"quorate/protection/store/qcow2"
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

func (c content) image(t testing.TB) []byte {
	var body bytes.Buffer
	w, err := qcow2.NewWriter(&body, qcow2.Header{Size: size})
	for _, block := range slices.Sorted(maps.Keys(c)) {
		var data []byte
		if c[block] != 0 {
			data = bytes.Repeat([]byte{c[block]}, cluster)
		}
		err = errors.Join(err, w.Put(block, data))
	}
	head, endErr := w.Finish()
	if err := errors.Join(err, endErr); err != nil {
		t.Fatal(err)
	}
	return append(head, body.Bytes()...)
}

// contentOf omits zero blocks, and returns 255 for a block whose bytes are not all equal.
func contentOf(image []byte) (content, error) {
	m, err := qcow2.Open(bytes.NewReader(image))
	if err != nil {
		return nil, err
	}
	c, b := content{}, make([]byte, cluster)
	for n := range m.Tables() {
		table, err := m.Table(n)
		for i, e := range table {
			if block := n*qcow2.TableBlocks + int64(i); e.HasData() && err == nil {
				if err, c[block] = m.Read(b, e), 255; bytes.Count(b, b[:1]) == cluster {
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
func (f *crashing) Discard(at, length int64) { clear(f.now[at : at+length]) }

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
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 0))
		lower, upper := randomContent(r, 2), randomContent(r, 3)
		top, _ := qcow2.Open(bytes.NewReader(upper.image(t)))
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
		f := &crashing{now: lower.image(t), durable: lower.image(t)}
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

func FuzzImage(f *testing.F) {
	valid := content{0: 1, 9000: 2, 9001: 0}.image(f)
	for _, at := range []uint32{8, 16, 24, 36, 40, 48, 56, 2 * cluster, uint32(len(valid) - cluster)} {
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
