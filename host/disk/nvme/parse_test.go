package nvme

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"quorate/host/disk"
	"quorate/host/disk/kernel"
)

// reportOf makes a report in which each host has that many controllers, and the first one holds the reservation.
func reportOf(generation uint32, rtype byte, controllers int, list ...disk.Key) []byte {
	b := make([]byte, entrySize)
	binary.LittleEndian.PutUint32(b, generation)
	binary.LittleEndian.PutUint16(b[5:], uint16(len(list)*controllers))
	b[4] = rtype
	for range controllers {
		for host, k := range list {
			e := make([]byte, entrySize)
			if rtype != 0 && host == 0 || rtype >= allRegistrants {
				e[2] = 1
			}
			copy(e[8:], keys(k, disk.Key(host+1)))
			b = append(b, e...)
		}
	}
	return b
}

func TestReportsAreReadAsTheyWereMade(t *testing.T) {
	r := rand.New(rand.NewPCG(26, 2))
	for range 2000 {
		rtype := r.IntN(7)
		want := disk.Reservations{Generation: r.Uint32(), Type: []disk.Type{0, 1, 3, 5, 6, 5, 8}[rtype]}
		for range 1 + r.IntN(20) {
			want.Keys = append(want.Keys, disk.Key(1+r.Uint64N(8)<<r.IntN(60)))
		}
		if rtype >= 1 && rtype <= 4 {
			want.Holder = want.Keys[0]
		}
		b := reportOf(want.Generation, byte(rtype), 1+r.IntN(3), want.Keys...)
		if got, err := parseReport(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v, %v; want %+v", got, err, want)
		}
		if got, err := parseReport(b[:r.IntN(len(b))]); err == nil {
			t.Fatalf("parseReport of a truncated report = %+v, want an error, because a missing key would be considered removed", got)
		}
	}
}

func TestFormatsAreReadAsTheyWereMade(t *testing.T) {
	r := rand.New(rand.NewPCG(26, 3))
	for range 2000 {
		var b [identifySize]byte
		blocks := 1 + r.Uint64N(1<<40)
		index := r.IntN(64)
		shift := 9 + r.IntN(5)
		metadata := r.IntN(2) * 8
		binary.LittleEndian.PutUint64(b[:], blocks)
		b[25] = byte(index)
		b[26] = byte(index&0xf | index>>4<<5)
		b[128+4*index] = byte(metadata)
		b[130+4*index] = byte(shift)
		f, err := parseNamespace(&b)
		if usable := metadata == 0 && (shift == 9 || shift == 12); usable != (err == nil) ||
			usable && (f.size != int64(blocks<<shift) || f.blockSize != 1<<shift) {
			t.Fatalf("parseNamespace of %d blocks of 2^%d with %d bytes of metadata in format %d = %+v, %v; "+
				"want usable = %v, with those sizes if usable", blocks, shift, metadata, index, f, err, usable)
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add(reportOf(7, writeExclusive, 2, 1, 2))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := parseReport(b); err == nil && (len(r.Keys) >= len(b)/entrySize || r.Holder != 0 && !r.Has(r.Holder)) {
			t.Errorf("parseReport = %+v, want keys that fit the input and a registered holder", r)
		}
	})
}

func FuzzIdentify(f *testing.F) {
	f.Add(append(append([]byte{1}, make([]byte, 129)...), 9))
	f.Fuzz(func(t *testing.T, data []byte) {
		var b [identifySize]byte
		copy(b[:], data)
		if n, err := parseNamespace(&b); err == nil && (n.size <= 0 || n.size%int64(n.blockSize) != 0) {
			t.Errorf("parseNamespace = %+v, want a positive size in whole blocks", n)
		}
		if c := parseController(&b); c.afterlife(5*time.Second) <= 15*time.Second {
			t.Errorf("parseController = %+v, want a quiesce period above 15s", c)
		}
	})
}

func TestAfterlife(t *testing.T) {
	for c, want := range map[controller]time.Duration{
		{}: 45 * time.Second, {quiesce: time.Second}: 16 * time.Second, {granularity: 4 * time.Second, quiesce: time.Second}: 25 * time.Second,
	} {
		if got := c.afterlife(5 * time.Second); got != want {
			t.Errorf("%+v: %v, want %v", c, got, want)
		}
	}
}

// TestOnlyACompletionFinishesAWrite checks for every status that callers can tell whether the write may still take
// effect.
func TestOnlyACompletionFinishesAWrite(t *testing.T) {
	for s := range status(1 << 15) {
		if err := s.err(); (err == nil) != (s.code() == 0) || disk.Uncertain(err) == s.answered() {
			t.Fatalf("status %#x: err() = %v, want nil only on success, and uncertain only without a completion", s, err)
		}
	}
	if status(0x370).answered() || status(0x371).answered() || !errors.Is(status(0x4083).err(), disk.ErrConflict) {
		t.Error("want the kernel's own codes not to be completions, and 0x83 to be a conflict")
	}
}

func TestLayoutOfTheIoctl(t *testing.T) {
	var p passthrough
	if got := [...]uintptr{
		unsafe.Offsetof(p.data), unsafe.Offsetof(p.dwords), unsafe.Offsetof(p.timeout), unsafe.Sizeof(p),
	}; got != [...]uintptr{24, 40, 64, 72} {
		t.Errorf("offsets and size of passthrough = %v, want [24 40 64 72]", got)
	}
}

func TestConnectionsThatAllowNoFence(t *testing.T) {
	good := kernel.Controller{Transport: "tcp", HostID: "a", KeepAlive: time.Second}
	for says, second := range map[string]kernel.Controller{
		"a disk of this server": {Transport: "pcie"},
		"without a host ID":     {Transport: "fc", KeepAlive: time.Second},
		"different host IDs":    {Transport: "tcp", HostID: "b", KeepAlive: time.Second},
		"without a keep alive":  {Transport: "rdma", HostID: "a"},
		"no identity":           good,
	} {
		if _, err := attach(disk.Info{}, []kernel.Controller{good, second}); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%v, want %q", err, says)
		}
	}
}
