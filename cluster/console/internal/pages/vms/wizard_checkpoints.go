package vms

import (
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

func hasCheckpoint(list *apipb.CheckpointListResponse, name string) bool {
	return slices.ContainsFunc(list.GetCheckpoints(), func(c *apipb.CheckpointInfo) bool {
		return c.State != "deleted" && strings.EqualFold(c.Name, name)
	})
}

// readyCheckpoints returns the checkpoints that can be used, the newest first.
func readyCheckpoints(list *apipb.CheckpointListResponse) (out []ui.Option) {
	for _, c := range slices.Backward(list.GetCheckpoints()) {
		if c.State == "ready" {
			out = append(out, ui.Option{Value: c.Name, Text: c.Name})
		}
	}
	return out
}

// newCheckpoint always sets a name, so that a form that is sent twice creates only one checkpoint.
var newCheckpoint = vmForm{
	title: "Make a checkpoint", intro: "You can revert the VM to the checkpoint later. A checkpoint is not a backup: " +
		"it is stored on the VM's own volume.", operators: true, tab: "checkpoints",
	fields: func(a ui.Request, _ ui.Input, m *vmDetails) ([]ui.Field, error) {
		list, _ := listCheckpoints(a.Ctx, a.API, m.Name) // prepare reports the error
		free := "checkpoint-1"
		for n := 2; hasCheckpoint(list, free); n++ {
			free = fmt.Sprint("checkpoint-", n)
		}
		return []ui.Field{
			{Name: "checkpoint", Flag: "name", Label: "Name", Kind: "text", Must: true, Value: free},
			{Name: "memory", Label: "Keep its memory too", Kind: "tick"},
			{Name: "freeze", Label: "Freeze its file systems", Hint: "This needs the guest agent.", Kind: "tick"},
		}, nil
	},
	prepare: func(a ui.Request, in ui.Input, m *vmDetails) (ui.Plan, error) {
		r := &apipb.CheckpointCreateRequest{
			Name: m.Name, Checkpoint: in.Get("checkpoint"), Memory: in.Ticked("memory"), Freeze: in.Ticked("freeze"),
		}
		list, err := listCheckpoints(a.Ctx, a.API, m.Name)
		if hasCheckpoint(list, r.Checkpoint) {
			err = i18n.Fault("there is a checkpoint %s already: choose another name", r.Checkpoint)
		}
		return ui.Plan{
			Title:   a.T("Make a checkpoint of %s?", m.Name),
			Command: ui.Clusterctl("checkpoint create", m.Name).With("--name", r.Checkpoint).When(r.Memory, "--memory").When(r.Freeze, "--freeze"),
			Facts: []ui.Fact{
				{Name: a.T("Name"), Text: r.Checkpoint},
				{Name: a.T("Keep its memory too"), Text: a.YesIf(in.Ticked("memory"))},
				{Name: a.T("Freeze its file systems"), Text: a.YesIf(in.Ticked("freeze"))},
			},
			Run: ui.Calling(ui.Service.CheckpointCreate, r, i18n.Say("%s has the checkpoint “%s” now.", m.Name, r.Checkpoint)),
		}, err
	},
}.wizard()

var revertVM = vmForm{
	title: "Revert with options", intro: "The next page says what is lost.", tab: "checkpoints",
	fields: func(a ui.Request, _ ui.Input, m *vmDetails) ([]ui.Field, error) {
		list, err := listCheckpoints(a.Ctx, a.API, m.Name)
		return []ui.Field{
			ui.Choose(ui.Field{Name: "checkpoint", Label: "Checkpoint", Must: true}, readyCheckpoints(list)...),
			{Name: "without-memory", Label: "Boot, even if the checkpoint has the memory", Kind: "tick"},
			{Name: "stay-off", Label: "Leave the VM off", Kind: "tick"},
		}, err
	},
	prepare: func(a ui.Request, in ui.Input, m *vmDetails) (ui.Plan, error) {
		r := &apipb.CheckpointRevertRequest{
			Name: m.Name, Checkpoint: in.Get("checkpoint"), WithoutMemory: in.Ticked("without-memory"), StayOff: in.Ticked("stay-off"),
		}
		res, err := ui.Message(a.API.CheckpointRevertCheck(a.Ctx, connect.NewRequest(r)))
		if err != nil {
			return ui.Plan{}, err
		}
		p := ui.Plan{
			Warning: a.T("All data that %s has written since its latest checkpoint is lost.", m.Name),
			Facts:   []ui.Fact{{Name: a.T("Checkpoint"), Text: res.Checkpoint}, {Name: a.T("Reason"), Text: res.NotKept}},
			Command: ui.Clusterctl("checkpoint revert", m.Name, r.Checkpoint).When(r.WithoutMemory, "--without-memory").
				When(r.StayOff, "--stay-off"),
			Run: ui.Calling(ui.Service.CheckpointRevert, r, i18n.Say("%s was reverted to the checkpoint.", m.Name)),
		}
		if res.TrashKeepMs > 0 {
			p.Warning = a.T("The current state of the disks stays in the trash for %s.", a.SpanText(res.TrashKeepMs))
		}
		if res.LosesMemory {
			p.Warning += " " + a.T("Its current memory is lost.")
		}
		return p, nil
	},
}.wizard()

var deleteVMCheckpoints = vmForm{
	title: "Delete several checkpoints", intro: "The VM keeps its current data, and can no longer be reverted to these checkpoints.",
	operators: true, tab: "checkpoints",
	fields: func(a ui.Request, _ ui.Input, m *vmDetails) ([]ui.Field, error) {
		list, err := listCheckpoints(a.Ctx, a.API, m.Name)
		return []ui.Field{{Name: "checkpoint", Label: "Checkpoints", Kind: "several", Options: readyCheckpoints(list), Must: true}}, err
	},
	prepare: func(a ui.Request, in ui.Input, m *vmDetails) (ui.Plan, error) {
		r := &apipb.CheckpointDeleteRequest{Name: m.Name, Checkpoints: in.All("checkpoint")}
		return ui.Plan{
			Facts:   []ui.Fact{{Name: a.T("Checkpoints"), Text: strings.Join(r.Checkpoints, ", ")}},
			Command: ui.Clusterctl("checkpoint delete", m.Name).WithArguments(r.Checkpoints...),
			Run:     ui.Calling(ui.Service.CheckpointDelete, r, i18n.Say("The checkpoints of %s were deleted.", m.Name)),
		}, nil
	},
}.wizard()
