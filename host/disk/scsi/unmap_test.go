package scsi

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"quorate/host/disk"
)

var thinCapacity = append(make([]byte, 14), 0x80)

// blockLimits returns the body of VPD page 0xB0.
func blockLimits(blocks, ranges, granule, alignment uint32) []byte {
	b := make([]byte, 60)
	for i, v := range []uint32{blocks, ranges, granule, alignment} {
		binary.BigEndian.PutUint32(b[16+4*i:], v)
	}
	return b
}

func TestUnmapLimitsAreRead(t *testing.T) {
	const unlimited, valid = 1<<32 - 1, 1 << 31
	withUnmap := []byte{0, 0x80}
	for name, c := range map[string]struct {
		capacity, limits, provisioning []byte
		want                           disk.UnmapLimits
		refusal                        string
	}{
		"no limits": {
			thinCapacity, blockLimits(unlimited, unlimited, 0, 0), withUnmap,
			disk.UnmapLimits{MaxBytes: unlimited * 4096, MaxRanges: maxUnmapRanges, Granularity: 4096},
			"",
		},
		"aligned, without page 0xB2": {
			thinCapacity, blockLimits(1024, 1, 16, valid|19), nil,
			disk.UnmapLimits{MaxBytes: 4 << 20, MaxRanges: 1, Granularity: 64 << 10, Alignment: 3 * 4096},
			"",
		},
		"alignment that is not valid": {
			thinCapacity, blockLimits(1024, 2, 16, 3), withUnmap, disk.UnmapLimits{MaxBytes: 4 << 20, MaxRanges: 2, Granularity: 64 << 10}, "",
		},
		"thick":           {make([]byte, 32), blockLimits(1, 1, 1, 0), withUnmap, disk.UnmapLimits{}, "LBPME=0"},
		"WRITE SAME only": {thinCapacity, blockLimits(1, 1, 1, 0), []byte{0, 0x40}, disk.UnmapLimits{}, "LBPU=0"},
		"page of SBC-2":   {thinCapacity, make([]byte, 12), withUnmap, disk.UnmapLimits{}, "no limits"},
		"no ranges":       {thinCapacity, blockLimits(1, 0, 1, 0), withUnmap, disk.UnmapLimits{}, "no blocks"},
		"huge granules":   {thinCapacity, blockLimits(1, 1, unlimited, 0), withUnmap, disk.UnmapLimits{}, "in units of"},
	} {
		got, err := parseUnmapLimits(c.capacity, c.limits, c.provisioning, 4096)
		if got != c.want || errors.Is(err, disk.ErrUnsupported) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: parseUnmapLimits = %+v, %v; want %+v and the refusal %q", name, got, err, c.want, c.refusal)
		}
	}
}

func FuzzUnmapLimits(f *testing.F) {
	rnd := rand.New(rand.NewPCG(3, 4))
	for range 50 {
		number := func() uint32 { return rnd.Uint32() >> rnd.IntN(33) }
		f.Add(thinCapacity, blockLimits(number(), number(), number(), rnd.Uint32())[:28+rnd.IntN(33)], []byte{0, 0x80})
	}
	f.Fuzz(func(t *testing.T, capacity, limits, provisioning []byte) {
		l, err := parseUnmapLimits(capacity, limits, provisioning, 512)
		if err == nil && (l.MaxBytes <= 0 || l.MaxRanges <= 0 || l.Alignment < 0 || l.Alignment >= l.Granularity) {
			t.Errorf("parseUnmapLimits(%x) = %+v, want positive limits and an alignment within a granule", limits, l)
		}
	})
}

// lastCommand is a Transport that accepts every command.
type lastCommand struct {
	Transport
	Command
}

func (l *lastCommand) Do(_ context.Context, c Command) (Result, error) {
	l.Command = c
	return Result{}, nil
}

func TestUnmapIsEncoded(t *testing.T) {
	sent := &lastCommand{}
	u := &Unit{t: sent, info: disk.Info{BlockSize: 4096}}
	u.size.Store(64 << 40)
	if err := u.Unmap(t.Context(), []disk.Range{{Offset: 32 << 40, Length: 1 << 20}}); err != nil {
		t.Fatal(err)
	}
	cdb := []byte{0x42, 0, 0, 0, 0, 0, 0, 0, 24, 0}
	list := []byte{0, 22, 0, 16, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0}
	if !bytes.Equal(sent.CDB, cdb) || !bytes.Equal(sent.Data, list) || sent.Direction != Out {
		t.Errorf("Unmap sent %x with %x, want %x with %x", sent.CDB, sent.Data, cdb, list)
	}
	for _, bad := range []disk.Range{{Offset: 512, Length: 4096}, {Offset: 4096}, {Offset: -4096, Length: 4096}, {Length: 32 << 40}} {
		if err := u.Unmap(t.Context(), []disk.Range{bad}); err == nil {
			t.Errorf("Unmap(%v) succeeded, want an error", bad)
		}
	}
}
