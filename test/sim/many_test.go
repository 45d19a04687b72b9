package sim

import (
	"fmt"
	"testing"
	"time"

	"quorate/test/kit/skip"
)

// TestSiteOfManyNodesIsLost checks that a large cluster recovers in the usual time after one of three sites
// loses power and returns. The largest case is the maximum cluster size and takes half a minute of CPU time;
// test/sim/run can run it for longer.
func TestSiteOfManyNodesIsLost(t *testing.T) {
	for _, c := range []struct{ nodes, groups, lost int }{{18, 300, 6}, {64, 4000, 21}} {
		t.Run(fmt.Sprintf("%d nodes, %d groups", c.nodes, c.groups), func(t *testing.T) {
			if c.nodes > 18 {
				skip.Slow(t)
			}
			r := Run(Options{Seed: 1, Nodes: c.nodes, Groups: c.groups, Sites: 3, Length: 4 * time.Minute, LostSite: "b"})
			if r.Violation != nil {
				t.Fatalf("Run found a violation: %v", r.Violation)
			}
			t.Logf("%v simulated: %+v", r.Simulated, r.Done)
			if r.Done.NodesDown < c.lost || r.Done.Fences < c.lost || r.Done.Settled == 0 {
				t.Fatalf("Run counted %+v, want at least %d nodes down and fenced, and a passed liveness check", r.Done, c.lost)
			}
		})
	}
}
