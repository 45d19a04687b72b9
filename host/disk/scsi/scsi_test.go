package scsi

import (
	"context"
	"encoding/binary"
	"errors"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"quorate/host/disk"
)

// script is a transport that returns canned results, regardless of the command.
type script struct {
	results []Result
	data    [][]byte
	n       int
}

func (s *script) Do(_ context.Context, c Command) (Result, error) {
	if len(s.results) == 0 {
		return Result{}, disk.ErrPathLost
	}
	i := s.n % len(s.results)
	s.n++
	r := s.results[i]
	if c.Direction == In && i < len(s.data) {
		r.Moved = copy(c.Data, s.data[i])
	}
	return r, nil
}
func (s *script) ResetUnit(context.Context) error { return nil }
func (s *script) Close() error                    { return nil }

func TestRunDistinguishesErrors(t *testing.T) {
	ctx := context.Background()
	for _, c := range []struct {
		name string
		r    Result
		want error
	}{
		{"conflict", Result{Status: 0x18}, disk.ErrConflict},
		{"unknown command", Result{Status: 2, Key: 5, ASC: 0x20}, disk.ErrUnsupported},
	} {
		if _, err := Run(ctx, &script{results: []Result{c.r}}, c.name, Command{}); !errors.Is(err, c.want) {
			t.Errorf("Run with %s = %v, want %v", c.name, err, c.want)
		}
	}
	var ua *disk.AttentionError
	if _, err := Run(ctx, &script{results: []Result{{Status: 2, Key: 6, ASC: 0x29}}}, "x", Command{}); !errors.As(err, &ua) {
		t.Errorf("Run with sense 29/00 = %v, want an AttentionError", err)
	}
	if _, err := Run(ctx, &script{results: []Result{{Status: 0x40}}}, "x", Command{}); !errors.As(err, &ua) || !ua.Reservation() {
		t.Errorf("Run with TASK ABORTED = %v, want a unit attention that affects reservations", err)
	}
	// ABORTED COMMAND for a reset is a unit attention too. Other aborts are retried, as are a controller
	// takeover and a unit that is becoming ready.
	if _, err := Run(ctx, &script{results: []Result{{Status: 2, Key: 0xb, ASC: 0x29, ASCQ: 3}}}, "x", Command{}); !errors.As(err, &ua) ||
		!ua.Reservation() {
		t.Errorf("Run with sense 0b/29/03 = %v, want a unit attention that affects reservations", err)
	}
	for _, r := range []Result{
		{Status: 2, Key: 0xb, ASC: 0x47},
		{Status: 2, Key: 2, ASC: 4, ASCQ: 0xa},
		{Status: 2, Key: 2, ASC: 4, ASCQ: 1},
		{Status: 2, Key: 2, ASC: 4, ASCQ: 0x14},
	} {
		s := &script{results: []Result{r, r, r, {}}}
		if _, err := Run(ctx, s, "x", Command{}); err != nil || s.n != 4 {
			t.Errorf("Run with three results %+v = %v after %d commands, want nil after 4", r, err, s.n)
		}
	}
	// A standby path is a lost path, not a sense error that would be reported to the writer.
	var sense *disk.SenseError
	if _, err := Run(ctx, &script{results: []Result{{Status: 2, Key: 2, ASC: 4, ASCQ: 0xb}}}, "x", Command{}); !errors.Is(err,
		disk.ErrPathLost) || errors.As(err, &sense) || disk.Uncertain(err) {
		t.Errorf("Run with sense 02/04/0b = %v, want a certain ErrPathLost without a SenseError", err)
	}
	// A thin LUN that gets no space is full, like any other disk.
	if _, err := Run(ctx, &script{results: []Result{{Status: 2, Key: 7, ASC: 0x27, ASCQ: 7}}}, "x", Command{}); !errors.Is(err,
		disk.ErrNoSpace) || !errors.Is(err, syscall.ENOSPC) || disk.Uncertain(err) {
		t.Errorf("Run with sense 07/27/07 = %v, want a certain ErrNoSpace", err)
	}
	// A deleted LUN is a lost path too, but distinguishable by ErrNoUnit.
	if _, err := Run(ctx, &script{results: []Result{{Status: 2, Key: 5, ASC: 0x25}}}, "x", Command{}); !errors.Is(err, disk.ErrNoUnit) ||
		!errors.Is(err, disk.ErrPathLost) || errors.As(err, &sense) || disk.Uncertain(err) {
		t.Errorf("Run with sense 05/25/00 = %v, want a certain ErrNoUnit without a SenseError", err)
	}
	if _, err := Run(ctx, &script{results: []Result{{Status: 2, Key: 3, ASC: 0x11}}}, "x", Command{}); !errors.As(err, &sense) {
		t.Errorf("Run with an unreadable block = %v, want a SenseError", err)
	}
	// 3f/0e and BUSY are retried.
	s := &script{results: []Result{{Status: 2, Key: 6, ASC: 0x3f, ASCQ: 0x0e}, {Status: 8}, {}}}
	if _, err := Run(ctx, s, "x", Command{}); err != nil || s.n != 3 {
		t.Errorf("Run with sense 3f/0e and BUSY = %v after %d commands, want nil after 3", err, s.n)
	}
	s = &script{results: []Result{{Status: 2, Key: 6, ASC: 0x3f, ASCQ: 0x0e}}}
	if _, err := Run(ctx, s, "x", Command{}); err == nil {
		t.Error("Run with an endless unit attention succeeded, want an error")
	}
}

