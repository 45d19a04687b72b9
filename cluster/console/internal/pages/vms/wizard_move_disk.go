package vms

import (
	"cmp"
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
)

var moveVMDisk = ui.Wizard{
	Title: "Move a disk to another volume", Intro: "The VM keeps running meanwhile.", Operators: true, ByTag: true,
	Back: ui.BackToNamed("/machine"), ShowsJob: true,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		m, err := loadVM(a, in.Get("name"))
		if err != nil {
			return nil, err
		}
		disk, err := chosenDisk(in, m)
		if err != nil {
			return nil, cmp.Or(m.Unreadable, err)
		}
		to, err := ui.OtherVolumeField(a, "to", disk.Volume)
		return []ui.Field{
			ui.SubjectField(in, "name"), ui.SubjectField(in, "disk"), to,
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: no limit.", Kind: "rate", Advanced: true},
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.VmDiskMoveRequest{Name: in.Get("name"), Disk: in.Get("disk"), To: in.Get("to"), Bandwidth: in.Rate("bandwidth")}
		removals := a.Server.RemovalClient(a.User)
		return ui.Plan{
			Title: a.T("Move %s to %s?", r.Disk, r.To), Facts: []ui.Fact{{Name: a.T("VM"), Text: r.Name}},
			Command: ui.Clusterctl("vm disk move", r.Name, r.Disk).With("--to", r.To).
				When(r.Bandwidth > 0, "--bandwidth", ui.RateValue(r.Bandwidth)),
			Run: func(ctx context.Context, _ ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
				stream, err := removals.VmDiskMove(ctx, connect.NewRequest(r))
				if err != nil {
					return ui.Outcome{}, err
				}
				defer stream.Close()
				for stream.Receive() {
					u := stream.Msg()
					tell(i18n.Say("%s of %s are copied.", quantity.Text(u.Copied), quantity.Text(u.Total)))
					if u.Done && !u.Moved {
						return ui.Outcome{}, i18n.Fault("%s was not moved: %s", r.Disk, u.Reason)
					}
				}
				return ui.Outcome{Text: i18n.Say("%s is on %s now.", r.Disk, r.To), Made: r.Name}, stream.Err()
			},
		}, nil
	},
}
