package trio

import (
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
)

// TestOutputByTagDoesNotDependOnHiddenNames names other users' VMs like the words of the cluster's sentences and commands.
func TestOutputByTagDoesNotDependOnHiddenNames(t *testing.T) {
	c := newTenants(t)
	u := c.addUser("admin", true)
	output := func() string {
		var all strings.Builder
		for _, request := range []proto.Message{
			&apipb.EventsRequest{},
			&apipb.TaskListRequest{},
			&apipb.CheckpointListRequest{Name: ownVM},
			&apipb.BackupCancelRequest{Machine: ownVM},
			&apipb.CheckpointCreateRequest{Name: ownVM, Checkpoint: "before"},
			&apipb.BackupRestoreRequest{Point: &apipb.BackupChoice{Machine: ownVM}},
			&apipb.VmChangeRequest{Name: ownVM, Change: &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Path: "a.raw"}}},
			&apipb.VmCloneRequest{Name: "absent", NewName: "copy"},
		} {
			text, _ := c.try(u, rpcFor(t, u.Client, request), request)
			fmt.Fprintln(&all, text)
		}
		return all.String()
	}
	output() // a refused call may leave a task
	before := output()
	hidden := []string{"backup", "the", "disk"}
	for _, name := range hidden {
		if !strings.Contains(before, " "+name+" ") {
			t.Errorf("the output lacks the word %q, so the test proves nothing:\n%s", name, before)
		}
		c.create(name, name)
	}
	c.awaitNoTask()
	if after := output(); after != before {
		t.Errorf("with the hidden VMs %q the output is\n%s\nand without them\n%s", hidden, after, before)
	}
}

func TestRefusalsReachTheCallerWithTheirCodes(t *testing.T) {
	t.Parallel()
	c := newTenants(t)
	for _, u := range []user{c.addUser("admin", false), c.addUser("admin", true)} {
		_, err := u.Cluster.CheckpointCreate(t.Context(), connect.NewRequest(&apipb.CheckpointCreateRequest{Name: ownVM, Checkpoint: "before"}))
		text := rpcerr.TextOf(err)
		want := message.Value{Name: "vm", Type: message.TypeVM, Text: ownVM}
		if got := text.Message().Value("vm"); !catalog.CheckpointExists.Is(text) || text.Field() != "name" || got.Text != want.Text {
			t.Errorf("%s gets %q as %+v, want the code %s for the field name, with %+v", u, text, text.Message(), catalog.CheckpointExists.Code,
				want)
		}
	}
}
