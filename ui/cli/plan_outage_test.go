package cli

import (
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// fakeOutagePlan holds a VM if all networks fail, and otherwise restarts it after four minutes.
func fakeOutagePlan(r *apipb.PlanRequest) *apipb.PlanResponse {
	item := &apipb.PlanItem{Name: "web2", Kind: "machine", From: "s1", To: "s1", Outcome: "runs"}
	res := &apipb.PlanResponse{Items: []*apipb.PlanItem{item}, Notes: []string{"a note"}}
	if r.AllNetworks {
		item.Outcome, res.Quorum = "held", "lost"
	} else if r.OutageMs > 240_000 {
		item.Outcome, item.To = "restarts", "s2"
	}
	return res
}

func TestPlanOfOutageFailsOnlyIfAVMLosesItsMemory(t *testing.T) {
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"--all-networks", "The quorum would be lost.", client.ExitDone},
		{"--network lan", "would lose their memory: web2", client.ExitRefused},
		{"--network lan --for 1m", "If lan failed now for 1m0s", client.ExitDone},
		{"--all-networks -o json", `"outcome": "held"`, client.ExitDone},
		{"--network lan --for 0s", "give a positive time", client.ExitUsage},
		{"--network lan --kill s1", "kill", client.ExitUsage},
	} {
		got := newFake(t).run(t, strings.Fields("plan "+c.args)...)
		if got.status != c.code || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("plan %s = %+v, want status %d and %q", c.args, got, c.code, c.want)
		}
	}
}
