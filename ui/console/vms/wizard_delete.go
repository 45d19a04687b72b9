package vms

import (
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var deleteMachine = kit.Wizard{
	Title: "Delete a VM", Intro: "The VM's disks are deleted too. The VM must be off.", ByTag: true,
	Back: kit.BackTo("/machines"), ShowsJob: true,
	Fields: func(_ kit.Request, in kit.Input) ([]kit.Field, error) {
		return []kit.Field{
			{Name: "name", Label: "VM", Kind: "text", Must: true, Value: in.Get("name")},
			{Name: "confirm", Label: "Type its name once more", Kind: "text", Must: true},
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		name := in.Get("name")
		if err := kit.TypedName(in, name); err != nil {
			return kit.Plan{}, err
		}
		res, err := a.API.VmDelete(a.Ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: name, Check: true}))
		if err != nil {
			return kit.Plan{}, err
		}
		p := kit.Plan{
			Title: a.T("Delete %s?", name), Warning: a.T("All data on its disks will be lost."),
			Facts:   []kit.Fact{{Name: a.T("Directory"), Text: res.Msg.Folder}},
			Command: kit.Clusterctl("vm delete", name),
			Run: kit.Reporting(kit.Service.VmDelete, &apipb.VmDeleteRequest{Name: name}, func(*apipb.VmDeleteResponse) kit.Outcome {
				return kit.Outcome{Text: i18n.Say("%s was deleted.", name), Next: []kit.Link{{Path: "/machines", Text: "VMs"}}}
			}),
		}
		if keep := res.Msg.TrashKeepMs; keep > 0 {
			p.Warning = a.T("The trash keeps the VM for %s, unless its volume runs short of space.", a.SpanText(keep))
		}
		if res.Msg.Saved {
			p.Warning += " " + a.T("Its saved memory will be lost.")
		}
		if len(res.Msg.Disks) > 0 {
			p.Facts = append(p.Facts, kit.Fact{Name: a.T("Disks on other volumes"), Text: strings.Join(res.Msg.Disks, ", ")})
		}
		if len(res.Msg.Foreign) > 0 {
			p.Facts = append(p.Facts, kit.Fact{Name: a.T("Deleted with it"), Text: strings.Join(res.Msg.Foreign, ", ")})
		}
		if len(res.Msg.Stays) > 0 {
			p.Facts = append(p.Facts, kit.Fact{Name: a.T("Not deleted"), Text: strings.Join(res.Msg.Stays, ", ")})
		}
		return p, nil
	},
}