func TestReservationsAreReadAtOneGeneration(t *testing.T) {
	keys := make([]byte, 24)
	binary.BigEndian.PutUint32(keys, 5)
	binary.BigEndian.PutUint32(keys[4:], 16)
	binary.BigEndian.PutUint64(keys[8:], 0xa)
	binary.BigEndian.PutUint64(keys[16:], 0xb)
	held := make([]byte, 24)
	binary.BigEndian.PutUint32(held, 6)
	binary.BigEndian.PutUint32(held[4:], 16)
	binary.BigEndian.PutUint64(held[8:], 0xa)
	held[21] = 1
	s := &script{results: make([]Result, 2), data: [][]byte{keys, held}}
	if _, err := Reservations(context.Background(), s); err == nil {
		t.Error("Reservations with responses of two generations succeeded, want an error")
	}
	binary.BigEndian.PutUint32(held, 5)
	r, err := Reservations(context.Background(), s)
	if err != nil || r.Holder != 0xa || r.Type != 1 || len(r.Keys) != 2 || r.Generation != 5 {
		t.Errorf("Reservations = %+v, %v; want type 1, holder 0xa, 2 keys and generation 5", r, err)
	}
}

// TestTaskAborted checks that TAS is parsed from the responses of LIO and SCST, and from a unit without a
// control mode page.
func TestTaskAborted(t *testing.T) {
	ctx := context.Background()
	page := []byte{15, 0, 0, 0, 0x0a, 10, 2, 0, 0, 0x40, 0, 0, 0, 0, 0, 0}
	if on, err := taskAborted(ctx, &script{results: make([]Result, 1), data: [][]byte{page}}); err != nil || !on {
		t.Errorf("taskAborted with TAS set = %v, %v; want true", on, err)
	}
	page[9] = 0
	if on, err := taskAborted(ctx, &script{results: make([]Result, 1), data: [][]byte{page}}); err != nil || on {
		t.Errorf("taskAborted with TAS clear = %v, %v; want false", on, err)
	}
	if on, err := taskAborted(ctx, &script{results: []Result{{Status: 2, Key: 5, ASC: 0x24}}}); err != nil || on {
		t.Errorf("taskAborted without the page = %v, %v; want false", on, err)
	}
}

// TestCaching checks that WCE and DPOFUA are parsed, and that a unit without a cache is distinguished from a
// unit that does not report its cache.
func TestCaching(t *testing.T) {
	for _, c := range []struct {
		name                 string
		page                 []byte
		reported, cache, fua bool
	}{
		{"as tgt", []byte{23, 0, 0x10, 0, 0x08, 0x12, 0x14, 0}, true, true, true},
		{"write through", []byte{23, 0, 0, 0, 0x08, 0x12, 0x10, 0}, true, false, false},
		{"after a block descriptor", append([]byte{31, 0, 0x10, 8}, 0, 0, 0, 0, 0, 0, 2, 0, 0x88, 0x12, 0, 0), true, false, true},
		{"another page", []byte{15, 0, 0x10, 0, 0x0a, 0x0a, 0x04, 0}, false, true, true},
		{"no page", []byte{3, 0, 0x10, 0}, false, true, true},
		{"no answer", nil, false, true, false},
	} {
		reported, cache, fua, err := caching(context.Background(), &script{results: make([]Result, 1), data: [][]byte{c.page}})
		if err != nil || reported != c.reported || cache != c.cache || fua != c.fua {
			t.Errorf("%s: caching = reported %v, cache %v, FUA %v, %v; want %v, %v, %v, nil",
				c.name, reported, cache, fua, err, c.reported, c.cache, c.fua)
		}
	}
}

// cdbs is a transport that completes every command successfully, and records its CDB.
type cdbs struct {
	script
	sent [][]byte
}

func (s *cdbs) Do(_ context.Context, c Command) (Result, error) {
	s.sent = append(s.sent, append([]byte(nil), c.CDB...))
	return Result{}, nil
}

