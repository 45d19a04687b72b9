//go:build cgo

package iscsi

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

// quirkEnv names the quirk that every target of startTarget has.
const quirkEnv = "QUORATE_TEST_QUIRK"

func currentQuirk() tgttest.Quirk {
	for _, q := range tgttest.Quirks {
		if q.Name == os.Getenv(quirkEnv) {
			return q
		}
	}
	return tgttest.Quirk{}
}

func onlyOnTgt(t *testing.T) {
	t.Helper()
	if tgttest.LIO() {
		skip.NotApplicable(t, "the relay and tgtadm are made for tgt")
	}
}

// configure runs tgtadm for a running target.
func configure(t *testing.T, o tgt.Options, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), o.Ping()[0], append([]string{"-C", "7", "--lld", "iscsi"}, args...)...)
	cmd.Env = append(os.Environ(), o.Env()...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("tgtadm %q: %v: %s", args, err, out)
	}
}

// writeAndReadBack has 16 writers transfer random data of all sizes at once, and wants no error and no new session.
func writeAndReadBack(t *testing.T, g *disk.Guard) {
	t.Helper()
	ctx, session := testContext(t), g.LUN().(disk.Sessioned).Session()
	var writers sync.WaitGroup
	for i := range 16 {
		writers.Go(func() {
			for _, size := range []int{1 << 20, 512, 4096, 300 << 10} {
				want := make([]byte, size)
				got := make([]byte, size)
				at := int64(i) << 20
				_, _ = rand.NewChaCha8([32]byte{byte(i), byte(size >> 9)}).Read(want)
				if err := errors.Join(g.WriteAt(ctx, want, at), g.ReadAt(ctx, got, at)); err != nil || !bytes.Equal(got, want) {
					t.Errorf("write and read of %d bytes at %d: %v, equal: %v; want the same data", size, at, err, bytes.Equal(got, want))
					return
				}
			}
		})
	}
	writers.Wait()
	if now := g.LUN().(disk.Sessioned).Session(); now != session {
		t.Errorf("session after the transfers = %d, want still %d", now, session)
	}
}

// TestQuirks transfers data, and fences a node, through each quirk.
func TestQuirks(t *testing.T) {
	onlyOnTgt(t)
	for _, quirk := range tgttest.Quirks {
		t.Run(quirk.Name, func(t *testing.T) {
			t.Setenv(quirkEnv, quirk.Name)
			_, o := startTarget(t)
			o.Timeout = time.Minute / 2 // a slow test machine must not cost the session
			ctx := testContext(t)
			if targets, err := Discover(ctx, o.Portal, o); err != nil || len(targets) != 1 {
				t.Errorf("Discover = %+v, %v; want one target", targets, err)
			}
			a, b := admitted(t, node(o, "a"), 0xa), admitted(t, node(o, "b"), 0xb)
			writeAndReadBack(t, b)
			_, err := disk.Fence(ctx, a.LUN(), disk.FenceRequest{Own: 0xa, Victim: 0xb, Type: disk.WriteExclusiveRegistrantsOnly})
			must(t, err)
			if err := b.WriteAt(ctx, make([]byte, 512), 0); !errors.Is(err, disk.ErrFenced) {
				t.Errorf("WriteAt of the fenced node = %v, want ErrFenced", err)
			}
		})
	}
}

// TestGateFenceAndPathsThroughQuirks repeats the tests on which the safety of data rests through each quirk.
func TestGateFenceAndPathsThroughQuirks(t *testing.T) {
	onlyOnTgt(t)
	skip.Slow(t)
	for _, quirk := range tgttest.Quirks {
		t.Run(quirk.Name, func(t *testing.T) {
			t.Setenv(quirkEnv, quirk.Name)
			t.Setenv(runsEnv, "3")
			t.Run("gate", TestGuardOnTgt)
			t.Run("bystander", TestBystander)
			t.Run("late writes", TestLateWrites)
			t.Run("late writes on two paths", TestLateWritesOnTwoPaths)
			t.Run("lost path", TestWriteOnALostPathNeverLands)
			t.Run("dead portal", TestPortalOfTheURLIsDead)
		})
	}
}

// TestResetBehindWaitingData sends a reset while the data of writes waits for a congested link.
func TestResetBehindWaitingData(t *testing.T) {
	onlyOnTgt(t)
	const writes = 96 // their first bursts exceed the buffers of the sockets
	_, o := startTarget(t)
	congested, asked := make(chan struct{}), atomic.Int64{}
	release := sync.OnceFunc(func() { close(congested) })
	defer release()
	o.LUN, o.Timeout = 2, time.Minute/2
	o.Portal = tgttest.Relay(t, o.Portal, func() tgttest.Filter {
		var held tgttest.PDU
		return tgttest.Filter{
			ToTarget: func(p tgttest.PDU) (forward, reply tgttest.PDU) {
				switch p.Opcode() {
				case tgttest.OpLogin:
					p = p.WithKey("ImmediateData", "No").WithKey("InitialR2T", "Yes")
				case tgttest.OpDataOut:
					<-congested
				}
				return p, nil
			},
			ToInitiator: func(p tgttest.PDU) tgttest.PDU { // all commands reach the target before any data
				if p.Opcode() != tgttest.OpR2T || asked.Add(1) > writes {
					return p
				}
				held = append(held, p...)
				if asked.Load() < writes {
					return nil
				}
				return held
			},
		}
	})
	ctx := testContext(t)
	must(t, o.check(true))
	s, err := newSession(ctx, o)
	must(t, err)
	u, err := scsi.NewUnit(ctx, path{s, scsi.AddressOf(o.LUN)}, "congested")
	must(t, err)
	var commands sync.WaitGroup
	defer commands.Wait()
	defer u.Close()
	data := make([]byte, 256<<10)
	for i := range int64(writes) {
		commands.Go(func() { _ = u.WriteAt(ctx, data, i<<18) }) // the reset may abort the write
	}
	state := func(holds func() bool) func() bool {
		return func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.number > 1 || s.link == nil || holds()
		}
	}
	wait.For(t, "data waits for the socket", state(func() bool { return s.link.sending }))
	reset := make(chan error, 1)
	commands.Go(func() { reset <- u.ResetUnit(ctx) })
	wait.For(t, "the reset is queued", state(func() bool { return len(s.pending) > writes }))
	release()
	if err := <-reset; err != nil || s.Session() != 1 {
		t.Errorf("ResetUnit = %v on session %d, want nil on the first session", err, s.Session())
	}
}

