//go:build cgo

//quorate:tier test

package iscsi

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/test/kit/skip"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

func TestDiscoverAndList(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t)
	targets, err := Discover(ctx, o.Portal, o)
	must(t, err)
	if len(targets) != 1 || targets[0].IQN != testIQN || len(targets[0].Portals) != 1 || targets[0].Portals[0] != o.Portal {
		t.Fatalf("Discover = %+v, want %s at %s", targets, testIQN, o.Portal)
	}
	infos, err := List(ctx, o)
	must(t, err)
	if len(infos) != 2 {
		t.Fatalf("List = %+v, want 2 LUNs", infos)
	}
	q := infos[0]
	if q.Serial != "A0001" || q.Size != 64<<20 || q.BlockSize != 512 || q.URL != URL(o.Portal, testIQN, 1) || q.ID == "" ||
		q.ID == infos[1].ID {
		t.Fatalf("List = %+v, want LUN 1 first, with serial A0001, 64 MiB and its own ID", infos)
	}
	t.Logf("%+v", infos)
}

// TestLUNNumbersFrom256 checks that LUN numbers from 256 on each address their own unit, and are listed
// correctly.
func TestLUNNumbersFrom256(t *testing.T) {
	ctx := testContext(t)
	sizes := map[int]int64{1: 64 << 20, 255: 65 << 20, 256: 66 << 20, 257: 67 << 20, 16383: 68 << 20}
	_, o := startTarget(t, func(o *tgt.Options) {
		o.LUNs = nil
		for n, size := range sizes {
			o.LUNs = append(o.LUNs, tgt.LUN{
				Number: n, Name: fmt.Sprint("L", n), Size: size, ID: fmt.Sprint(51000000 + n), Serial: fmt.Sprint(7000 + n),
			})
		}
	})
	for n, size := range sizes {
		o.LUN = n
		l, err := Open(ctx, o)
		if err != nil {
			t.Error(err)
			continue
		}
		if i := l.Info(); i.Size != size || i.URL != URL(o.Portal, testIQN, n) {
			t.Errorf("Info() of LUN %d = %+v, want size %d and the URL of that LUN", n, i, size)
		}
		must(t, l.WriteAt(ctx, make([]byte, 1<<20), 0))
		must(t, l.ResetUnit(ctx))
		must(t, l.Close())
	}
	o.LUN = 300
	if _, err := Open(ctx, o); !errors.Is(err, disk.ErrNoUnit) {
		t.Errorf("Open of the missing LUN 300 = %v, want ErrNoUnit", err)
	}
	infos, err := List(ctx, o)
	must(t, err)
	for _, i := range infos {
		_, _, n, err := ParseURL(i.URL)
		if err != nil || sizes[n] != i.Size {
			t.Errorf("List returned %s as %+v (ParseURL: %v), want a valid URL and size %d", i.URL, i, err, sizes[n])
		}
	}
	if len(infos) != len(sizes) {
		t.Errorf("List returned %d LUNs, want %d", len(infos), len(sizes))
	}
}

func TestReadWriteAndSplit(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t)
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	want := make([]byte, 3<<20+512)
	_, _ = rand.Read(want)
	must(t, l.WriteAt(ctx, want, 512))
	must(t, l.Flush(ctx))
	got := make([]byte, len(want))
	must(t, l.ReadAt(ctx, got, 512))
	if !bytes.Equal(got, want) {
		t.Fatal("ReadAt returned other data than was written")
	}
	if err := l.WriteAt(ctx, want[:512], 64<<20); err == nil {
		t.Error("WriteAt beyond the end succeeded, want an error")
	}
	c, err := l.Capabilities(ctx)
	must(t, err)
	if strict := tgttest.LIO(); !c.Reservations || c.Persist != strict || c.PreemptAbort != strict || c.TaskAborted != strict {
		t.Errorf("Capabilities = %+v, want Reservations, and Persist, PreemptAbort and TaskAborted all %v", c, strict)
	}
	t.Logf("%+v", c)
}

