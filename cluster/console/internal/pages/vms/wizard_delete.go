package vms

import (
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

var deleteMachine = ui.Wizard{
	Title: "Delete a VM", Intro: "The VM's disks are deleted too. The VM must be off.", ByTag: true,
	Back: ui.BackTo("/machines"), ShowsJob: true,
	Fields: func(_ ui.Request, in ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			{Name: "name", Label: "VM", Kind: "text", Must: true, Value: in.Get("name")},
			{Name: "confirm", Label: "Type its name once more", Kind: "text", Must: true},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		name := in.Get("name")
		if err := ui.TypedName(in, name); err != nil {
			return ui.Plan{}, err
		}
		res, err := a.API.VmDelete(a.Ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: name, Check: true}))
		if err != nil {
			return ui.Plan{}, err
		}
		p := ui.Plan{
			Title: a.T("Delete %s?", name), Warning: a.T("All data on its disks will be lost."),
			Facts:   []ui.Fact{{Name: a.T("Directory"), Text: res.Msg.Folder}},
			Command: ui.Clusterctl("vm delete", name),
			Run: ui.Reporting(ui.Service.VmDelete, &apipb.VmDeleteRequest{Name: name}, func(*apipb.VmDeleteResponse) ui.Outcome {
				return ui.Outcome{Text: i18n.Say("%s was deleted.", name), Next: []ui.Link{{Path: "/machines", Text: "VMs"}}}
			}),
		}
		if keep := res.Msg.TrashKeepMs; keep > 0 {
			p.Warning = a.T("The trash keeps the VM for %s, unless its volume runs short of space.", a.SpanText(keep))
		}
		if res.Msg.Saved {
			p.Warning += " " + a.T("Its saved memory will be lost.")
		}
		if len(res.Msg.Disks) > 0 {
			p.Facts = append(p.Facts, ui.Fact{Name: a.T("Disks on other volumes"), Text: strings.Join(res.Msg.Disks, ", ")})
		}
		if len(res.Msg.Foreign) > 0 {
			p.Facts = append(p.Facts, ui.Fact{Name: a.T("Deleted with it"), Text: strings.Join(res.Msg.Foreign, ", ")})
		}
		if len(res.Msg.Stays) > 0 {
			p.Facts = append(p.Facts, ui.Fact{Name: a.T("Not deleted"), Text: strings.Join(res.Msg.Stays, ", ")})
		}
		return p, nil
	},
}
