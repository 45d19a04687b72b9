// Package tgttest gives a test its own iSCSI target on a unique loopback address, until the test ends. The
// target is tgtd, or LIO in a QEMU VM if QUORATE_LIO is set (`make soak SUITE=lio`).
//
// Caveats: the test is skipped without tgt or without root. The two targets differ in what they persist and
// reject; LIO reports which one is in use.
package tgttest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"testing"

	"quorate/test/lab/lio"
	"quorate/test/lab/tgt"
)

// Target controls a test's iSCSI target.
type Target interface {
	// Restart simulates a power loss. It is Kill followed by Run.
	Restart(ctx context.Context) error
	Kill()
	Run(ctx context.Context) error
	// Pause stops all responses until Resume.
	Pause() error
	Resume() error
	// TakeLUN deletes a LUN while the target runs.
	TakeLUN(ctx context.Context, number int) error
	// File returns the path of a LUN's backing file, and Log the path of the target's log.
	File(number int) string
	Log() string
	// Stop stops the target.
	Stop() error
}

var (
	_ Target = (*tgt.Target)(nil)
	_ Target = (*lio.Target)(nil)
)

// LIO reports whether tests use LIO instead of tgt.
func LIO() bool { return os.Getenv("QUORATE_LIO") != "" }

func start(ctx context.Context, o tgt.Options) (Target, error) {
	if LIO() {
		return lio.Start(ctx, o)
	}
	return tgt.Start(ctx, o)
}

// Start runs a target with o's LUNs and returns its portal. It chooses o.Dir and o.Portal, and then lets
// change modify the options.
func Start(t testing.TB, o tgt.Options, change ...func(*tgt.Options)) (target Target, portal string) {
	t.Helper()
	missing := tgt.Missing
	if LIO() {
		missing = lio.Missing
	}
	if err := missing(); err != nil {
		t.Skip(err)
	}
	o.Portal = freePortal(t)
	dir, err := os.MkdirTemp("", "tgt") // a short path, because the directory will contain a socket
	if err != nil {
		t.Fatal(err)
	}
	o.Dir = dir
	for _, c := range change {
		c(&o)
	}
	target, err = start(context.Background(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(target.Log())
			t.Logf("the target says: %s", log)
		}
		if err := target.Stop(); err != nil {
			t.Error(err)
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if o.Drops && !LIO() {
		return target, dropping(t, o.Portal)
	}
	return target, o.Portal
}

// SecondPortal returns an option for Start that adds a second portal to the target, and stores its address.
func SecondPortal(t testing.TB, portal *string) func(*tgt.Options) {
	t.Helper()
	*portal = freePortal(t)
	return func(o *tgt.Options) { o.Second = *portal }
}

// freePortal picks a random address in 127.0.0.0/8. A free port on 127.0.0.1 could be taken by another
// connection while tgtd starts or restarts.
func freePortal(t testing.TB) string {
	t.Helper()
	var err error
	for range 10 {
		portal := fmt.Sprintf("127.%d.%d.%d:3260", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
		var l net.Listener
		if l, err = net.Listen("tcp", portal); err == nil {
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			return portal
		}
	}
	t.Fatalf("no free address for a target in 127.0.0.0/8: %v", err)
	return ""
}
