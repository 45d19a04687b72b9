package backups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var verifyPoint = kit.Wizard{
	Title: "Verify a backup", Intro: "All data of the restore point is read and verified against its checksums. The VM is not affected.",
	Operators: true, ByTag: true, Cancellable: true, Back: kit.BackToNamed("/points"),
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		fields := pointFields(a, in)
		if fields[len(fields)-1].IsSecret() && !in.Ticked("boot") { // the checksums are of the encrypted files
			fields = fields[:len(fields)-1]
		}
		return append(fields,
			kit.Field{Name: "boot", Label: "Also start a copy without networks, to see that it boots", Kind: "tick"},
			kit.Field{
				Name: "expect", Label: "Text that shows a successful boot", Kind: "text", Advanced: true,
				Hint: "On the serial console, as in login:. Empty: the guest agent must respond.",
			}), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		r := &apipb.BackupVerifyRequest{Point: chosenPoint(in), Boot: in.Ticked("boot")}
		if r.Boot {
			r.Key, r.ConsoleText = in.Secret("key"), in.Get("expect")
		}
		p.Title = a.T("Verify this backup of %s?", point.Machine)
		point.Encrypted = point.Encrypted && r.Boot // only then does the command need the key
		p.Command = pointCommand("verify", point).When(r.Boot, "--boot").With("--expect", r.ConsoleText)
		p.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
			stream, err := api.BackupVerify(ctx, connect.NewRequest(r))
			if err == nil {
				_, err = followPoint(stream, tell)
			}
			made := kit.GroupNamed(a.Status, point.Machine).GetName() // empty for a deleted VM
			return kit.Outcome{Text: i18n.Say("The backup of %s is intact.", point.Machine), Made: made, ShowsPage: true}, err
		}
		return p, nil
	},
}

var removePoint = kit.Wizard{
	Title: "Delete a restore point", Intro: "The other restore points of the VM stay usable.",
	ByTag: true, Back: kit.BackToNamed("/points"), Fields: kit.Carrying("name", "point", "target"),
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		if in.Get("point") == "" { // the API would show the latest one
			return kit.Plan{}, i18n.Fault("choose a restore point from the list")
		}
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		p.Title = a.T("Delete this backup of %s?", point.Machine)
		p.AsRoot = point.RemovedUntilMs != 0
		p.Command = kit.Clusterctl("backup remove", point.Machine+"@"+point.Id).With("--target", point.Target)
		p.Run = kit.Reporting(kit.Service.BackupRemove, &apipb.BackupRemoveRequest{Point: chosenPoint(in)},
			func(res *apipb.BackupPointInfo) kit.Outcome {
				if res.Retained != "" {
					return kit.Outcome{Text: i18n.Say("The restore point was deleted, but: %s", i18n.Reported(res.CodedRetained.Text(res.Retained)))}
				}
				return kit.Outcome{Text: i18n.Say("The restore point was deleted.")}
			})
		return p, nil
	},
}

var bringPointBack = kit.Wizard{
	Title: "Bring a restore point back", Intro: "It is listed again, and its schedule decides how long it stays.",
	ByTag: true, Back: kit.BackToNamed("/points"), Fields: kit.Carrying("name", "point", "target"),
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		p.Title = a.T("Bring this backup of %s back?", point.Machine)
		p.Command = kit.Clusterctl("backup remove", point.Machine+"@"+point.Id).With("--target", point.Target).WithFlag("--undo")
		r := &apipb.BackupRemoveRequest{Point: &apipb.BackupChoice{Machine: point.Machine, Point: point.Id, Target: point.Target}, Undo: true}
		p.Run = kit.Calling(kit.Service.BackupRemove, r, i18n.Say("The restore point is back."))
		return p, nil
	},
}

var fetchPoint = kit.Wizard{
	Title: "Fetch from the archive", Back: kit.BackToNamed("/points"),
	Intro: "A restore point is copied from the archive to its target, which must have no restore points of that VM.",
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		targets, err := targetOptions(a)
		return []kit.Field{
			{Name: "name", Label: "VM", Kind: "text", Must: true},
			kit.Choose(kit.Field{Name: "target", Label: "Backup target"}, targets...),
			{Name: "point", Label: "Restore point", Hint: "Empty: the newest one. The next step lists all.", Kind: "text"},
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		choice := chosenPoint(in)
		res, err := kit.ReadNow(a, kit.Service.BackupFetch, &apipb.BackupFetchRequest{Point: choice, List: true})
		if len(res.GetArchived()) == 0 {
			return kit.Plan{}, cmp.Or(err, i18n.Fault("the archive has no restore point of %s", choice.Machine))
		}
		slices.Reverse(res.Archived)
		choice.Point = cmp.Or(choice.Point, res.Archived[0])
		return kit.Plan{
			Title: a.T("Fetch this backup of %s?", choice.Machine),
			Facts: []kit.Fact{
				{Name: a.T("Restore point"), Text: choice.Point}, {Name: a.T("In the archive"), Text: strings.Join(res.Archived, ", ")},
			},
			Command: kit.Clusterctl("backup fetch", choice.Machine+"@"+choice.Point).With("--target", choice.Target),
			Run:     kit.Calling(kit.Service.BackupFetch, &apipb.BackupFetchRequest{Point: choice}, i18n.Say("The restore point was fetched.")),
		}, nil
	},
}
