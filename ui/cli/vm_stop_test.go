package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
)

// TestStopReportsHowTheVMStopped checks that `vm stop` reports whether the guest shut down or its power was
// cut.
func TestStopReportsHowTheVMStopped(t *testing.T) {
	f := newFake(t)
	for want, g := range map[string]*apipb.GroupInfo{
		"web is off, its operating system has shut down; its owner is s1.\n":         {Ended: "guest"},
		"web is off, its power was cut, 100% late; its owner is s1.\n":               {Ended: "late", Detail: "its power was cut, 100% late"},
		"web is off; its owner is s1.\n" /* an older clusterd does not say which */ : {Detail: "x"},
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

// TestUserIsAskedBeforePowerIsCut checks that the user can extend the guest's timeout or cut the power.
func TestUserIsAskedBeforePowerIsCut(t *testing.T) {
	f := newFake(t)
	waits := &apipb.VmStopResponse{Group: &apipb.GroupInfo{Name: "web"}, TimeoutMs: 60_000}
	f.stopped = []*apipb.VmStopResponse{
		waits,
		{Group: waits.Group, TimeoutMs: 120_000},
		{Group: &apipb.GroupInfo{Name: "web", Owner: "s1", Ended: "asked", Detail: "its power was cut"}},
	}
	var out, errs bytes.Buffer
	in, typed := io.Pipe()
	a := newApp(in, &out, &errs)
	a.socket = f.socket
	c, err := a.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	go func() {
		for _, line := range []string{"what?", "wait", "CUT"} {
			_, _ = io.WriteString(typed, line+"\n")
		}
		typed.Close()
	}()
	if err := (&cmdVMStop{app: a, person: true}).run(t.Context(), c, []string{"web"}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "web is off, its power was cut") || !strings.Contains(errs.String(), "has not shut down after 1m0s") ||
		!strings.Contains(errs.String(), "after 2m0s") || !strings.Contains(errs.String(), "Type cut or wait") {
		t.Errorf("vm stop printed\n%s\n%s\nwant two prompts and then a power cut", out.String(), errs.String())
	}
	var all []string
	for _, q := range f.asked {
		all = append(all, strings.ReplaceAll(q, "  ", " "))
	}
	want := []string{
		`VmStopRequest name:"web" wait:true ask_ms:300000`,
		`VmStopRequest name:"web" wait:true timeout_ms:120000 ask_ms:300000 wait_ms:60000`,
		`VmStopRequest name:"web" hard:true wait:true wait_ms:60000`,
	}
	if strings.Join(all, "\n") != strings.Join(want, "\n") {
		t.Errorf("asked\n%s\nwant\n%s", strings.Join(all, "\n"), strings.Join(want, "\n"))
	}
}

// TestGuestGetsFullExtraTime checks that the guest gets the whole extension even if the user took long to
// answer.
func TestGuestGetsFullExtraTime(t *testing.T) {
	f := newFake(t)
	f.stopped = []*apipb.VmStopResponse{
		{Group: &apipb.GroupInfo{Name: "web"}, TimeoutMs: 60_000}, {Group: &apipb.GroupInfo{Name: "web", Owner: "s1", Ended: "guest"}},
	}
	a := newApp(strings.NewReader("wait\n"), io.Discard, io.Discard)
	clock := time.Unix(0, 0)
	a.socket, a.now = f.socket, func() time.Time { defer func() { clock = clock.Add(350 * time.Second) }(); return clock }
	c, err := a.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := (&cmdVMStop{app: a, person: true}).run(t.Context(), c, []string{"web"}); err != nil {
		t.Fatal(err)
	}
	if last := f.asked[len(f.asked)-1]; !strings.Contains(last, "timeout_ms:410000") || !strings.Contains(last, "ask_ms:300000") {
		t.Errorf("last request = %s, want timeout_ms:410000 and ask_ms:300000", last)
	}
}

// TestVMShutsDownDuringPrompt checks that the prompt ends without an answer when the VM stops.
func TestVMShutsDownDuringPrompt(t *testing.T) {
	f := newFake(t)
	f.stopped = []*apipb.VmStopResponse{{Group: sleeper, TimeoutMs: 60_000}}
	f.off = &apipb.GroupInfo{Name: "files1", State: "offline", Owner: "s2", Ended: "guest"}
	var out, errs bytes.Buffer
	in, typed := io.Pipe()
	defer typed.Close()
	a := newApp(in, &out, &errs)
	a.socket, a.now = f.socket, time.Now
	c, err := a.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := (&cmdVMStop{app: a, person: true}).run(t.Context(), c, []string{"Files1"}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "files1 is off, its operating system has shut down") {
		t.Errorf("vm stop printed\n%s\n%s\nwant a clean shutdown", out.String(), errs.String())
	}
}