// TestSlowFlush checks that a flush that exceeds the command timeout and delays a write does not drop the
// session, while a completely silent target is still detected quickly.
func TestSlowFlush(t *testing.T) {
	ctx := testContext(t)
	target, o := startTarget(t, func(o *tgt.Options) {
		const size = 8 << 20
		slowBacking(t, filepath.Join(o.Dir, "slow.img"), size, &slowFile{flush: 2500 * time.Millisecond})
		o.LUNs = append(o.LUNs, tgt.LUN{Number: 3, Name: "slow", Size: size})
	})
	o.LUN, o.Timeout = 3, time.Second
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	session := l.(disk.Sessioned).Session()
	must(t, l.WriteAt(ctx, make([]byte, 4096), 0))
	var write sync.WaitGroup
	write.Go(func() {
		if err := l.WriteAt(ctx, make([]byte, 4096), 4096); err != nil {
			t.Error(err)
		}
	})
	must(t, l.Flush(ctx))
	write.Wait()
	if l.(disk.Sessioned).Session() != session {
		t.Error("the session changed during a slow flush, want the same session")
	}
	must(t, target.Pause())
	begin := time.Now()
	if err := l.Flush(ctx); !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("Flush on a paused target = %v, want ErrPathLost", err)
	}
	t.Logf("a silent target is noticed after %v", time.Since(begin))
	if took := time.Since(begin); took > 20*time.Second {
		t.Errorf("Flush on a paused target took %v, want at most 20s", took)
	}
	must(t, target.Resume())
}

// TestStuckReadAmongFlushes checks that a stuck read drops the session, however many short flushes complete
// meanwhile.
func TestStuckReadAmongFlushes(t *testing.T) {
	if tgttest.LIO() {
		skip.NotApplicable(t, "the machine of LIO reads the file when it starts, and would hang")
	}
	ctx := testContext(t)
	stuck := make(chan struct{})
	_, o := startTarget(t, func(o *tgt.Options) {
		const size = 8 << 20
		slowBacking(t, filepath.Join(o.Dir, "slow.img"), size, &slowFile{stuck: stuck})
		o.LUNs = append(o.LUNs, tgt.LUN{Number: 3, Name: "slow", Size: size})
	})
	o.LUN, o.Timeout = 3, time.Second
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	read := make(chan error, 1)
	go func() { read <- l.ReadAt(ctx, make([]byte, 4096), 0) }()
	defer close(stuck)
	for begin := time.Now(); ; {
		select {
		case err := <-read:
			if !errors.Is(err, disk.ErrPathLost) {
				t.Errorf("stuck read = %v, want ErrPathLost", err)
			}
			return
		default:
		}
		if time.Since(begin) > 10*time.Second {
			t.Fatal("the stuck read has not returned after 10s, want ErrPathLost")
		}
		_ = l.Flush(ctx)
		time.Sleep(time.Millisecond)
	}
}

// TestDeletedLUN checks that a deleted LUN is distinguished from a lost path, both when it is open and in
// Open.
func TestDeletedLUN(t *testing.T) {
	ctx := testContext(t)
	target, o := startTarget(t)
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	must(t, target.TakeLUN(ctx, o.LUN))
	for err = l.ReadAt(ctx, make([]byte, 512), 0); errors.As(err, new(*disk.AttentionError)); {
		err = l.ReadAt(ctx, make([]byte, 512), 0)
	}
	if !errors.Is(err, disk.ErrNoUnit) || !errors.Is(err, disk.ErrPathLost) || disk.Uncertain(err) {
		t.Errorf("ReadAt of a deleted LUN = %v, want a certain ErrNoUnit and ErrPathLost", err)
	}
	if _, err := Open(ctx, node(o, "b")); !errors.Is(err, disk.ErrNoUnit) {
		t.Errorf("Open of a deleted LUN = %v, want ErrNoUnit", err)
	}
	if infos, err := List(ctx, o); err != nil || len(infos) != 1 {
		t.Errorf("List = %+v, %v; want the one remaining LUN", infos, err)
	}
}

func TestManyAtOnce(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t)
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	var wg sync.WaitGroup
	errs := make(chan error, 64)
	for i := range 64 {
		wg.Go(func() {
			b := bytes.Repeat([]byte{byte(i)}, 8192)
			got := make([]byte, 8192)
			for n := range 20 {
				off := int64(i*20+n) * 8192
				if err := errors.Join(l.WriteAt(ctx, b, off), l.ReadAt(ctx, got, off)); err != nil {
					errs <- err
					return
				}
				if !bytes.Equal(got, b) {
					errs <- errors.New("read back something else")
					return
				}
			}
		})
	}
	wg.Wait()
	close(errs)
	for err := range errs {
		t.Fatalf("concurrent I/O failed: %v", err)
	}
}

func TestChap(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t, func(o *tgt.Options) { o.User, o.Password = "quorate", "a-long-password" })
	if l, err := Open(ctx, o); err == nil {
		l.Close()
		t.Fatal("Open without a CHAP password succeeded, want an error")
	} else {
		t.Log(err)
	}
	o.CHAP = CHAP{User: "quorate", Password: "a-wrong-password"}
	if l, err := Open(ctx, o); err == nil {
		l.Close()
		t.Fatal("Open with a wrong CHAP password succeeded, want an error")
	}
	o.CHAP.Password = "a-long-password"
	l, err := Open(ctx, o)
	must(t, err)
	must(t, l.Close())
	if err := l.Flush(ctx); !errors.Is(err, disk.ErrClosed) {
		t.Fatalf("Flush after Close = %v, want ErrClosed", err)
	}
}

