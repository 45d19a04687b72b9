//go:build cgo

package validate

import (
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/iscsi"
	"quorate/host/disk/san"
	"quorate/test/kit/skip"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

// TestTarget validates three nodes on tgt: its reservations hold, and its
// weaknesses are found. LIO has none of these.
func TestTarget(t *testing.T) {
	skip.IfShort(t)
	_, portal := tgttest.Start(t, tgt.Options{IQN: "iqn.2026-11.test.quorate:san", LUNs: []tgt.LUN{
		{Number: 1, Name: "Q", Size: 500 << 20, ID: "51000001", Serial: "A0001"},
		{Number: 2, Name: "V", Size: 8 << 30, ID: "51000002", Serial: "B0002", Thin: true},
	}})
	a, b := pair()
	c, _ := pair()
	c.desc.Name = "s3"
	var members []Member
	for i, f := range []*fake{a, b, c} {
		s, err := san.Open(san.Options{StateDir: t.TempDir(), Log: zap.NewNop()})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for _, addr := range f.desc.Addresses {
			addr.Host = addr.Network[:len(addr.Network)-len("0/24")] + string(rune('1'+i))
		}
		members = append(members, Member{f.desc.Name, onSAN{f, s}})
	}
	weak := Warning
	if tgttest.LIO() {
		weak = Passed
	}
	began := time.Now()
	// The clock runs 100 times slower, so that a takeover on a busy host appears no slower than on a SAN.
	now := func() time.Time { return start.Add(time.Since(began) / 100) }
	opt := Options{Session: "t", Now: now, Portals: []string{portal}}
	for _, left := range []bool{false, true} { // the first run has no leftovers
		if left {
			leave(t, portal)
		}
		rep, err := Run(t.Context(), members, opt, func(*apipb.ValidateUpdate) {})
		if err != nil {
			t.Fatal(err)
		}
		results := map[string]string{}
		for _, c := range rep.Checks {
			results[c.Name] = c.Result
			t.Logf("%-9s %-8s %-24s %-32s %s", c.Result, c.Category, c.Name, c.Subject, c.Text)
		}
		if _, found := results["Leftovers"]; found != left {
			t.Errorf("Leftovers check is in the report = %v, want %v", found, left)
		}
		for name, want := range map[string]string{
			"SAN answers": Passed, "Same LUNs": Passed, "Abilities": weak, "Reservations": Passed, "Strictness": weak, "Arbitration": Passed,
			"Failover": Passed, "Simultaneous failover": Passed, "Write cache": Passed, "Witness": Passed, "Volume": Passed, "UNMAP": weak,
		} {
			if results[name] != want {
				t.Errorf("%s: %s, not %s", name, results[name], want)
			}
		}
	}
}

// leave simulates a server that loses power during an arbitration: it reserves a LUN, writes to it, and never
// cleans up.
func leave(t *testing.T, portal string) {
	t.Helper()
	s, err := san.Open(san.Options{StateDir: t.TempDir(), Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	found, err := s.Discover(t.Context(), portal, iscsi.CHAP{})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"register", "reserve", "mark"} {
		res, err := s.Probe(t.Context(),
			san.ProbeRequest{URL: found[0].LUNs[0].URL, Step: step, Key: san.ProbeKeys | 1, Type: uint8(witnessType), Session: "dead"})
		if err != nil || res.Conflict || res.Error != "" || res.Spared {
			t.Fatalf("Probe(%s) = %+v, %v, want success", step, res, err)
		}
	}
}
