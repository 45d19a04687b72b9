package console

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

var moveStorage = wizard{
	title: "Move a VM to another volume", intro: "The VM keeps running meanwhile.", operators: true,
	fields: func(a viewRequest, in input) ([]field, error) {
		var volumes []option
		for _, v := range volumesOf(a) {
			if g := groupNamed(a.Status, in.get("name")); g == nil || g.Volume != v.Value {
				volumes = append(volumes, v)
			}
		}
		if len(volumes) == 0 {
			return nil, fault("there is no other volume that is online: add one under Storage")
		}
		return []field{
			{Name: "name", Label: "VM", Kind: "text", Must: true, Value: in.get("name")}, choose(field{Name: "to", Label: "Volume"}, volumes...),
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		g := groupNamed(a.Status, in.get("name"))
		if g == nil {
			return plan{}, fault("there is no VM %q", in.get("name"))
		}
		return plan{
			Title: a.T("Move %s to %s?", g.Name, in.get("to")), Facts: []fact{{a.T("From"), g.Volume}, {a.T("To"), in.get("to")}},
			Command: command("vm move-storage", shell.Quote(g.Name), "--to", shell.Quote(in.get("to"))),
		}, nil
	},
	do: func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error) {
		name, to := in.get("name"), in.get("to")
		stream, err := api.VmMoveStorage(ctx, connect.NewRequest(&apipb.VmMoveStorageRequest{Name: name, To: to}))
		if err != nil {
			return outcome{}, err
		}
		defer stream.Close()
		for stream.Receive() {
			u := stream.Msg()
			tell(say("%s of %s are copied.", quantity.Text(u.Copied), quantity.Text(u.Total)))
			if u.Done && !u.Moved {
				return outcome{}, fault("%s was not moved: %s", name, u.Reason)
			}
		}
		return outcome{Text: say("%s is on %s now.", name, to), Made: name}, stream.Err()
	},
}