// TestSessionIsReestablished checks that the first command after a target restart reports it, and that a
// command bound to the old session is not executed.
func TestSessionIsReestablished(t *testing.T) {
	ctx := testContext(t)
	target, o := startTarget(t)
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	b := bytes.Repeat([]byte{7}, 512)
	must(t, l.WriteAt(ctx, b, 0))
	old := l.(disk.Sessioned).Session()
	must(t, target.Restart(ctx))
	lostOrAttention := 0
	for {
		err := l.ReadAt(ctx, b, 0)
		if err == nil {
			break
		}
		var ua *disk.AttentionError
		switch {
		case errors.As(err, &ua):
			lostOrAttention |= 2
		case errors.Is(err, disk.ErrPathLost):
			lostOrAttention |= 1
		default:
			t.Fatalf("ReadAt after the restart = %v, want nil, an AttentionError or ErrPathLost", err)
		}
	}
	if lostOrAttention&2 == 0 {
		t.Error("no read reported a unit attention after the restart")
	}
	if now := l.(disk.Sessioned).Session(); now == old {
		t.Errorf("Session() after the restart is still %d, want a new session", now)
	}
	var ua *disk.AttentionError
	if err := l.WriteAt(disk.OnSession(ctx, old), b, 0); !errors.As(err, &ua) || ua.ASC != 0x29 {
		t.Errorf("WriteAt bound to the previous session = %v, want an AttentionError with ASC 0x29", err)
	}
	must(t, l.WriteAt(disk.OnSession(ctx, l.(disk.Sessioned).Session()), b, 0))
}

// TestDeadlines checks that a cancelled caller returns immediately without dropping the session, and that a
// silent target drops the session after the timeout.
func TestDeadlines(t *testing.T) {
	ctx := testContext(t)
	target, o := startTarget(t)
	o.Timeout = 3 * time.Second
	l, err := Open(ctx, o)
	must(t, err)
	defer l.Close()
	b := make([]byte, 512)
	must(t, target.Pause())
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	session := l.(disk.Sessioned).Session()
	if err := l.WriteAt(short, b, 0); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("WriteAt with a deadline on a paused target = %v, want DeadlineExceeded", err)
	}
	must(t, target.Resume())
	// If the caller had waited for the timeout, the session would have been dropped.
	must(t, l.WriteAt(disk.OnSession(ctx, session), b, 0))
	must(t, target.Pause())
	if err := l.WriteAt(ctx, b, 0); !errors.Is(err, disk.ErrPathLost) {
		t.Errorf("WriteAt on a paused target = %v, want ErrPathLost", err)
	}
	must(t, target.Resume())
}

func TestReservationsOnTgt(t *testing.T) {
	ctx := testContext(t)
	_, o := startTarget(t)
	a, err := Open(ctx, node(o, "a"))
	must(t, err)
	defer a.Close()
	b, err := Open(ctx, node(o, "b"))
	must(t, err)
	defer b.Close()
	blk := make([]byte, 512)
	must(t, a.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0xa}))
	must(t, a.Reserve(ctx, disk.ReserveOut{Action: disk.ReserveAction, Key: 0xa, Type: 5}))
	if err := b.WriteAt(ctx, blk, 0); !errors.Is(err, disk.ErrConflict) {
		t.Fatalf("WriteAt without a key = %v, want ErrConflict", err)
	}
	must(t, b.ReadAt(ctx, blk, 0))
	must(t, b.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0xb}))
	must(t, b.WriteAt(ctx, blk, 0))
	r, err := a.Reservations(ctx)
	must(t, err)
	if !r.Has(0xa) || !r.Has(0xb) || r.Type != 5 {
		t.Fatalf("reservations = %+v, want type 5 with keys 0xa and 0xb", r)
	}
	must(t, a.Reserve(ctx, disk.ReserveOut{Action: disk.Preempt, Key: 0xa, ServiceKey: 0xb, Type: 5}))
	must(t, a.ResetUnit(ctx))
	var ua *disk.AttentionError
	if err := a.Flush(ctx); !errors.As(err, &ua) || !ua.Reservation() {
		t.Errorf("first Flush after the reset = %v, want a unit attention that affects reservations", err)
	}
	if err := a.Reserve(ctx, disk.ReserveOut{Action: disk.Register, Key: 0xa, ServiceKey: 0xa, Persist: true}); errors.Is(err,
		disk.ErrUnsupported) == tgttest.LIO() {
		t.Errorf("Register with APTPL = %v, want ErrUnsupported on every target but LIO", err)
	}
	if err := a.Reserve(ctx, disk.ReserveOut{Action: disk.ReserveAction, Key: 0xbad, Type: 5}); errors.Is(err,
		disk.ErrConflict) != tgttest.LIO() {
		t.Errorf("RESERVE with a wrong key = %v, want ErrConflict on LIO and only there", err)
	}
}

