//go:build cgo

package san

import (
	"context"
	"strings"
	"testing"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/test/kit/skip"
)

// onMemory is a probe of a LUN in memory, whose end has data.
func onMemory(t *testing.T, end []byte) *probe {
	t.Helper()
	const size = 4 << 20
	m := disk.NewMemory(size, 512)
	if err := m.WriteAt(t.Context(), end, size-int64(len(end))); err != nil {
		t.Fatal(err)
	}
	return &probe{lun: m}
}

// TestMarkSparesData checks that the last block is written only if the end of the LUN holds nothing but a
// test mark.
func TestMarkSparesData(t *testing.T) {
	const key = ProbeKeys | 7
	half := markOf(key, 512)
	copy(half[256:], make([]byte, 256))
	backup := make([]byte, 33*512) // a GPT has data there: its backup header is the last block
	copy(backup, "entries")
	raw := make([]byte, 2<<20) // data only in the middle, as from a program that uses no file system
	for i := range len(raw) / 4 {
		raw[i] = 0xdb
	}
	for name, c := range map[string]struct {
		end    []byte
		spared bool
	}{
		"empty":                             {make([]byte, 512), false},
		"the mark of a test that was ended": {markOf(ProbeKeys|9, 512), false},
		"half a mark":                       {half, true},
		"a block of data":                   {append([]byte("EFI PART"), make([]byte, 504)...), true},
		"data before an empty block":        {backup, true},
		"data in the middle":                {raw, true},
	} {
		p := onMemory(t, c.end)
		res, err := probeMark(t.Context(), p, ProbeRequest{Key: key})
		if err != nil || res.Spared != c.spared {
			t.Errorf("%s: probeMark = %+v, %v; want Spared = %v", name, res, err, c.spared)
		}
		if _, err := probeCheck(t.Context(), p, ProbeRequest{Victim: key}); (err != nil) != c.spared {
			t.Errorf("%s: probeCheck = %v, want failure = %v", name, err, c.spared)
		}
		if _, err := probeCheck(t.Context(), p, ProbeRequest{Victim: key + 1}); err == nil {
			t.Errorf("%s: probeCheck for another node's mark succeeded, want an error", name)
		}
		if res, err := probeUnmark(t.Context(), p, ProbeRequest{}); err != nil || res.Spared != c.spared {
			t.Errorf("%s: probeUnmark = %+v, %v; want Spared = %v", name, res, err, c.spared)
		}
		b, _, err := p.readEnd(t.Context(), int64(len(c.end)))
		if err != nil || c.spared && string(b) != string(c.end) || !c.spared && !empty(b) {
			t.Errorf("%s: the end of the LUN is wrong after probeUnmark (readEnd: %v), want it unchanged if spared and empty otherwise", name, err)
		}
	}
}

// TestProbeTakesOver takes a LUN from another node as a failover does, on a real target, and makes data
// durable in both ways.
func TestProbeTakesOver(t *testing.T) {
	skip.IfShort(t)
	ctx := t.Context()
	_, portal := startTarget(t)
	a, b := openSan(t, t.TempDir()), openSan(t, t.TempDir())
	seen, err := a.Login(ctx, portal, "", iscsi.CHAP{})
	if err != nil {
		t.Fatal(err)
	}
	const ka, kb = ProbeKeys | 0xa, ProbeKeys | 0xb
	for _, c := range []struct {
		on       *San
		r        ProbeRequest
		conflict bool
		fault    string
	}{
		{a, ProbeRequest{Step: "register", Key: ka}, false, ""},
		{a, ProbeRequest{Step: "reserve", Key: ka, Type: 5}, false, ""},
		{a, ProbeRequest{Step: "mark", Key: ka}, false, ""},
		{b, ProbeRequest{Step: "mark", Key: kb}, true, ""},
		{b, ProbeRequest{Step: "register", Key: kb}, false, ""},
		{b, ProbeRequest{Step: "fence", Key: kb, Victim: ka, Type: 5}, false, ""},
		{b, ProbeRequest{Step: "check", Victim: ka}, false, ""},
		{b, ProbeRequest{Step: "check", Victim: kb}, false, errOtherData.Error()},
		{a, ProbeRequest{Step: "mark", Key: ka}, true, ""},
		{a, ProbeRequest{Step: "fua"}, true, ""},
		{b, ProbeRequest{Step: "fua"}, false, ""},
		{b, ProbeRequest{Step: "flush"}, false, ""},
		{b, ProbeRequest{Step: "unmark"}, false, ""},
		{b, ProbeRequest{Step: "mark"}, false, "needs the key"},
		{b, ProbeRequest{Step: "clear", Key: kb}, false, ""},
	} {
		c.r.URL, c.r.Session = seen[0].LUNs[0].URL, "v"
		res, err := c.on.Probe(ctx, c.r)
		if err != nil || res.Conflict != c.conflict || res.Spared || (res.Error != "") != (c.fault != "") ||
			!strings.Contains(res.Error, c.fault) {
			t.Fatalf("Probe(%s) = %+v, %v; want Conflict = %v, not spared, and error text %q", c.r.Step, res, err, c.conflict, c.fault)
		}
	}
	lun, err := b.Open(ctx, seen[0].LUNs[0].URL, "reader")
	if err != nil {
		t.Fatal(err)
	}
	defer lun.Close()
	if end, _, err := (&probe{lun: lun}).readEnd(context.WithoutCancel(ctx), markEdge); err != nil || !empty(end) {
		t.Errorf("the end of the LUN is not empty after the probe (readEnd: %v)", err)
	}
}
