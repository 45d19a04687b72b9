package trio

import (
	"bytes"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm/foreign"
)

func TestExportOfACheckpointHasItsSettings(t *testing.T) {
	t.Parallel()
	b, ctx := newBackupBench(t), t.Context()
	b.create("web", "data")
	b.must(b.api.CheckpointCreate(ctx, connect.NewRequest(&apipb.CheckpointCreateRequest{Name: "web", Checkpoint: "small"})))
	larger := &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{MemoryMib: new(int64(128))}}
	b.must(b.api.VmChange(ctx, connect.NewRequest(&apipb.VmChangeRequest{Name: "web", Change: larger})))

	pieces, err := b.api.VmExport(ctx, connect.NewRequest(&apipb.VmExportRequest{Name: "web", Checkpoint: "small", Format: "qcow2"}))
	b.must(nil, err)
	defer pieces.Close()
	var descriptor bytes.Buffer
	for pieces.Receive() && (pieces.Msg().Name == "" || pieces.Msg().Name == "vm.ovf") {
		descriptor.Write(pieces.Msg().Data)
	}
	b.must(nil, pieces.Err())
	if m, err := foreign.Parse(descriptor.Bytes()); err != nil || m.MemoryMiB != 64 {
		t.Errorf("the export describes %+v (%v), want the 64 MiB of the checkpoint", m, err)
	}
}
