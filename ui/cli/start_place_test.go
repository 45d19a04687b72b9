package cli

import (
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// wasAsked reports whether the fake has received a request of a type with all of the given parts.
func wasAsked(f *fake, request string, parts ...string) (found bool) {
	f.set(func() {
		found = slices.ContainsFunc(f.asked, func(text string) bool {
			return strings.HasPrefix(text, request) && !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(text, p) })
		})
	})
	return found
}

func TestStartSaysWhereAndWarns(t *testing.T) {
	for _, args := range [][]string{{"vWS08-SQL01"}, {"--tag", "shop"}} {
		f := withTags(t)
		f.started = &apipb.VmStartResponse{Group: web, Node: "s2", Why: "s2 was chosen", Warning: "its limit is 5 MiB"}
		r := f.run(t, append([]string{"vm", "start", "--on", "best"}, args...)...)
		if r.status != 0 || !strings.Contains(r.out, "has a new owner: s2 was chosen") ||
			!strings.Contains(r.err, "Warning: its limit is 5 MiB") {
			t.Errorf("vm start %v = %+v, want the reason for the node, and a warning", args, r)
		}
		if !wasAsked(f, "VmStartRequest", "best:true") {
			t.Errorf("vm start %v sent %q, want the best node", args, f.asked)
		}
	}
}

func TestShutdownAsksForNoTimeout(t *testing.T) {
	f := newFake(t)
	r := f.run(t, "vm", "shutdown", "vWS08-SQL01")
	if r.status != 0 || !strings.Contains(r.out, "is off") || !wasAsked(f, "VmStopRequest", "never_cut:true") {
		t.Errorf("vm shutdown = %+v after %q, want never_cut", r, f.asked)
	}
}

func TestDrainWithinReportsTheTimeLeft(t *testing.T) {
	f := newFake(t)
	r := f.run(t, "node", "drain", "s1", "--force", "save", "--within", "25m")
	if r.status != 0 || !wasAsked(f, "NodeDrainRequest", "within_ms:1500000", "left_ms:1500000") {
		t.Errorf("node drain --within = %+v after %q, want a request with the time that is left", r, f.asked)
	}
	if r := f.run(t, "node", "drain", "s1", "--within", "25m"); r.status != client.ExitUsage {
		t.Errorf("node drain --within without --force = %+v, want a usage error", r)
	}
}
