package console

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

var deleteMachine = wizard{
	title: "Delete a VM", intro: "The VM's disks are deleted too. The VM must be off.", byTag: true,
	from: "/machines",
	fields: func(_ viewRequest, in input) ([]field, error) {
		return []field{
			{Name: "name", Label: "VM", Kind: "text", Must: true, Value: in.get("name")},
			{Name: "confirm", Label: "Type its name once more", Kind: "text", Must: true},
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		if err := typedName(in, name); err != nil {
			return plan{}, err
		}
		res, err := a.api.VmDelete(a.ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: name, Check: true}))
		if err != nil {
			return plan{}, err
		}
		p := plan{
			Title: a.T("Delete %s?", name), Warning: a.T("All data on its disks will be lost."), Facts: []fact{{a.T("Directory"), res.Msg.Folder}},
			Command: command("vm delete", shell.Quote(name)),
		}
		if len(res.Msg.Foreign) > 0 {
			p.Facts = append(p.Facts, fact{a.T("Deleted with it"), strings.Join(res.Msg.Foreign, ", ")})
		}
		if len(res.Msg.Stays) > 0 {
			p.Facts = append(p.Facts, fact{a.T("Not deleted"), strings.Join(res.Msg.Stays, ", ")})
		}
		return p, nil
	},
	do: func(ctx context.Context, api service, in input, _ func(phrase)) (outcome, error) {
		name := in.get("name")
		if err := typedName(in, name); err != nil {
			return outcome{}, err
		}
		_, err := api.VmDelete(ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: name}))
		return outcome{Text: say("%s was deleted.", name), Next: []link{{"/machines", "VMs"}}}, err
	},
}