// TestForcedWrite checks that FUA is set only in a forced write.
func TestForcedWrite(t *testing.T) {
	s := &cdbs{}
	u := &Unit{t: s, info: disk.Info{BlockSize: 512}, chunk: 512}
	u.size.Store(4096)
	if err := errors.Join(u.WriteForced(context.Background(), make([]byte, 1024), 0),
		u.WriteAt(context.Background(), make([]byte, 512), 0)); err != nil {
		t.Fatal(err)
	}
	if len(s.sent) != 3 || s.sent[0][0] != 0x8a || s.sent[0][1] != 8 || s.sent[1][1] != 8 || s.sent[2][1] != 0 {
		t.Errorf("CDBs sent = %x, want two WRITE(16) with FUA and one without", s.sent)
	}
}

// TestUnitInUseHasReservations checks that a unit is still reported to support reservations if MODE SENSE
// conflicts with another node's reservation, and that an unrelated error does not affect the reported
// capabilities.
func TestUnitInUseHasReservations(t *testing.T) {
	keys := make([]byte, 8)
	s := &script{
		results: []Result{{Status: statusConflict}, {Status: statusConflict}, {Moved: 8}, {Moved: 8}, {Status: statusConflict}},
		data:    [][]byte{nil, nil, keys, keys, nil},
	}
	if c, err := Capabilities(context.Background(), s); err != nil || !c.Reservations || !c.WriteCache {
		t.Errorf("Capabilities of a unit reserved by another node = %+v, %v; want Reservations and WriteCache", c, err)
	}
	s = &script{results: []Result{{}, {}, {Status: statusCheck, Key: 4, ASC: 0x44}}}
	if c, err := Capabilities(context.Background(), s); err == nil {
		t.Errorf("Capabilities with a hardware error = %+v, want an error", c)
	}
	s = &script{results: []Result{{}, {}, {Status: statusCheck, Key: 5, ASC: 0x20}}}
	if c, err := Capabilities(context.Background(), s); err != nil || c.Reservations {
		t.Errorf("Capabilities of a unit that rejects the reservation command = %+v, %v; want Reservations = false and no error", c, err)
	}
}

// TestNamesOfAKey reads two registrations, of which one has the key, as LIO writes them.
func TestNamesOfAKey(t *testing.T) {
	b := make([]byte, 8)
	for i, name := range []string{"iqn.2026-11.test:a,i,0x800a1b", "iqn.2026-11.test:b,i,0x800a1b"} {
		d := make([]byte, 24+4+40)
		binary.BigEndian.PutUint64(d, uint64(0xa+i))
		binary.BigEndian.PutUint32(d[20:], uint32(len(d)-24))
		d[24], d[27] = 0x45, 40
		copy(d[28:], name)
		b = append(b, d...)
	}
	binary.BigEndian.PutUint32(b[4:], uint32(len(b)-8))
	names, err := Names(context.Background(), &script{results: make([]Result, 1), data: [][]byte{b}}, 0xb)
	if err != nil || len(names) != 1 || names[0] != "iqn.2026-11.test:b" {
		t.Errorf("Names = %q, %v; want iqn.2026-11.test:b", names, err)
	}
}

// TestNothingIsTrusted checks that no response from a target causes a panic or an impossible size.
func TestNothingIsTrusted(t *testing.T) {
	ctx := context.Background()
	rapid.Check(t, func(t *rapid.T) {
		s := &script{}
		for range rapid.IntRange(1, 6).Draw(t, "answers") {
			s.results = append(s.results, Result{
				Status: rapid.SampledFrom([]byte{0, 0, 0, 2, 0x18}).Draw(t, "status"),
				Key:    rapid.SampledFrom([]byte{0, 5, 6}).Draw(t, "key"),
				ASC:    rapid.Byte().Draw(t, "asc"),
			})
			s.data = append(s.data, rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "data"))
		}
		if info, _, err := Identify(ctx, s, "x"); err == nil && (info.Size <= 0 || info.Size%int64(info.BlockSize) != 0) {
			t.Fatalf("Identify = %+v, want a positive size in whole blocks", info)
		}
		_, _ = ReportLUNs(ctx, s)
		_, _ = Reservations(ctx, s)
		_, _ = Names(ctx, s, 0)
		_, _ = Capabilities(ctx, s)
		_, _ = NewUnit(ctx, s, "x")
	})
}

func FuzzIdentity(f *testing.F) {
	f.Add([]byte{1, 3, 0, 8, 0x60, 1, 2, 3, 4, 5, 6, 7})
	f.Fuzz(func(t *testing.T, b []byte) {
		if got := identity([]byte{1, 3, 0, 8, 0x60, 1, 2, 3, 4, 5, 6, 7}); got != "naa.6001020304050607" {
			t.Fatalf("identity = %q, want naa.6001020304050607", got)
		}
		_ = identity(b)
		_ = page(b, 0x83)
	})
}
