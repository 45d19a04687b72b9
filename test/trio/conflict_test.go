package trio

import (
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func TestSecondChangeOfTheSameSettingIsAConflict(t *testing.T) {
	t.Parallel()
	c := withTeams(t, smallCluster(t, 2))
	c.create("app", "blue")
	change := func(set, expected *apipb.VmSet) error {
		r := &apipb.VmChangeRequest{Name: "app", Change: &apipb.VmChangeRequest_Set{Set: set}, Expected: expected}
		_, err := c.Nodes[1].Root().Cluster.VmChange(t.Context(), connect.NewRequest(r))
		return err
	}
	tags := func(all ...string) *apipb.VmSet { return &apipb.VmSet{Tags: &apipb.VmTags{All: all}} }
	c.must(nil, change(tags("blue", "shop"), nil))
	c.must(nil, change(tags("red"), tags("shop", "blue")))
	if err := change(tags("green"), tags("blue", "shop")); connect.CodeOf(err) != connect.CodeAborted {
		t.Errorf("a change that expects the former tags ends with %v, want the code aborted", err)
	}
	c.wantTags("app", "a conflict", "red")
	c.must(nil, change(&apipb.VmSet{Description: new("a"), Boot: new("cd")}, &apipb.VmSet{Description: new(""), Boot: new("")}))
}
