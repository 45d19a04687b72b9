package trio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// A refusal by the cluster came only after the directory had been renamed, and the VM no longer started.
func TestRefusedRenameLeavesTheDirectory(t *testing.T) {
	c := Start(t)
	api, ctx := c.Nodes[0].Root().Cluster, t.Context()
	c.Machine(c.Nodes[0], "web")
	if _, err := api.GroupCreate(ctx, connect.NewRequest(&apipb.GroupCreateRequest{Name: "Shop"})); err != nil {
		t.Fatal(err)
	}
	if _, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: "web", Hard: true, Wait: true})); err != nil {
		t.Fatal(err)
	}
	if _, err := api.VmRename(ctx, connect.NewRequest(&apipb.VmRenameRequest{Name: "web", NewName: "shop"})); err == nil {
		t.Fatal("web was renamed to shop, although there is a group Shop")
	}
	if _, err := os.Stat(filepath.Join(c.dir, Volume, "web", "web.yaml")); err != nil {
		t.Errorf("after the refusal: %v", err)
	}
	if _, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: "web", Wait: true})); err != nil {
		t.Errorf("web does not start after the refusal: %v", err)
	}
}

func TestTasksAreListedWithWhoBeganThem(t *testing.T) {
	c := Start(t)
	c.Machine(c.Nodes[1], "web")
	api := c.Nodes[0].Root().Cluster
	res, err := api.TaskList(t.Context(), connect.NewRequest(&apipb.TaskListRequest{Machine: "WEB"}))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, task := range res.Msg.Tasks {
		got = append(got, task.Operation+" "+task.State+" "+task.By)
	}
	const want = "create done root@s2, settings-change done root@s2, start done root@s2"
	if strings.Join(got, ", ") != want {
		t.Errorf("the tasks are %q, want %q", got, want)
	}
	_, err = api.TaskCancel(t.Context(), connect.NewRequest(&apipb.TaskRequest{Id: res.Msg.Tasks[0].Id}))
	if err == nil || !strings.Contains(err.Error(), "the creation of web has already ended") {
		t.Errorf("cancelling a task that has ended gives %v, want a refusal that says so", err)
	}
}
