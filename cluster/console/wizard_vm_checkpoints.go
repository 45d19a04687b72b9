package console

import (
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

func hasCheckpoint(list *apipb.CheckpointListResponse, name string) bool {
	return slices.ContainsFunc(list.GetCheckpoints(), func(c *apipb.CheckpointInfo) bool {
		return c.State != "deleted" && strings.EqualFold(c.Name, name)
	})
}

// readyCheckpoints returns the checkpoints that can be used, the newest first.
func readyCheckpoints(list *apipb.CheckpointListResponse) (out []option) {
	for _, c := range slices.Backward(list.GetCheckpoints()) {
		if c.State == "ready" {
			out = append(out, option{Value: c.Name, Text: c.Name})
		}
	}
	return out
}

// newCheckpoint always sets a name, so that a form that is sent twice creates only one checkpoint.
var newCheckpoint = vmForm{
	title: "Make a checkpoint", intro: "You can revert the VM to the checkpoint later. A checkpoint is not a backup: " +
		"it is stored on the VM's own volume.", operators: true, tab: "checkpoints",
	fields: func(a viewRequest, _ input, m *vmDetails) ([]field, error) {
		list, _ := listCheckpoints(a.ctx, a.api, m.Name) // prepare reports the error
		free := "checkpoint-1"
		for n := 2; hasCheckpoint(list, free); n++ {
			free = fmt.Sprint("checkpoint-", n)
		}
		return []field{
			{Name: "checkpoint", Label: "Name", Kind: "text", Must: true, Value: free},
			{Name: "memory", Label: "Keep its memory too", Kind: "tick"},
			{Name: "freeze", Label: "Freeze its file systems", Hint: "This needs the guest agent.", Kind: "tick"},
		}, nil
	},
	prepare: func(a viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.CheckpointCreateRequest{
			Name: m.Name, Checkpoint: in.get("checkpoint"), Memory: in.ticked("memory"), Freeze: in.ticked("freeze"),
		}
		list, err := listCheckpoints(a.ctx, a.api, m.Name)
		if hasCheckpoint(list, r.Checkpoint) {
			err = fault("there is a checkpoint %s already: choose another name", r.Checkpoint)
		}
		words := []string{"checkpoint create", shell.Quote(m.Name), "--name", shell.Quote(r.Checkpoint)}
		return plan{
			Title: a.T("Make a checkpoint of %s?", m.Name), Command: command(withSwitches(words, in, "memory", "freeze")...),
			Facts: []fact{
				{a.T("Name"), r.Checkpoint},
				{a.T("Keep its memory too"), a.yesOrNo(in.get("memory"))},
				{a.T("Freeze its file systems"), a.yesOrNo(in.get("freeze"))},
			},
			run: calling(service.CheckpointCreate, r, say("%s has the checkpoint “%s” now.", m.Name, r.Checkpoint)),
		}, err
	},
}.wizard()

var revertVM = vmForm{
	title: "Revert with options", intro: "The next page says what is lost.", tab: "checkpoints",
	fields: func(a viewRequest, _ input, m *vmDetails) ([]field, error) {
		list, err := listCheckpoints(a.ctx, a.api, m.Name)
		return []field{
			choose(field{Name: "checkpoint", Label: "Checkpoint", Must: true}, readyCheckpoints(list)...),
			{Name: "without-memory", Label: "Boot, even if the checkpoint has the memory", Kind: "tick"},
			{Name: "stay-off", Label: "Leave the VM off", Kind: "tick"},
		}, err
	},
	prepare: func(a viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.CheckpointRevertRequest{
			Name: m.Name, Checkpoint: in.get("checkpoint"), WithoutMemory: in.ticked("without-memory"), StayOff: in.ticked("stay-off"),
		}
		res, err := message(a.api.CheckpointRevertCheck(a.ctx, connect.NewRequest(r)))
		if err != nil {
			return plan{}, err
		}
		words := []string{"checkpoint revert", shell.Quote(m.Name), shell.Quote(r.Checkpoint)}
		p := plan{
			Warning: a.T("All data that %s has written since its latest checkpoint is lost.", m.Name),
			Facts:   []fact{{a.T("Checkpoint"), res.Checkpoint}, {a.T("Reason"), res.NotKept}},
			Command: command(withSwitches(words, in, "without-memory", "stay-off")...),
			run:     calling(service.CheckpointRevert, r, say("%s was reverted to the checkpoint.", m.Name)),
		}
		if res.TrashKeepMs > 0 {
			p.Warning = a.T("The current state of the disks stays in the trash for %s.", shortMilliseconds(res.TrashKeepMs))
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
	fields: func(a viewRequest, _ input, m *vmDetails) ([]field, error) {
		list, err := listCheckpoints(a.ctx, a.api, m.Name)
		return []field{{Name: "checkpoint", Label: "Checkpoints", Kind: "several", Options: readyCheckpoints(list), Must: true}}, err
	},
	prepare: func(a viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.CheckpointDeleteRequest{Name: m.Name, Checkpoints: in.all("checkpoint")}
		return plan{
			Facts:   []fact{{a.T("Checkpoints"), strings.Join(r.Checkpoints, ", ")}},
			Command: command("checkpoint delete", shell.Quote(m.Name), quotedWords(r.Checkpoints)),
			run:     calling(service.CheckpointDelete, r, say("The checkpoints of %s were deleted.", m.Name)),
		}, nil
	},
}.wizard()
