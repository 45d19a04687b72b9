package backups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

var verifyPoint = ui.Wizard{
	Title: "Verify a backup", Intro: "All data of the restore point is read and verified against its checksums. The VM is not affected.",
	Operators: true, ByTag: true, Cancellable: true, Back: ui.BackToNamed("/points"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		return append(pointFields(a, in),
			ui.Field{Name: "boot", Label: "Also start a copy without networks, to see that it boots", Kind: "tick"},
			ui.Field{
				Name: "expect", Label: "Text that shows a successful boot", Kind: "text", Advanced: true,
				Hint: "On the serial console, as in login:. Empty: the guest agent must respond.",
			}), nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		r := &apipb.BackupVerifyRequest{Point: chosenPoint(in), Key: in.Secret("key"), Boot: in.Ticked("boot")}
		if r.Boot {
			r.ConsoleText = in.Get("expect")
		}
		p.Title = a.T("Verify this backup of %s?", point.Machine)
		p.Command = pointCommand("verify", point).When(r.Boot, "--boot").With("--expect", r.ConsoleText)
		p.Run = func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
			stream, err := api.BackupVerify(ctx, connect.NewRequest(r))
			if err == nil {
				_, err = followPoint(stream, tell)
			}
			made := ui.GroupNamed(a.Status, point.Machine).GetName() // empty for a deleted VM
			return ui.Outcome{Text: i18n.Say("The backup of %s is intact.", point.Machine), Made: made, ShowsPage: true}, err
		}
		return p, nil
	},
}

var removePoint = ui.Wizard{
	Title: "Delete a restore point", Intro: "The other restore points of the VM stay usable.",
	ByTag: true, Back: ui.BackToNamed("/points"), Fields: ui.Carrying("name", "point", "target"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		if in.Get("point") == "" { // the API would show the latest one
			return ui.Plan{}, i18n.Fault("choose a restore point from the list")
		}
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		p.Title, p.Warning = a.T("Delete this backup of %s?", point.Machine), a.T("This cannot be undone.")
		p.Command = ui.Clusterctl("backup remove", point.Machine+"@"+point.Id).With("--target", point.Target)
		p.Run = ui.Reporting(ui.Service.BackupRemove, &apipb.BackupRemoveRequest{Point: chosenPoint(in)},
			func(res *apipb.BackupPointInfo) ui.Outcome {
				if res.Retained != "" {
					return ui.Outcome{Text: i18n.Say("The restore point was deleted, but: %s", i18n.Reported(res.CodedRetained.Text(res.Retained)))}
				}
				return ui.Outcome{Text: i18n.Say("The restore point was deleted.")}
			})
		return p, nil
	},
}

var fetchPoint = ui.Wizard{
	Title: "Fetch from the archive", Back: ui.BackToNamed("/points"),
	Intro: "A restore point is copied from the archive to its target, which must have no restore points of that VM.",
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		targets, err := targetOptions(a)
		return []ui.Field{
			{Name: "name", Label: "VM", Kind: "text", Must: true},
			ui.Choose(ui.Field{Name: "target", Label: "Backup target"}, targets...),
			{Name: "point", Label: "Restore point", Hint: "Empty: the newest one. The next step lists all.", Kind: "text"},
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		choice := chosenPoint(in)
		res, err := ui.ReadNow(a, ui.Service.BackupFetch, &apipb.BackupFetchRequest{Point: choice, List: true})
		if len(res.GetArchived()) == 0 {
			return ui.Plan{}, cmp.Or(err, i18n.Fault("the archive has no restore point of %s", choice.Machine))
		}
		slices.Reverse(res.Archived)
		choice.Point = cmp.Or(choice.Point, res.Archived[0])
		return ui.Plan{
			Title: a.T("Fetch this backup of %s?", choice.Machine),
			Facts: []ui.Fact{
				{Name: a.T("Restore point"), Text: choice.Point}, {Name: a.T("In the archive"), Text: strings.Join(res.Archived, ", ")},
			},
			Command: ui.Clusterctl("backup fetch", choice.Machine+"@"+choice.Point).With("--target", choice.Target),
			Run:     ui.Calling(ui.Service.BackupFetch, &apipb.BackupFetchRequest{Point: choice}, i18n.Say("The restore point was fetched.")),
		}, nil
	},
}
