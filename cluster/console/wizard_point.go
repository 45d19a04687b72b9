package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

var verifyPoint = wizard{
	title: "Verify a backup", intro: "All data of the restore point is read and verified against its checksums. The VM is not affected.",
	operators: true, byTag: true, cancellable: true, back: backToNamed("/points"),
	fields: func(a viewRequest, in input) ([]field, error) {
		return append(pointFields(a, in),
			field{Name: "boot", Label: "Also start a copy without networks, to see that it boots", Kind: "tick"},
			field{
				Name: "expect", Label: "Text that shows a successful boot", Kind: "text", Advanced: true,
				Hint: "On the serial console, as in login:. Empty: the guest agent must respond.",
			}), nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		r := &apipb.BackupVerifyRequest{Point: in.point(), Key: in.secret("key"), Boot: in.ticked("boot")}
		if r.Boot {
			r.ConsoleText = in.get("expect")
		}
		p.Title = a.T("Verify this backup of %s?", point.Machine)
		p.Command = pointCommand("verify", point, commandLine{}.when(r.Boot, "--boot").with("--expect", r.ConsoleText)...)
		p.run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
			stream, err := api.BackupVerify(ctx, connect.NewRequest(r))
			if err == nil {
				_, err = followPoint(stream, tell)
			}
			made := groupNamed(a.Status, point.Machine).GetName() // empty for a deleted VM
			return outcome{Text: say("The backup of %s is intact.", point.Machine), Made: made, ShowsPage: true}, err
		}
		return p, nil
	},
}

var removePoint = wizard{
	title: "Delete a restore point", intro: "The other restore points of the VM stay usable.",
	byTag: true, back: backToNamed("/points"), fields: carrying("name", "point", "target"),
	prepare: func(a viewRequest, in input) (plan, error) {
		if in.get("point") == "" { // the API would show the latest one
			return plan{}, fault("choose a restore point from the list")
		}
		point, p, err := pointPlan(a, in)
		if err != nil {
			return p, err
		}
		p.Title, p.Warning = a.T("Delete this backup of %s?", point.Machine), a.T("This cannot be undone.")
		p.Command = clusterctl("backup remove", point.Machine+"@"+point.Id).with("--target", point.Target).String()
		p.run = reporting(service.BackupRemove, &apipb.BackupRemoveRequest{Point: in.point()}, func(res *apipb.BackupPointInfo) outcome {
			if res.Retained != "" {
				return outcome{Text: say("The restore point was deleted, but: %s", reported(res.Retained))}
			}
			return outcome{Text: say("The restore point was deleted.")}
		})
		return p, nil
	},
}

var fetchPoint = wizard{
	title: "Fetch from the archive", back: backToNamed("/points"),
	intro: "A restore point is copied from the archive to its target, which must have no restore points of that VM.",
	fields: func(a viewRequest, _ input) ([]field, error) {
		targets, err := targetOptions(a)
		return []field{
			{Name: "name", Label: "VM", Kind: "text", Must: true},
			choose(field{Name: "target", Label: "Backup target"}, targets...),
			{Name: "point", Label: "Restore point", Hint: "Empty: the newest one. The next step lists all.", Kind: "text"},
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		choice := in.point()
		res, err := readNow(a, service.BackupFetch, &apipb.BackupFetchRequest{Point: choice, List: true})
		if len(res.GetArchived()) == 0 {
			return plan{}, cmp.Or(err, fault("the archive has no restore point of %s", choice.Machine))
		}
		slices.Reverse(res.Archived)
		choice.Point = cmp.Or(choice.Point, res.Archived[0])
		return plan{
			Title:   a.T("Fetch this backup of %s?", choice.Machine),
			Facts:   []fact{{a.T("Restore point"), choice.Point}, {a.T("In the archive"), strings.Join(res.Archived, ", ")}},
			Command: clusterctl("backup fetch", choice.Machine+"@"+choice.Point).with("--target", choice.Target).String(),
			run:     calling(service.BackupFetch, &apipb.BackupFetchRequest{Point: choice}, say("The restore point was fetched.")),
		}, nil
	},
}
