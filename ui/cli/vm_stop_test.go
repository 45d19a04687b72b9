package cli

import (
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

// TestStopReportsHowTheVMStopped checks that `vm stop` reports whether the guest shut down or its power was
// cut.
func TestStopReportsHowTheVMStopped(t *testing.T) {
	f := newFake(t)
	for want, g := range map[string]*apipb.GroupInfo{
		"web is off, its operating system has shut down; its owner is s1.\n": {Ended: "guest"},
		"web is off, its power was cut, 100% late; its owner is s1.\n":       {Ended: "late", Detail: "its power was cut, 100% late"},
		"web is off; its owner is s1.\n":                                     {Detail: "x"},
	} {
		g.Name, g.Owner = "web", "s1"
		f.set(func() { f.stopped = []*apipb.VmStopResponse{{Group: g}} })
		if r := f.run(t, "vm", "stop", "web"); r.out != want || r.status != 0 {
			t.Errorf("%q, %q, want %q", r.out, r.err, want)
		}
	}
	f.run(t, "vm", "stop", "web", "--timeout", "20m")
	f.run(t, "vm", "stop", "web", "--timeout", "5s")
	asked := strings.Join(f.asked[len(f.asked)-2:], "; ")
	if want := `VmStopRequest name:"web" wait:true timeout_ms:1185000; VmStopRequest name:"web" wait:true`; strings.ReplaceAll(asked, "  ",
		" ") != want {
		t.Errorf("asked %s, want %s", asked, want)
	}
}
