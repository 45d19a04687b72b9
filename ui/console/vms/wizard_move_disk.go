package vms

import (
	"cmp"
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var moveVMDisk = kit.Wizard{
	Title: "Move a disk to another volume", Intro: "The VM keeps running meanwhile.", Operators: true, ByTag: true,
	Back: kit.BackToNamed("/machine"), ShowsJob: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		m, err := loadVM(a, in.Get("name"))
		if err != nil {
			return nil, err
		}
		disk, err := chosenDisk(in, m)
		if err != nil {
			return nil, cmp.Or(m.Unreadable, err)
		}
		to, err := kit.OtherVolumeField(a, "to", disk.Volume)
		return []kit.Field{
			kit.SubjectField(in, "name"), kit.SubjectField(in, "disk"), to,
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: no limit.", Kind: "rate", Advanced: true},
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.VmDiskMoveRequest{Name: in.Get("name"), Disk: in.Get("disk"), To: in.Get("to"), Bandwidth: in.Rate("bandwidth")}
		removals := a.Server.RemovalClient(a.User)
		return kit.Plan{
			Title: a.T("Move %s to %s?", r.Disk, r.To), Facts: []kit.Fact{{Name: a.T("VM"), Text: r.Name}},
			Command: kit.Clusterctl("vm disk move", r.Name, r.Disk).With("--to", r.To).
				When(r.Bandwidth > 0, "--bandwidth", kit.RateValue(r.Bandwidth)),
			Run: func(ctx context.Context, _ kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
				stream, err := removals.VmDiskMove(ctx, connect.NewRequest(r))
				if err != nil {
					return kit.Outcome{}, err
				}
				defer stream.Close()
				for stream.Receive() {
					u := stream.Msg()
					tell(i18n.Say("%s of %s are copied.", message.SizeText(u.Copied), message.SizeText(u.Total)))
					if u.Done && !u.Moved {
						return kit.Outcome{}, i18n.Fault("%s was not moved: %s", r.Disk, u.Reason)
					}
				}
				return kit.Outcome{Text: i18n.Say("%s is on %s now.", r.Disk, r.To), Made: r.Name}, stream.Err()
			},
		}, nil
	},
}
