package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var renameCheckpoint = kit.Wizard{
	Title: "Rename a checkpoint", Operators: true, ByTag: true, AtOnce: true, Back: kit.BackToNamed("/machine"),
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		request := connect.NewRequest(&apipb.CheckpointListRequest{Name: in.Get("name")})
		list, err := kit.Message(a.Server.Client(a.User).CheckpointList(a.Ctx, request))
		if err != nil {
			return nil, err
		}
		options := readyCheckpoints(list)
		if len(options) == 0 {
			return nil, i18n.Fault("%s has no checkpoints", in.Get("name"))
		}
		return []kit.Field{
			kit.SubjectField(in, "name"), kit.Choose(kit.Field{Name: "checkpoint", Label: "Checkpoint"}, options...),
			{Name: "new-name", Label: "New name", Kind: "text", Must: true},
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.CheckpointRenameRequest{Name: in.Get("name"), Checkpoint: in.Get("checkpoint"), NewName: in.Get("new-name")}
		removals := a.Server.RemovalClient(a.User)
		return kit.Plan{
			Title: a.T("Rename %s to %s?", r.Checkpoint, r.NewName), Command: kit.Clusterctl("checkpoint rename", r.Name, r.Checkpoint, r.NewName),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				_, err := removals.CheckpointRename(ctx, connect.NewRequest(r))
				return kit.Outcome{Text: i18n.Say("%s was changed.", r.Name)}, err
			},
		}, nil
	},
}
