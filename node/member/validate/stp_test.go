package validate

import (
	"slices"
	"testing"

	"quorate/cluster/api/apipb"
)

func TestBridgeWithSTPIsAWarning(t *testing.T) {
	a, b := pair()
	a.finds.Bridges = []*apipb.SurveyedBridge{{Name: "br0"}}
	b.finds.Bridges = []*apipb.SurveyedBridge{{Name: "br1", StpDelayMs: 30_000}}
	rep := validated(t, Options{}, a, b)
	const want = "the bridge br1 of s2 uses STP, which blocks a new port for 30s"
	if !slices.ContainsFunc(rep.Checks, func(c *apipb.Check) bool { return c.Result == Warning && c.Text == want }) || rep.Warnings != 1 {
		t.Errorf("checks = %v, want the single warning %q", rep.Checks, want)
	}
}
