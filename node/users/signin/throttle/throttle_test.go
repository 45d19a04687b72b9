package throttle

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailuresExpireAndSurviveAFloodOfNames(t *testing.T) {
	var c Counter
	now, anna := time.Unix(1e9, 0), Limit{KeyOf("anna"), 2}
	c.Reserve(now, anna)
	c.Refund(anna)
	c.Add(now, anna.Key)
	if !c.Reserve(now, anna) {
		t.Fatal("the second failure was refused, although an attempt was refunded")
	}
	for key := range Key(2 * maxKeys) {
		c.Add(now, key)
	}
	if allowed := c.Reserve(now.Add(Window-time.Second), anna); allowed || len(c.failures) > maxKeys {
		t.Errorf("after a flood, an attempt is allowed = %v with %d keys, want false with at most %d", allowed, len(c.failures), maxKeys)
	}
	if !c.Reserve(now.Add(Window), anna) {
		t.Error("an attempt is refused after the window")
	}
}

func TestSources(t *testing.T) {
	for address, want := range map[string]string{
		"192.0.2.1:1": "192.0.2.1", "[::ffff:192.0.2.1]:2": "192.0.2.1", "[2001:db8::1:2:3:4]:3": "2001:db8::/64",
		"[fe80::1%eth0]:4": "fe80::/64",
	} {
		if got := SourceOf(address); got != want {
			t.Errorf("SourceOf(%s) = %s, want %s", address, got, want)
		}
	}
}

func TestGateBoundsWorkAndWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, release := NewGate(2, 3), make(chan struct{})
		var began, refused atomic.Int32
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if !g.Do(context.Background(), func() { began.Add(1); <-release }) {
					refused.Add(1)
				}
			})
		}
		synctest.Wait()
		if began.Load() != 2 || refused.Load() != 15 {
			t.Errorf("%d callers work and %d were refused, want 2 and 15", began.Load(), refused.Load())
		}
		close(release)
		all.Wait()
		if began.Load() != 5 {
			t.Errorf("%d callers have worked, want 5", began.Load())
		}
	})
}
