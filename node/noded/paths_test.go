package noded

import (
	"path/filepath"
	"testing"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt/tgttest"
)

// TestTwoPathsAndThenNone checks that a node continues over its second path without redirection, and through
// the coordinator after losing that too. The writes delayed on both paths never land.
func TestTwoPathsAndThenNone(t *testing.T) {
	if tgttest.LIO() {
		skip.NotApplicable(t, "the cables make two portal groups of tgt's one; host/disk/iscsi tries LIO's")
	}
	r, _ := newTarget(t)
	portal, name, lun, err := iscsi.ParseURL(r.url)
	must(t, err)
	one, two := tgttest.NewCable(t, portal, 0), tgttest.NewCable(t, portal, 1)
	must(t, iscsi.NewBook(filepath.Join(r.base, "2", "state")).Add(name, two.Portal))
	r.url, r.urls = "", map[uint64]string{1: r.url, 2: iscsi.URL(one.Portal, name, lun)}
	a, b := r.start(1, 1), r.start(2, 1)
	r.format(a)
	pa, pb := r.attach(a, 0x101, a, 1), r.attach(b, 0x102, a, 1)
	r.coordinate(a, 1)
	b.kills = func() { t.Error("the node's VMs were killed although it lost only its paths") }
	x := filepath.Join(pb, "x")
	put(t, x, 'a')
	wait.For(t, "both paths are ready", func() bool {
		p := b.fetchStatus().Paths
		return len(p) == 2 && p[0].LatencyUs > 0 && p[1].LatencyUs > 0
	})
	if b.fetchStatus().Paths[0].State != string(disk.PathActive) {
		one, two = two, one
	}
	for i, cable := range []*tgttest.Cable{one, two} {
		cable.Hold()
		put(t, x, 'b'+byte(i))
		if waiting, _ := cable.Writes(); waiting == 0 {
			t.Fatalf("no write is held up on path %d", i)
		}
		if v := b.shared(); (v.RedirectedMs > 0) != (cable == two) {
			t.Fatalf("volume status without %d paths = %v, want I/O redirected only without both", i+1, v)
		}
	}
	put(t, x, 'd')
	for _, cable := range []*tgttest.Cable{one, two} {
		cable.Mend()
		wait.For(t, "the cable has delivered", func() bool { waiting, _ := cable.Writes(); return waiting == 0 })
	}
	wait.For(t, "node 2 is direct", func() bool { return b.shared().State == "direct" })
	shows(t, filepath.Join(pa, "x"), 'd')
	put(t, x, 'e')
	shows(t, filepath.Join(pa, "x"), 'e')
	b.kills = func() {}
}
