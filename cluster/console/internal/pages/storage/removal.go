package storage

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

// userFacts lists what needs an object, one fact for each kind.
func userFacts(a ui.Request, kind, name string) (facts []ui.Fact) {
	request := connect.NewRequest(&apipb.NeedsShowRequest{Kind: kind, Name: name})
	res, err := ui.Message(a.Server.RemovalClient(a.User).NeedsShow(a.Ctx, request))
	if err != nil {
		return []ui.Fact{{Name: a.T("Needed by"), Text: a.T("This cannot be read: %s", err)}}
	}
	names := map[string][]string{}
	for _, user := range res.NeededBy {
		names[user.Kind] = append(names[user.Kind], user.Name)
	}
	for _, of := range []struct{ kind, label string }{
		{"vm", a.T("VMs")},
		{"template", a.T("Templates")},
		{"group", a.T("Services")},
		{"trash", a.T("In the trash")},
		{"peer", a.T("Replicas from")},
		{"disk", a.T("Disks")},
	} {
		if len(names[of.kind]) > 0 {
			facts = append(facts, ui.Fact{Name: of.label, Text: a.SomeOf(names[of.kind])})
		}
	}
	if len(res.Unreadable) > 0 {
		facts = append(facts, ui.Fact{Name: a.T("Not readable now"), Text: strings.Join(res.Unreadable, ", ")})
	}
	return facts
}

var removeDisk = ui.Wizard{
	Title: "Remove a disk", Intro: "Its LUN is not changed, and you can add it again.",
	Back: ui.BackTo("/storage"), Fields: ui.Carrying("disk"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r, removals := &apipb.DiskRemoveRequest{Disk: in.Get("disk")}, a.Server.RemovalClient(a.User)
		return ui.Plan{
			Title: a.T("Remove %s?", r.Disk), Command: ui.Clusterctl("disk remove", r.Disk),
			Run: func(ctx context.Context, _ ui.Service, _ func(i18n.Phrase)) (ui.Outcome, error) {
				_, err := removals.DiskRemove(ctx, connect.NewRequest(r))
				return ui.Outcome{Text: i18n.Say("%s was removed.", r.Disk)}, err
			},
		}, nil
	},
}

var logOutOfSAN = ui.Wizard{
	Title: "Log out of a portal", Back: ui.BackTo("/san"),
	Intro: "All nodes forget their logins to an iSCSI portal.",
	Fields: func(ui.Request, ui.Input) ([]ui.Field, error) {
		return []ui.Field{{Name: "portal", Label: "Portal", Hint: "As in 192.168.0.1:3260.", Kind: "text", Must: true}}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r, removals := &apipb.SanLogoutRequest{Portal: in.Get("portal")}, a.Server.RemovalClient(a.User)
		return ui.Plan{
			Title: a.T("Log out of %s?", r.Portal), Command: ui.Clusterctl("san logout", r.Portal),
			Run: func(ctx context.Context, _ ui.Service, _ func(i18n.Phrase)) (ui.Outcome, error) {
				res, err := ui.Message(removals.SanLogout(ctx, connect.NewRequest(r)))
				end := ui.Outcome{Text: i18n.Say("The logins to %s are forgotten.", r.Portal)}
				if silent := res.GetOtherNodes(); len(silent) > 0 {
					end.Partial, end.Facts = true, []ui.Fact{{Name: a.T("Did not respond"), Text: strings.Join(silent, ", ")}}
				}
				return end, err
			},
		}, nil
	},
}
