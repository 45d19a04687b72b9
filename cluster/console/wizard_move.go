package console

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

var moveStorage = wizard{
	title: "Move a VM to another volume", intro: "The VM keeps running meanwhile.", operators: true, byTag: true,
	from: "/machines",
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
			{Name: "name", Label: "VM", Kind: "text", Must: true, Value: in.get("name")},
			choose(field{Name: "to", Label: "Volume"}, volumes...),
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: no limit.", Kind: "text", Advanced: true},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		g := groupNamed(a.Status, in.get("name"))
		if g == nil {
			return plan{}, fault("there is no VM %q", in.get("name"))
		}
		r := &apipb.VmMoveStorageRequest{Name: g.Name, To: in.get("to")}
		p := plan{
			Title: a.T("Move %s to %s?", g.Name, r.To), Facts: []fact{{a.T("From"), g.Volume}, {a.T("To"), r.To}},
			Command: command("vm move-storage", shell.Quote(g.Name), "--to", shell.Quote(r.To)), run: movingStorage(r),
		}
		if limit := in.get("bandwidth"); limit != "" {
			rate, err := quantity.Rate(limit)
			if err != nil {
				return plan{}, err
			}
			r.Bandwidth, p.Command = uint64(rate), p.Command+" --bandwidth "+exactSize(rate)
		}
		return p, nil
	},
}

func movingStorage(r *apipb.VmMoveStorageRequest) work {
	return func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
		stream, err := api.VmMoveStorage(ctx, connect.NewRequest(r))
		if err != nil {
			return outcome{}, err
		}
		defer stream.Close()
		for stream.Receive() {
			u := stream.Msg()
			tell(say("%s of %s are copied.", quantity.Text(u.Copied), quantity.Text(u.Total)))
			if u.Done && !u.Moved {
				return outcome{}, fault("%s was not moved: %s", r.Name, u.Reason)
			}
		}
		return outcome{Text: say("%s is on %s now.", r.Name, r.To), Made: r.Name}, stream.Err()
	}
}

// cancelStorageMove returns once the cancellation is accepted.
func cancelStorageMove(ctx context.Context, api service, on, _ string) error {
	stream, err := api.VmMoveStorage(ctx, connect.NewRequest(&apipb.VmMoveStorageRequest{Name: on, Cancel: true}))
	if err != nil {
		return err
	}
	defer stream.Close()
	stream.Receive()
	return stream.Err()
}
