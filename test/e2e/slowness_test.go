package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/internal/testkit/skip"
	"quorate/internal/testkit/wait"
	"quorate/test/stage"
)

// twoWholeMinutes is long enough for a minute to begin, end and be copied, twice.
const twoWholeMinutes = 200 * time.Second

type slowness struct {
	SinceMs int64 `json:"since_ms"`
	Summary string
	Causes  []struct{ Kind string }
	Checks  []struct{ Resource, State, Text string }
}

func (s slowness) names(kind string) bool {
	return slices.ContainsFunc(s.Causes, func(c struct{ Kind string }) bool { return c.Kind == kind })
}

// slownessOf asks s2, which does not run the VM, and so knows only what it has copied.
func slownessOf(s *stage.Stage, vm string, flags ...string) slowness {
	var explained struct{ Slowness slowness }
	s.Check(json.Unmarshal([]byte(s.Must("s2", append([]string{"explain", "vm", vm, "-o", "json"}, flags...)...)), &explained))
	return explained.Slowness
}

func awaitSlowness(t *testing.T, s *stage.Stage, vm, what string, is func(slowness) bool) (got slowness) {
	t.Helper()
	s.Check(wait.Poll(t.Context(), twoWholeMinutes, func() error {
		if got = slownessOf(s, vm); !is(got) {
			return fmt.Errorf("want %s, got %+v", what, got)
		}
		return nil
	}))
	s.Tell("%s: %s; %v", what, got.Summary, got.Checks)
	return got
}

// TestSlownessOnALab produces causes of slowness in turn, and reads them again when the VM's node is lost.
func TestSlownessOnALab(t *testing.T) {
	if os.Getenv("QUORATE_SLOWNESS") == "" {
		skip.OnRequest(t, "`make test-slowness` runs it")
	}
	s := stage.Raise(t, 2)
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	const vm = "quiet" // it writes once a second
	s.AddMachine(vm)
	awaitSlowness(t, s, vm, "no cause, and a guest that reports its memory", func(got slowness) bool {
		return len(got.Causes) == 0 && len(got.Checks) == 3 && got.Checks[2].State == "fine"
	})

	s.Must("s1", "vm", "disk", "set", vm, "disk0.raw", "--max-iops", "1")
	limited := awaitSlowness(t, s, vm, "its own limit", func(got slowness) bool { return got.names("limit") })
	s.Must("s1", "vm", "disk", "set", vm, "disk0.raw", "--max-iops", "none")

	s.WhileSANIsSlow(300*time.Millisecond, func() {
		awaitSlowness(t, s, vm, "a slow SAN", func(got slowness) bool { return got.names("san") })
	})

	s.Kill("s1")
	at := time.UnixMilli(limited.SinceMs).UTC().Format(time.RFC3339)
	if past := slownessOf(s, vm, "--at", at); !past.names("limit") {
		s.Fatalf("without the node that measured it, %s has %+v, want the limit", at, past)
	}
	s.Eventually("the failover is a marker", func() error {
		if out := s.Must("s2", "load", "vm", vm); !strings.Contains(out, "moved from s1 to s2") {
			return fmt.Errorf("the history is\n%s", out)
		}
		return nil
	})
	s.Tell("%s", s.Must("s2", "load", "vm", vm)+s.Must("s2", "load", "volume", "Volume1")+s.Must("s2", "load", "node", "s1"))
}
