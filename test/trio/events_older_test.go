package trio

import (
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func TestOlderEventsKeepTheirFiltersAndRights(t *testing.T) {
	t.Parallel()
	c := withTeams(t, newBackupBench(t))
	create := func(user *client.Client, tag string) {
		hardware := &apipb.VmHardware{Tags: []string{tag}}
		c.do(user, &apipb.VmCreateRequest{Name: "app", Volume: Volume, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20, Hardware: hardware},
			&apipb.VmAddRequest{Name: "app"})
	}
	create(c.red, "red")
	c.do(c.red, &apipb.VmRenameRequest{Name: "app", NewName: "shop"})
	create(c.blue, "blue")
	mustCall(t, c.Nodes[0], &apipb.AccountAddRequest{Name: "anna", Password: userPassword, Grants: []*apipb.GrantInfo{{Role: "admin"}}})
	addNotes(t, c.Nodes[0])

	eventsOf := func(user *client.Client, r *apipb.EventsRequest) (all []*apipb.Event) {
		responses, err := rpcFor(t, user, r).call(t.Context(), user, r)
		c.must(nil, err)
		for _, e := range responses {
			all = append(all, e.(*apipb.Event))
		}
		return all
	}
	all := eventsOf(c.root, &apipb.EventsRequest{})
	if !slices.ContainsFunc(all, func(e *apipb.Event) bool { return strings.Contains(e.Text, "user anna was added") }) {
		t.Errorf("none of the %d events says that anna was added", len(all))
	}
	if last := all[len(all)-1].Id; last != uint64(len(all)) {
		t.Errorf("there are %d events up to the ID %d, want each once", len(all), last)
	}
	byRed := func(e *apipb.Event) bool { return e.By == "red" }
	if history := eventsOf(c.root, &apipb.EventsRequest{Group: "shop"}); !slices.ContainsFunc(history, func(e *apipb.Event) bool {
		return e.Subject == "app" && byRed(e)
	}) {
		t.Errorf("the history of shop is %v, want it to begin under its former name", history)
	}
	if own := eventsOf(c.blue, &apipb.EventsRequest{}); len(own) == 0 || slices.ContainsFunc(own, byRed) {
		t.Errorf("blue sees %v, want the events of its VM, and none of the earlier VM with that name", own)
	}
}
