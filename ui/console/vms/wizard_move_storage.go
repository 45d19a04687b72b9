package vms

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var moveStorage = kit.Wizard{
	Title: "Move a VM to another volume", Intro: "The VM keeps running meanwhile.", Operators: true, ByTag: true,
	Back: kit.BackTo("/machines"), ShowsJob: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		to, err := kit.OtherVolumeField(a, "to", kit.GroupNamed(a.Status, in.Get("name")).GetVolume())
		return []kit.Field{
			{Name: "name", Label: "VM", Kind: "text", Must: true, Value: in.Get("name")},
			to,
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: no limit.", Kind: "rate", Advanced: true},
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.VmMoveStorageRequest{Name: in.Get("name"), To: in.Get("to"), Bandwidth: in.Rate("bandwidth")}
		facts := []kit.Fact{{Name: a.T("To"), Text: r.To}}
		if g := kit.GroupNamed(a.Status, r.Name); g != nil { // otherwise it is a template, or is not highly available
			r.Name, facts = g.Name, append([]kit.Fact{{Name: a.T("From"), Text: g.Volume}}, facts...)
		}
		return kit.Plan{
			Title: a.T("Move %s to %s?", r.Name, r.To), Facts: facts,
			Command: kit.Clusterctl("vm move-storage", r.Name).With("--to", r.To).When(r.Bandwidth > 0, "--bandwidth", kit.RateValue(r.Bandwidth)),
			Run:     movingStorage(r),
		}, nil
	},
}

func movingStorage(r *apipb.VmMoveStorageRequest) kit.Work {
	return func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		stream, err := api.VmMoveStorage(ctx, connect.NewRequest(r))
		if err != nil {
			return kit.Outcome{}, err
		}
		defer stream.Close()
		for stream.Receive() {
			u := stream.Msg()
			tell(i18n.Say("%s of %s are copied.", message.SizeText(u.Copied), message.SizeText(u.Total)))
			if u.Done && !u.Moved {
				return kit.Outcome{}, i18n.Fault("%s was not moved: %s", r.Name, u.Reason)
			}
			if len(u.DisksElsewhere) > 0 {
				disks := strings.Join(u.DisksElsewhere, ", ")
				text := i18n.Say("The directory of %s is on %s now. These disks were not moved: %s.", r.Name, r.To, disks)
				return kit.Outcome{Text: text, Made: r.Name}, nil
			}
		}
		return kit.Outcome{Text: i18n.Say("%s is on %s now.", r.Name, r.To), Made: r.Name}, stream.Err()
	}
}

// cancelStorageMove returns once the cancellation is accepted.
func cancelStorageMove(ctx context.Context, api kit.Service, on, _ string) error {
	stream, err := api.VmMoveStorage(ctx, connect.NewRequest(&apipb.VmMoveStorageRequest{Name: on, Cancel: true}))
	if err != nil {
		return err
	}
	defer stream.Close()
	stream.Receive()
	return stream.Err()
}
