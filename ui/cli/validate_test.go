package cli

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/test/kit/wait"
)

// TestProbeGuest checks that the probe VM's migrations appear in the report and that the VM is deleted, even
// if a migration fails.
func TestProbeGuest(t *testing.T) {
	f := newFake(t)
	if r := f.run(t, "validate", "--probe-guest"); !strings.Contains(r.out, "a migration needs two nodes that are up") {
		t.Errorf("validate --probe-guest with one node up = %+v, want the probe to be skipped", r)
	}
	f.bothUp = true
	r := f.run(t, "validate", "--probe-guest")
	if !strings.Contains(r.out, "Live migration") || !strings.Contains(r.out, "s1 to s2") || !strings.Contains(r.out, "was paused for") {
		t.Errorf("validate --probe-guest = %+v, want a migration from s1 to s2 with its pause", r)
	}
	asked := func() string { return strings.Join(f.asked, "\n") }
	for _, want := range []string{
		"VmCreateRequest", "VmAddRequest", "VmStartRequest", "LiveMigrateRequest", "VmStopRequest", "VmDeleteRequest",
	} {
		if !strings.Contains(asked(), want) {
			t.Errorf("%s is missing in\n%s", want, asked())
		}
	}
	f = newFake(t)
	f.bothUp, f.moved = true, &apipb.MigrationUpdate{Done: true, Result: "failed", Reason: "the network was cut"}
	r = f.run(t, "validate", "--probe-guest")
	if !strings.Contains(r.out, "failed: the network was cut") || !strings.Contains(r.out, "the probe guest did not get to s2") ||
		!strings.Contains(asked(), "VmDeleteRequest") {
		t.Errorf("validate --probe-guest with a failing migration = %+v, want the failure reported and the VM deleted", r)
	}
}

// TestValidationIsWatched checks that each changed result adds an event, and that results in an earlier
// report do not.
func TestValidationIsWatched(t *testing.T) {
	f := newFake(t)
	path := filepath.Join(t.TempDir(), "validation.html")
	watch := func() result {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan result)
		before, _ := os.ReadFile(path) // the first run has no report
		go func() { done <- f.runWith(ctx, strings.NewReader(""), "validate", "--watch", "--report", path) }()
		wait.For(t, "the report is saved", func() bool {
			now, _ := os.ReadFile(path)
			return bytes.Contains(now, []byte("</html>")) && !bytes.Equal(now, before)
		})
		cancel()
		return <-done
	}
	events := func() (out []string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, a := range f.asked {
			if strings.HasPrefix(a, "EventAddRequest") {
				out = append(out, a)
			}
		}
		f.asked = nil
		return out
	}
	if r := watch(); r.status != 0 ||
		!strings.Contains(r.out, "error    validation: Reservations, LABV0002 <1 TiB>: failed: s2 could write without a key") {
		t.Errorf("validate --watch = %+v, want status 0 and the failed reservation check", r)
	}
	if got := events(); len(got) != 2 ||
		!slices.ContainsFunc(got, func(a string) bool { return strings.Contains(a, `level:"warning"`) && strings.Contains(a, "Clocks") }) {
		t.Errorf("events = %v, want two, including a warning about Clocks", got)
	}
	f.set(func() {
		f.check = slices.Clone(checks)
		f.check[0] = &apipb.Check{
			Category: "Network", Name: "Reachability", Subject: "192.168.100.0/24", Result: "failed", Text: "s1 cannot reach s2",
		}
	})
	watch()
	if got := events(); len(got) != 1 || !strings.Contains(got[0], `level:"error"`) || !strings.Contains(got[0], "s1 cannot reach s2") {
		t.Errorf("events after the change = %v, want one error that s1 cannot reach s2", got)
	}
}

func TestFlagsOfValidate(t *testing.T) {
	for args, want := range map[string]string{
		"--probe-guest --node s1":  "leave out --node",
		"--watch --node s1":        "leave out --node",
		"--every 2h":               "--every requires --watch",
		"--watch --every 1s":       "use at least 1m0s",
		"--watch --every sometime": "sometime",
	} {
		if r := newFake(t).run(t, append([]string{"validate"}, strings.Fields(args)...)...); r.status != 2 || !strings.Contains(r.err, want) {
			t.Errorf("validate %s = %+v, want status 2 and %q", args, r, want)
		}
	}
}