func TestHeaderDigests(t *testing.T) {
	onlyOnTgt(t)
	var target tgt.Options
	_, o := startTarget(t, func(o *tgt.Options) { target = *o })
	configure(t, target, "--op", "update", "--mode", "target", "--tid", "1", "-n", "HeaderDigest", "-v", "CRC32C")
	o.Timeout = time.Minute / 2
	writeAndReadBack(t, admitted(t, o, 0xa))
}

// TestMutualCHAPWithOpenDiscovery has a target that authenticates itself in a session, but not in a discovery.
func TestMutualCHAPWithOpenDiscovery(t *testing.T) {
	onlyOnTgt(t)
	var target tgt.Options
	_, o := startTarget(t, func(o *tgt.Options) { o.User, o.Password = "s1", "secret-of-s1"; target = *o })
	configure(t, target, "--op", "new", "--mode", "account", "--user", "san", "--password", "secret-of-san")
	configure(t, target, "--op", "bind", "--mode", "account", "--tid", "1", "--user", "san", "--outgoing")
	ctx := testContext(t)
	o.CHAP = CHAP{"s1", "secret-of-s1", "san", "secret-of-san"}
	if targets, err := Discover(ctx, o.Portal, o); err != nil || len(targets) != 1 {
		t.Errorf("Discover with mutual CHAP = %+v, %v; want one target", targets, err)
	}
	admitted(t, o, 0xa)
	o.CHAP.PeerPassword = "another-secret"
	if l, err := Open(ctx, node(o, "b")); err == nil {
		t.Error("Open of a target that does not know its secret succeeded, want an error")
		must(t, l.Close())
	}
	configure(t, target, "--op", "bind", "--mode", "account", "--user", "s1") // now discovery has one-way CHAP
	if targets, err := Discover(ctx, o.Portal, o); err != nil || len(targets) != 1 {
		t.Errorf("Discover with mutual CHAP at a portal with one-way CHAP = %+v, %v; want one target", targets, err)
	}
	o.CHAP.Password = "a-wrong-secret"
	if _, err := Discover(ctx, o.Portal, o); err == nil || !strings.Contains(err.Error(), "Authentication failure") {
		t.Errorf("Discover with a wrong password = %v, want an authentication failure", err)
	}
}

func TestPermanentMoveIsRemembered(t *testing.T) {
	onlyOnTgt(t)
	_, o := startTarget(t)
	moved, old := o.Portal, tgttest.NewCable(t, tgttest.RedirectsPermanently.Before(t, o.Portal), 0)
	o.Portal, o.Portals = old.Portal, NewBook(t.TempDir())
	must(t, admitted(t, o, 0xa).Close())
	old.Break()
	g := admitted(t, o, 0xa)
	if paths := disk.PathsOf(g.LUN()); !slices.ContainsFunc(paths, func(p disk.Path) bool {
		return p.Portal == moved && p.State == disk.PathActive
	}) {
		t.Errorf("paths after the old portal is gone = %+v, want %s active", paths, moved)
	}
}

func TestLoopOfRedirectionsEnds(t *testing.T) {
	onlyOnTgt(t)
	_, o := startTarget(t)
	for range maxRedirections + 1 {
		o.Portal = tgttest.Redirects.Before(t, o.Portal)
	}
	if _, err := Open(testContext(t), o); !errors.Is(err, disk.ErrPathLost) || !strings.Contains(err.Error(), "more than 8 times") {
		t.Errorf("Open behind 9 redirections = %v, want ErrPathLost that names the limit", err)
	}
}

func TestAbandonedWriteLingers(t *testing.T) {
	_, o := startTarget(t)
	cable := tgttest.NewCable(t, o.Portal, 0)
	o.Portal, o.Timeout = cable.Portal, time.Minute
	l := admitted(t, o, 0xa).LUN()
	cable.Hold()
	ctx, abandon := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() { failed <- l.WriteAt(ctx, make([]byte, 4096), 0) }()
	wait.For(t, "the cable holds the write", func() bool { waiting, _ := cable.Writes(); return waiting == 1 })
	abandon()
	if err := <-failed; !errors.Is(err, context.Canceled) || !l.(disk.Lingerer).Lingers() {
		t.Errorf("abandoned WriteAt = %v, lingers: %v; want context.Canceled, and true", err, l.(disk.Lingerer).Lingers())
	}
	cable.Mend()
	wait.For(t, "the write has ended", func() bool { return !l.(disk.Lingerer).Lingers() })
}
