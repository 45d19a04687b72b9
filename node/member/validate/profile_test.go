package validate

import (
	"strings"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
)

func TestLatencyIsJudgedByTheProfileInUse(t *testing.T) {
	for _, c := range []struct {
		profile        string
		joined         bool
		latency        time.Duration
		result, advice string // advice is the remedy that names wan, if any
	}{
		{"", false, 40 * time.Millisecond, Warning, "`profile: wan` in clusterd.yaml"},
		{"normal", true, 40 * time.Millisecond, Warning, "cluster set --sensitivity wan"},
		{"wan", false, 40 * time.Millisecond, Passed, ""},
		{"wan", true, time.Second, Warning, ""},
		{"wan", false, time.Second, Warning, ""},
	} {
		a, b := pair()
		for _, f := range []*fake{a, b} {
			f.desc.Profile = c.profile
			f.desc.Joined = c.joined
			f.slow = c.latency.Microseconds()
		}
		r := &run{nodes: []*node{{desc: a.desc}, {desc: b.desc}}}
		checks := []*apipb.Check{r.reachCheck("lan", []*path{{result: &apipb.Reached{Ok: true, RttUs: 2 * c.latency.Microseconds()}}})}
		for _, check := range validated(t, Options{}, a, b).Checks {
			if check.Name == "Latency" || check.Name == "Writes under load" && !c.joined {
				checks = append(checks, check)
			}
		}
		if len(checks) < 2 {
			t.Errorf("%+v: got %d latency checks, want at least 2", c, len(checks))
		}
		for _, check := range checks {
			if check.Result != c.result || !strings.Contains(check.Advice, c.advice) ||
				c.advice == "" && strings.Contains(check.Advice, "wan") {
				t.Errorf("got check %v, want %+v", check, c)
			}
		}
	}
}
