//go:build cgo

package san

import (
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/host/disk/iscsi"
	"quorate/test/kit/skip"
	"quorate/test/lab/tgt/tgttest"
)

// TestProbe runs the reservation test between two nodes.
func TestProbe(t *testing.T) {
	skip.IfShort(t)
	ctx := t.Context()
	_, portal := startTarget(t)
	a, b := openSan(t, t.TempDir()), openSan(t, t.TempDir())
	if a.InitiatorName() == b.InitiatorName() {
		t.Fatal("two nodes have the same initiator name")
	}
	if _, err := a.Login(ctx, portal, "", iscsi.CHAP{}); err != nil {
		t.Fatal(err)
	}
	luns, err := a.LUNs(ctx)
	if err != nil {
		t.Fatal(err)
	}
	url := luns[1].URL
	ka, kb := ProbeKeys|0xa, ProbeKeys|0xb
	step := func(s *San, r ProbeRequest, conflict bool) ProbeResult {
		t.Helper()
		r.URL, r.Session = url, "v1"
		res, err := s.Probe(ctx, r)
		if err != nil || res.Error != "" || res.Conflict != conflict {
			t.Fatalf("Probe(%s) = %+v, %v; want no error and Conflict = %v", r.Step, res, err, conflict)
		}
		return res
	}
	if c := step(a, ProbeRequest{Step: "capabilities"}, false); !c.Reservations || c.Persist != tgttest.LIO() ||
		c.PreemptAbort != tgttest.LIO() {
		t.Errorf("Probe(capabilities) = %+v, want Reservations, and Persist and PreemptAbort on LIO and only there", c)
	}
	step(a, ProbeRequest{Step: "register", Key: ka}, false)
	step(a, ProbeRequest{Step: "reserve", Key: ka, Type: 5}, false)
	step(a, ProbeRequest{Step: "write"}, false)
	step(b, ProbeRequest{Step: "write"}, true)
	step(b, ProbeRequest{Step: "register", Key: kb}, false)
	step(b, ProbeRequest{Step: "write"}, false)
	step(a, ProbeRequest{Step: "preempt", Key: ka, Victim: kb, Type: 5}, false)
	step(b, ProbeRequest{Step: "write"}, true)
	if k := step(b, ProbeRequest{Step: "read-keys"}, false); len(k.Keys) != 1 || k.Keys[0] != ka || k.Type != 5 {
		t.Errorf("Probe(read-keys) after the preempt = %+v, want type 5 with only key %v", k, ka)
	}
	if l := step(b, ProbeRequest{Step: "latency"}, false); len(l.Latency) != latencyReads || l.Latency[0] <= 0 {
		t.Errorf("Probe(latency) = %+v, want %d positive latencies", l, latencyReads)
	}
	step(a, ProbeRequest{Step: "clear", Key: ka}, false)
	if l := step(b, ProbeRequest{Step: "load"}, false); len(l.Latency) == 0 || l.Latency[0] <= 0 || !slices.IsSorted(l.Latency) {
		t.Errorf("Probe(load) = %+v, want sorted positive latencies", l)
	}
	step(b, ProbeRequest{Step: "write"}, false)
	step(b, ProbeRequest{Step: "register", Key: kb}, false)
	step(b, ProbeRequest{Step: "close"}, false)
	if k := step(a, ProbeRequest{Step: "read-keys"}, false); len(k.Keys) != 0 {
		t.Errorf("Probe(read-keys) after close = %+v, want no keys", k)
	}
	for _, r := range []ProbeRequest{
		{URL: url, Step: "dance", Session: "v1"},
		{URL: url, Step: "write"},
		{URL: url, Step: "register", Key: 1, Session: "v1"},
		{URL: luns[0].URL, Step: "write", Session: "v1"},
	} {
		if _, err := a.Probe(ctx, r); err == nil {
			t.Errorf("Probe(%+v) succeeded, want an error", r)
		} else if strings.Contains(err.Error(), "\n") {
			t.Errorf("Probe error = %q, want a single line", err)
		}
	}
}

// TestCloseTakesKeysBack checks that Close unregisters the key of a probe in progress.
func TestCloseTakesKeysBack(t *testing.T) {
	skip.IfShort(t)
	ctx := t.Context()
	_, portal := startTarget(t)
	a, b := openSan(t, t.TempDir()), openSan(t, t.TempDir())
	seen, err := b.Login(ctx, portal, "", iscsi.CHAP{})
	if err != nil {
		t.Fatal(err)
	}
	url := seen[0].LUNs[0].URL
	for _, r := range []ProbeRequest{
		{URL: url, Step: "register", Key: ProbeKeys | 1, Session: "v"}, {URL: url, Step: "reserve", Key: ProbeKeys | 1, Type: 5, Session: "v"},
	} {
		if res, err := a.Probe(ctx, r); err != nil || res.Conflict || res.Error != "" {
			t.Fatalf("Probe(%s) = %+v, %v; want success", r.Step, res, err)
		}
	}
	a.Close()
	if res, err := b.Probe(ctx, ProbeRequest{URL: url, Step: "read-keys", Session: "w"}); err != nil || len(res.Keys) != 0 || res.Type != 0 {
		t.Errorf("Probe(read-keys) after Close = %+v, %v; want no keys and no reservation", res, err)
	}
	if _, err := a.Probe(ctx, ProbeRequest{URL: url, Step: "read-keys", Session: "x"}); err == nil {
		t.Error("Probe after Close succeeded, want an error")
	}
}

// TestIdleProbeEnds checks that an idle probe's key is unregistered.
func TestIdleProbeEnds(t *testing.T) {
	skip.IfShort(t)
	ctx := t.Context()
	_, portal := startTarget(t)
	a, b := openSan(t, t.TempDir()), openSan(t, t.TempDir())
	a.idle = 200 * time.Millisecond
	seen, err := b.Login(ctx, portal, "", iscsi.CHAP{})
	if err != nil {
		t.Fatal(err)
	}
	r := ProbeRequest{URL: seen[0].LUNs[0].URL, Step: "register", Key: ProbeKeys | 1, Session: "v"}
	if res, err := a.Probe(ctx, r); err != nil || res.Conflict || res.Error != "" {
		t.Fatalf("Probe(register) = %+v, %v; want success", res, err)
	}
	r.Step = "read-keys"
	for {
		res, err := b.Probe(ctx, r)
		if err != nil {
			t.Fatal(err)
		}
		if len(res.Keys) == 0 {
			break
		}
	}
}
