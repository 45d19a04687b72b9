package storage

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// userFacts lists what needs an object, one fact for each kind.
func userFacts(a kit.Request, kind, name string) (facts []kit.Fact) {
	request := connect.NewRequest(&apipb.NeedsShowRequest{Kind: kind, Name: name})
	res, err := kit.Message(a.Server.RemovalClient(a.User).NeedsShow(a.Ctx, request))
	if err != nil {
		return []kit.Fact{{Name: a.T("Needed by"), Text: a.T("This cannot be read: %s", err)}}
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
			facts = append(facts, kit.Fact{Name: of.label, Text: a.SomeOf(names[of.kind])})
		}
	}
	if len(res.Unreadable) > 0 {
		facts = append(facts, kit.Fact{Name: a.T("Not readable now"), Text: strings.Join(res.Unreadable, ", ")})
	}
	return facts
}

var removeDisk = kit.Wizard{
	Title: "Remove a disk", Intro: "Its LUN is not changed, and you can add it again.",
	Back: kit.BackTo("/storage"), Fields: kit.Carrying("disk"),
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r, removals := &apipb.DiskRemoveRequest{Disk: in.Get("disk")}, a.Server.RemovalClient(a.User)
		return kit.Plan{
			Title: a.T("Remove %s?", r.Disk), Command: kit.Clusterctl("disk remove", r.Disk),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				_, err := removals.DiskRemove(ctx, connect.NewRequest(r))
				return kit.Outcome{Text: i18n.Say("%s was removed.", r.Disk)}, err
			},
		}, nil
	},
}

var logOutOfSAN = kit.Wizard{
	Title: "Log out of a portal", Back: kit.BackTo("/san"),
	Intro: "All nodes forget their logins to an iSCSI portal.",
	Fields: func(kit.Request, kit.Input) ([]kit.Field, error) {
		return []kit.Field{{Name: "portal", Label: "Portal", Hint: "As in 192.168.0.1:3260.", Kind: "text", Must: true}}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r, removals := &apipb.SanLogoutRequest{Portal: in.Get("portal")}, a.Server.RemovalClient(a.User)
		return kit.Plan{
			Title: a.T("Log out of %s?", r.Portal), Command: kit.Clusterctl("san logout", r.Portal),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				res, err := kit.Message(removals.SanLogout(ctx, connect.NewRequest(r)))
				end := kit.Outcome{Text: i18n.Say("The logins to %s are forgotten.", r.Portal)}
				if silent := res.GetOtherNodes(); len(silent) > 0 {
					end.Partial, end.Facts = true, []kit.Fact{{Name: a.T("Did not respond"), Text: strings.Join(silent, ", ")}}
				}
				return end, err
			},
		}, nil
	},
}
