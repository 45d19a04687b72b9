package trio

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// Regression: the cluster refused the rename only after the directory had been renamed, so the VM no longer
// started.
func TestRefusedRenameLeavesTheDirectory(t *testing.T) {
	t.Parallel()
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

func TestTasksAreListedWithTheirInitiator(t *testing.T) {
	t.Parallel()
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

// The next migration in the queue has a prepared target and the VM's lane, and gives both up for a change.
func TestQueuedMigrationYieldsToAChange(t *testing.T) {
	c := Start(t)
	api, ctx := c.Nodes[0].Root().Cluster, t.Context()
	c.Machine(c.Nodes[0], "slow")
	c.Machine(c.Nodes[0], "web")
	c.endlessMigrations.Store(true)
	if _, err := api.MigrationSet(ctx, connect.NewRequest(&apipb.MigrationSetRequest{In: new(uint32(1))})); err != nil {
		t.Fatal(err)
	}
	to := c.Nodes[slices.IndexFunc(c.Nodes[:], func(n *Node) bool { return n.process("slow") == nil && n.process("web") == nil })]
	for i, name := range []string{"slow", "web"} {
		go func() { // the call waits for progress, which the fake does not report; it ends with the test's context
			_, _ = api.LiveMigrate(ctx, connect.NewRequest(&apipb.LiveMigrateRequest{Vm: name, To: to.Name}))
		}()
		c.Until("the migration of "+name+" is prepared", func() bool { return int(c.prepared.Load()) == i+1 })
	}
	migrationOf := func(name string) *apipb.TaskInfo {
		res, err := api.TaskList(ctx, connect.NewRequest(&apipb.TaskListRequest{Machine: name}))
		if err != nil {
			t.Fatal(err)
		}
		return res.Msg.Tasks[slices.IndexFunc(res.Msg.Tasks, func(k *apipb.TaskInfo) bool { return k.Operation == "migration" })]
	}
	change := func(name string) error {
		set := &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{Description: new("changed")}}
		_, err := api.VmChange(ctx, connect.NewRequest(&apipb.VmChangeRequest{Name: name, Change: set}))
		return err
	}
	slow := migrationOf("slow").Id
	namesSlow := fmt.Sprintf("(task %d, ", slow)
	if err := change("slow"); err == nil || !strings.Contains(err.Error(), namesSlow) {
		t.Errorf("a change during the copy gives %v, want a refusal that names task %d", err, slow)
	}
	if err := change("web"); err != nil {
		t.Fatalf("a change beside the queued migration gives %v, want success", err)
	}
	if task := migrationOf("web"); task.State != "waiting" || !strings.Contains(task.Reason, namesSlow) {
		t.Errorf("after the change the migration is %v, want it to wait for task %d", task, slow)
	}
	if _, err := api.TaskCancel(ctx, connect.NewRequest(&apipb.TaskRequest{Id: slow})); err != nil {
		t.Fatal(err)
	}
	c.Until("the migration of web is prepared again and has its turn", func() bool {
		return c.prepared.Load() >= 3 && migrationOf("web").State == "running"
	})
}