// TestRubbish checks that a garbage response, or none, causes an error.
func TestRubbish(t *testing.T) {
	ctx := testContext(t)
	for name, serve := range map[string]func(net.Conn){
		"closes": func(c net.Conn) { c.Close() },
		"garbage": func(c net.Conn) {
			_, _ = c.Write([]byte(strings.Repeat("\x23\x80\xff\x7f\x01", 4000)))
			_, _ = io.Copy(io.Discard, c)
		},
		"zeroes":  func(c net.Conn) { _, _ = c.Write(make([]byte, 4096)); _, _ = io.Copy(io.Discard, c) },
		"silence": func(c net.Conn) { _, _ = io.Copy(io.Discard, c) },
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			must(t, err)
			var wg sync.WaitGroup
			wg.Go(func() {
				for {
					c, err := l.Accept()
					if err != nil {
						return
					}
					wg.Go(func() { serve(c); c.Close() })
				}
			})
			defer wg.Wait()
			defer l.Close()
			o := Options{Portal: l.Addr().String(), Target: testIQN, InitiatorName: testName + "r", Timeout: 300 * time.Millisecond}
			if _, err := Open(ctx, o); err == nil {
				t.Error("Open succeeded without a valid response from the portal, want an error")
			}
			if _, err := Discover(ctx, o.Portal, o); err == nil {
				t.Error("Discover succeeded without a valid response from the portal, want an error")
			}
		})
	}
	if _, err := Open(ctx, Options{URL: "iscsi://127.0.0.1:1/" + testIQN + "/1", InitiatorName: testName + "r"}); !errors.Is(err,
		disk.ErrPathLost) {
		t.Errorf("Open without a listener = %v, want ErrPathLost", err)
	}
}

func TestOptions(t *testing.T) {
	for _, bad := range []string{
		"", "iscsi://h/x/1", "iscsi://h/iqn.x", "iscsi://h/iqn.x/-1", "iscsi://u:p@h/iqn.x/1", "http://h/iqn.x/1", "iscsi:///iqn.x/1",
	} {
		if _, _, _, err := ParseURL(bad); err == nil {
			t.Errorf("ParseURL(%q) succeeded, want an error", bad)
		}
	}
	portal, target, lun, err := ParseURL("iscsi://san/iqn.2026-11.x:y/3")
	if err != nil || portal != "san:3260" || target != "iqn.2026-11.x:y" || lun != 3 {
		t.Errorf("ParseURL = %s, %s, %d, %v; want san:3260, iqn.2026-11.x:y, 3", portal, target, lun, err)
	}
	a, b := Options{InitiatorName: "iqn.a", Target: "iqn.t", LUN: 1}, Options{InitiatorName: "iqn.a", Target: "iqn.t", LUN: 2}
	ar, aq := a.isid()
	if br, bq := b.isid(); ar == br && aq == bq {
		t.Error("two LUNs share an ISID")
	}
	if r, q := a.isid(); r != ar || q != aq {
		t.Error("two calls of isid returned different ISIDs for the same options")
	}
}

// TestPortalGroups checks that otherGroups returns one portal per group, except the caller's group.
func TestPortalGroups(t *testing.T) {
	found := parseTargets("iqn.2026-11.x:other\t10.0.0.9:3260,7\n" +
		"iqn.2026-11.x:y\t10.0.0.1:3260,1\t10.0.1.1:3260,1\t10.0.2.1:3260,2\t10.0.3.1:3260,2\t10.0.4.1,3\n")
	if got := otherGroups(found, "iqn.2026-11.x:y", "10.0.1.1:3260"); !slices.Equal(got, []string{"10.0.2.1:3260", "10.0.4.1:3260"}) {
		t.Errorf("otherGroups = %v, want the first portals of groups 2 and 3", got)
	}
	if got := otherGroups(found, "iqn.2026-11.x:y", "san:3260"); got != nil {
		t.Errorf("otherGroups for a portal given by host name = %v, want nil", got)
	}
}
