package console

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

var deleteMachine = wizard{
	title: "Delete a machine", intro: "Its disks are deleted too. It must be off.",
	fields: func(_ asked, in input) ([]field, error) {
		return []field{{Name: "name", Label: "Machine", Kind: "text", Must: true, Value: in.get("name")}, {Name: "confirm", Label: "Type its name once more", Kind: "text", Must: true}}, nil
	},
	check: func(a asked, in input) (plan, error) {
		name := in.get("name")
		if err := typedName(in, name); err != nil {
			return plan{}, err
		}
		res, err := a.api.VmDelete(a.ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: name, Check: true}))
		if err != nil {
			return plan{}, err
		}
		p := plan{Title: a.T("Delete %s?", name), Warning: a.T("All that is on its disks is lost."), Facts: []fact{{a.T("Folder"), res.Msg.Folder}}, Command: command("vm delete", shell.Quote(name))}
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
		return outcome{Text: say("%s was deleted.", name), Next: []link{{"/machines", "Machines"}}}, err
	},
}
