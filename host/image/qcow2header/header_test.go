package qcow2header

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
)

// encode returns a header with an unknown extension of the given length before the extension for the backing format.
func encode(version uint32, size uint64, unknownLength int, name, format string) []byte {
	be := binary.BigEndian
	head := make([]byte, version2Length)
	if version == 3 {
		head = make([]byte, Length)
		be.PutUint32(head[100:], Length)
	}
	copy(head, Magic)
	be.PutUint32(head[4:], version)
	be.PutUint64(head[24:], size)
	extend := func(kind uint32, data string) {
		head = append(be.AppendUint32(be.AppendUint32(head, kind), uint32(len(data))), data...)
		head = append(head, make([]byte, -len(data)&7)...)
	}
	extend(0x6803f857, strings.Repeat("x", unknownLength))
	extend(BackingFormatExtension, format)
	extend(0, "")
	be.PutUint64(head[8:], uint64(len(head)))
	be.PutUint32(head[16:], uint32(len(name)))
	return append(append(head, name...), make([]byte, Length)...)
}

func TestParseReturnsWhatWasEncoded(t *testing.T) {
	r := rand.New(rand.NewPCG(38, 1))
	for range 500 {
		version, size := 2+r.Uint32N(2), r.Uint64()
		wantName, wantFormat := strings.Repeat("n", r.IntN(300)), []string{"raw", "qcow2", "12345678"}[r.IntN(3)]
		h, err := Parse(encode(version, size, r.IntN(50), wantName, wantFormat))
		if err != nil || h.Version != version || h.Size != size || h.HasExternalData() {
			t.Fatalf("Parse = %+v, %v, want version %d, size %d and no external data", h, err, version, size)
		}
		if name, format, err := h.Backing(); name != wantName || format != wantFormat || err != nil {
			t.Fatalf("Backing() = %q, %q, %v, want %q, %q", name, format, err, wantName, wantFormat)
		}
	}
}

func TestBadHeadersAreRefused(t *testing.T) {
	head := encode(3, 1<<30, 0, "base.raw", "raw")
	for _, bad := range [][]byte{nil, head[:Length-1], head[1:]} {
		if _, err := Parse(bad); !errors.Is(err, ErrNotQcow2) {
			t.Errorf("Parse(%q) = %v, want ErrNotQcow2", bad, err)
		}
	}
	head[79] = externalDataBit
	binary.BigEndian.PutUint64(head[8:], 1<<64-4)
	h, _ := Parse(head)
	if _, _, err := h.Backing(); !errors.Is(err, ErrDamaged) || !h.HasExternalData() {
		t.Errorf("Backing() = %v and HasExternalData() = %v, want ErrDamaged and true", err, h.HasExternalData())
	}
}

func FuzzParse(f *testing.F) {
	f.Add(encode(2, 1<<30, 3, "base.raw", "raw"))
	f.Add(encode(3, 1<<30, 8, "base.qcow2", "qcow2"))
	f.Fuzz(func(t *testing.T, head []byte) {
		h, _ := Parse(head)
		if name, format, _ := h.Backing(); !bytes.Contains(head, []byte(name)) || !bytes.Contains(head, []byte(format)) {
			t.Errorf("Backing() = %q, %q, want texts from the header %q", name, format, head)
		}
	})
}
