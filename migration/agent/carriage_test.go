package agent_test

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// TestCarriages checks that a VM arrives intact with multiple streams, compression and a limit, and that no
// option carries over to the next migration.
func TestCarriages(t *testing.T) {
	skip.IfShort(t)
	l := newLab(t, guest.Options{})
	l.start(l.s1)
	on := l.s1
	var plain int64
	carriages := []migration.Carriage{{}, {Streams: 2}, {Streams: 2, Compress: true}, {}, {Streams: 1, Compress: true}, {Streams: 16}}
	for _, c := range carriages {
		r := l.move(on, migration.Moved, func(s *agent.SourceConfig) { s.Carriage = c })
		t.Logf("%v: total %v, pause %v, %d KiB in %d rounds", c, r.Total, r.Pause, r.Bytes>>10, r.Rounds)
		if r.Carriage != c {
			t.Errorf("the transfer used %v, want %v", r.Carriage, c)
		}
		if c == (migration.Carriage{}) {
			plain = r.Bytes
		}
		if c.Compress && r.Bytes > plain*2/3 {
			t.Errorf("the compressed transfer took %d bytes, want at most two thirds of the uncompressed %d", r.Bytes, plain)
		}
		l.gone(on)
		on = l.other(on)
		l.ended(on, migration.TargetRuns)
		l.runs(on, 5)
	}
	if c := l.nothingLost(on); len(c.Boots) != 1 {
		t.Errorf("the guest booted %d times, want once", len(c.Boots))
	}
}

// TestBandwidthLimit checks that a migration respects its bandwidth limit, and speeds up when the limit is
// lifted.
func TestBandwidthLimit(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t, guest.Options{})
	l.start(l.s1)
	const limit = 4 << 20
	var once sync.Once
	var s *agent.Source
	s, m := l.source(l.s1, func(c *agent.SourceConfig) {
		c.Options.Bandwidth = limit
		c.Progress = func(p migration.Progress) {
			if p.Elapsed > 2*time.Second && p.Sent > limit/2 {
				once.Do(func() {
					if p.Rate > 3*limit {
						t.Errorf("rate = %d bytes/s, want at most three times the limit of %d", p.Rate, limit)
					}
					go s.LimitBandwidth(0)
				})
			}
		}
	})
	defer m.Close()
	r := s.Run(t.Context())
	if r.Outcome != migration.Moved {
		t.Fatalf("Run = %+v, want outcome Moved", r)
	}
	t.Logf("total %v, %d KiB", r.Total, r.Bytes>>10)
	if full := time.Duration(float64(r.Bytes) / limit * float64(time.Second)); r.Total < 2*time.Second || r.Total > full {
		t.Errorf("the migration took %v, want between 2s and the %v that it would take with the limit throughout", r.Total, full)
	}
}

func TestMeasure(t *testing.T) {
	skip.IfShort(t)
	l := newLab(t, guest.Options{})
	dial := func(ctx context.Context) (net.Conn, error) {
		d := tls.Dialer{Config: l.tls}
		return d.DialContext(ctx, "tcp", l.s2.addr)
	}
	p, err := agent.Measure(t.Context(), dial)
	if err != nil || p.Rate < 1<<20 || p.IdleThere < 0 {
		t.Fatalf("Measure = %+v, %v, want at least 1 MiB/s", p, err)
	}
	t.Logf("%d MiB/s, %.1f processors idle", p.Rate>>20, p.IdleThere)
	// A path that drops everything is detected within the timeout.
	hole, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer hole.Close()
	began := time.Now()
	_, err = agent.Measure(t.Context(), func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", hole.Addr().String())
	})
	if err == nil || !strings.Contains(err.Error(), "measure the path") || time.Since(began) > time.Minute {
		t.Fatalf("Measure of a silent path = %v after %v, want \"measure the path\" within a minute", err, time.Since(began))
	}
}
