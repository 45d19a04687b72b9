package sparse

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

func newFile(t *testing.T) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// TestCopyEqualsItsSource checks whole and partial copies of random layouts of data, zeros and holes.
func TestCopyEqualsItsSource(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		from := newFile(t)
		to := newFile(t)
		want := make([]byte, 1+random.IntN(3*bufferSize))
		if err := from.Truncate(int64(len(want))); err != nil {
			t.Fatal(err)
		}
		for range random.IntN(6) {
			at := random.IntN(len(want))
			data := bytes.Repeat([]byte{byte(random.IntN(3))}, min(1+random.IntN(3*blockSize), len(want)-at))
			copy(want[at:], data)
			if _, err := from.WriteAt(data, int64(at)); err != nil {
				t.Fatal(err)
			}
		}
		var reported int64
		c := Copy{From: from, Progress: func(n int64) { reported += n }}
		if seed%2 == 1 {
			c.Offset = random.Int64N(int64(len(want)))
			c.Length = 1 + random.Int64N(int64(len(want))-c.Offset)
			want = want[c.Offset : c.Offset+c.Length]
		}
		if err := c.To(t.Context(), to); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got, err := os.ReadFile(to.Name()); err != nil || !bytes.Equal(got, want) || reported != int64(len(want)) {
			t.Fatalf("seed %d: the copy of %d bytes differs: it has %d, and %d were reported (%v)", seed, len(want), len(got), reported, err)
		}
	}
}
