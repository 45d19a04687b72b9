package vms

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
)

var moveStorage = ui.Wizard{
	Title: "Move a VM to another volume", Intro: "The VM keeps running meanwhile.", Operators: true, ByTag: true,
	Back: ui.BackTo("/machines"), ShowsJob: true,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		to, err := ui.OtherVolumeField(a, "to", ui.GroupNamed(a.Status, in.Get("name")).GetVolume())
		return []ui.Field{
			{Name: "name", Label: "VM", Kind: "text", Must: true, Value: in.Get("name")},
			to,
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: no limit.", Kind: "rate", Advanced: true},
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.VmMoveStorageRequest{Name: in.Get("name"), To: in.Get("to"), Bandwidth: in.Rate("bandwidth")}
		facts := []ui.Fact{{Name: a.T("To"), Text: r.To}}
		if g := ui.GroupNamed(a.Status, r.Name); g != nil { // otherwise it is a template, or is not highly available
			r.Name, facts = g.Name, append([]ui.Fact{{Name: a.T("From"), Text: g.Volume}}, facts...)
		}
		return ui.Plan{
			Title: a.T("Move %s to %s?", r.Name, r.To), Facts: facts,
			Command: ui.Clusterctl("vm move-storage", r.Name).With("--to", r.To).When(r.Bandwidth > 0, "--bandwidth", ui.RateValue(r.Bandwidth)),
			Run:     movingStorage(r),
		}, nil
	},
}

func movingStorage(r *apipb.VmMoveStorageRequest) ui.Work {
	return func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
		stream, err := api.VmMoveStorage(ctx, connect.NewRequest(r))
		if err != nil {
			return ui.Outcome{}, err
		}
		defer stream.Close()
		for stream.Receive() {
			u := stream.Msg()
			tell(i18n.Say("%s of %s are copied.", quantity.Text(u.Copied), quantity.Text(u.Total)))
			if u.Done && !u.Moved {
				return ui.Outcome{}, i18n.Fault("%s was not moved: %s", r.Name, u.Reason)
			}
			if len(u.DisksElsewhere) > 0 {
				disks := strings.Join(u.DisksElsewhere, ", ")
				text := i18n.Say("The directory of %s is on %s now. These disks were not moved: %s.", r.Name, r.To, disks)
				return ui.Outcome{Text: text, Made: r.Name}, nil
			}
		}
		return ui.Outcome{Text: i18n.Say("%s is on %s now.", r.Name, r.To), Made: r.Name}, stream.Err()
	}
}

// cancelStorageMove returns once the cancellation is accepted.
func cancelStorageMove(ctx context.Context, api ui.Service, on, _ string) error {
	stream, err := api.VmMoveStorage(ctx, connect.NewRequest(&apipb.VmMoveStorageRequest{Name: on, Cancel: true}))
	if err != nil {
		return err
	}
	defer stream.Close()
	stream.Receive()
	return stream.Err()
}
