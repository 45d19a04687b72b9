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
	"quorate/host/files/durable"
	"quorate/resources/vm"
)

// TestChangeWaitsUntilARevertIsWritten puts the index from before a revert back, as if the owner were still rewriting the settings.
func TestChangeWaitsUntilARevertIsWritten(t *testing.T) {
	t.Parallel()
	c := tenants{newBackupBench(t), t}
	c.create("web", "data")
	folder := filepath.Join(c.dir, Volume, "web")
	path := filepath.Join(folder, vm.CheckpointIndex)
	indexAfter := func(_ any, err error) []byte {
		c.must(nil, err)
		c.Until("the index is written", func() bool {
			res, err := c.api.CheckpointList(t.Context(), connect.NewRequest(&apipb.CheckpointListRequest{Name: "web"}))
			return err == nil && !res.Msg.Merging
		})
		index, err := os.ReadFile(path)
		c.must(nil, err)
		return index
	}
	before := indexAfter(c.api.CheckpointCreate(t.Context(), connect.NewRequest(&apipb.CheckpointCreateRequest{Name: "web", Checkpoint: "a"})))
	after := indexAfter(c.api.CheckpointRevert(t.Context(), connect.NewRequest(&apipb.CheckpointRevertRequest{Name: "web", Checkpoint: "a"})))
	c.must(nil, os.WriteFile(path, before, 0o640))

	ended := make(chan error, 1)
	go func() {
		_, err := c.api.VmChange(t.Context(), connect.NewRequest(tagChange("web", "blue")))
		ended <- err
	}()
	c.Until("the change has begun", func() bool {
		res, err := c.api.TaskList(t.Context(), connect.NewRequest(&apipb.TaskListRequest{}))
		isChange := func(task *apipb.TaskInfo) bool { return task.Operation == "settings-change" }
		return len(ended) > 0 || err == nil && slices.ContainsFunc(res.Msg.Tasks, isChange)
	})
	// Each of these takes as many commits as the change needs to end.
	for _, name := range []string{"first", "second"} {
		c.create(name, "data")
	}
	if settings, err := vm.Load(folder); err != nil || len(settings.Tags) > 0 {
		t.Fatalf("the settings have the tags %q (%v) before the revert is written, want none", settings.Tags, err)
	}
	c.must(nil, durable.Write(path, after, 0o640))
	c.must(nil, <-ended)
}

func TestRevertDoesNotBringBackTheMACAddressOfAnotherVM(t *testing.T) {
	t.Parallel()
	b, ctx := newBackupBench(t), t.Context()
	const mac = "52:54:00:00:00:01"
	giveNIC := func(name string) (takeBack func()) {
		path := vm.SettingsPath(filepath.Join(b.dir, Volume, name))
		text, err := os.ReadFile(path)
		b.must(nil, err)
		b.must(nil, durable.Write(path, append(slices.Clone(text), "networks: [{name: br0, mac: '"+mac+"'}]\n"...), 0o640))
		return func() { b.must(nil, durable.Write(path, text, 0o640)) }
	}
	b.create("web", "data")
	b.create("heir", "data")
	takeBack := giveNIC("web")
	b.must(b.api.CheckpointCreate(ctx, connect.NewRequest(&apipb.CheckpointCreateRequest{Name: "web", Checkpoint: "a"})))
	takeBack()
	giveNIC("heir")
	b.must(b.api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: "web"})))

	_, err := b.api.CheckpointRevertCheck(ctx, connect.NewRequest(&apipb.CheckpointRevertRequest{Name: "web", Checkpoint: "a"}))
	if got := fmt.Sprint(err); !strings.Contains(got, mac) || !strings.Contains(got, "heir") {
		t.Errorf("the check of the revert = %v, want a refusal that names %s and heir", err, mac)
	}
}
