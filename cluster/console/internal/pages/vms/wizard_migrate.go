package vms

import (
	"cmp"
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

// targetNodeField offers the nodes that are up, except one.
func targetNodeField(p *ui.Page, except string) ui.Field {
	return ui.Choose(ui.Field{Name: "to", Label: "Target node"},
		ui.OrDefault(p.T("the best node"), ui.NameOptions(ui.UpNodesExcept(p.Status, except))...)...)
}

// awaitMigration follows a migration to its end, and returns the node on which the VM runs then.
func awaitMigration(stream *connect.ServerStreamForClient[apipb.MigrationUpdate], err error) (node string, _ error) {
	if err != nil {
		return "", err
	}
	defer stream.Close()
	for stream.Receive() {
		if u := stream.Msg(); u.Done && u.Result == "completed" {
			return u.To, nil
		} else if u.Done {
			return "", i18n.Fault("%s was not moved: %s", u.Vm, cmp.Or(u.Reason, u.Result))
		}
	}
	return "", cmp.Or(stream.Err(), i18n.Fault("the result of the migration is not known: see the page of the VM"))
}

var migrateVM = vmForm{
	title: "Migrate", intro: "The next page shows what would prevent the migration.", operators: true,
	fields: func(a ui.Request, _ ui.Input, m *vmDetails) ([]ui.Field, error) {
		return []ui.Field{
			targetNodeField(a.Page, m.Group.GetOwner()),
			ui.Choose(ui.Field{Name: "method", Label: "Method"}, ui.Option{Value: "live", Text: a.T("live: the VM keeps running")},
				ui.Option{Value: "quick", Text: a.T("quick: the VM is saved, and resumes on the target")}),
			ui.Tick(ui.Field{Name: "estimate", Label: "Estimate the duration", Hint: "This slows the VM down for a moment."}, false),
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: the cluster's setting.", Kind: "rate", Advanced: true},
			{Name: "was", Kind: "hidden", Value: m.Group.GetOwner()},
		}, nil
	},
	prepare: func(a ui.Request, in ui.Input, m *vmDetails) (p ui.Plan, err error) {
		if was := in.Get("was"); was != "" && was != m.Group.GetOwner() {
			return p, i18n.Fault("%s has changed since the button was shown, so nothing more was done.", m.Name)
		}
		live, quick := &apipb.LiveMigrateRequest{Vm: m.Name, To: in.Get("to")}, in.Get("method") == "quick"
		flags := ui.Command{}.With("--to", live.To)
		if in.Get("bandwidth") != "" && !quick {
			live.Options = &apipb.MigrationOptions{Bandwidth: new(in.Rate("bandwidth"))}
			flags = flags.With("--bandwidth", ui.RateValue(in.Rate("bandwidth")))
		}
		if quick {
			p = ui.Plan{Command: ui.Clusterctl("quick-migrate", m.Name).And(flags), Warning: a.T("%s is unavailable during the migration.", m.Name)}
			p.Facts = []ui.Fact{{Name: a.T("From"), Text: m.Group.GetOwner()}, {Name: a.T("To"), Text: cmp.Or(live.To, a.T("the best node"))}}
		} else {
			p, err = checkLiveMigration(a, live, in.Ticked("estimate") && in.Get("step") != "do")
			p.Command = ui.Clusterctl("live-migrate", m.Name).And(flags)
		}
		p.Run = func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
			tell(i18n.Say("%s was told to move.", m.Name))
			begin := func() (*connect.ServerStreamForClient[apipb.MigrationUpdate], error) {
				if quick {
					return api.QuickMigrate(ctx, connect.NewRequest(&apipb.QuickMigrateRequest{Vm: live.Vm, To: live.To}))
				}
				return api.LiveMigrate(ctx, connect.NewRequest(live))
			}
			node, err := awaitMigration(begin())
			return ui.Outcome{Text: i18n.Say("%s runs on %s.", m.Name, node), Made: m.Name}, err
		}
		return p, err
	},
}.wizard()

// checkLiveMigration returns what the cluster finds about a migration, or what prevents it.
func checkLiveMigration(a ui.Request, r *apipb.LiveMigrateRequest, estimate bool) (ui.Plan, error) {
	check := &apipb.MigrationCheckRequest{Vm: r.Vm, To: r.To, FactsAlone: !estimate}
	res, err := ui.Message(a.API.MigrationCheck(a.Ctx, connect.NewRequest(check)))
	if err != nil {
		return ui.Plan{}, err
	}
	findings := map[string][]string{}
	for _, f := range res.Findings {
		findings[f.Severity] = append(findings[f.Severity], f.Text)
	}
	if prevents := findings["error"]; len(prevents) > 0 {
		return ui.Plan{}, i18n.Fault("%s cannot be migrated: %s", r.Vm, strings.Join(prevents, "; "))
	}
	p := ui.Plan{Warning: strings.Join(findings["warning"], "; "), Facts: []ui.Fact{
		{Name: a.T("From"), Text: res.From},
		{Name: a.T("To"), Text: res.To},
		{Name: a.T("Network"), Text: res.Network},
	}}
	if res.ExpectedMs > 0 {
		p.Facts = append(p.Facts, ui.Fact{Name: a.T("Expected duration"), Text: a.SpanText(res.ExpectedMs)})
	}
	if res.ExpectedPauseMs > 0 {
		p.Facts = append(p.Facts, ui.Fact{Name: a.T("Expected pause"), Text: a.SpanText(res.ExpectedPauseMs)})
	}
	if res.ExpectedMs < 0 {
		p.Warning = ui.JoinNonEmpty(a.T("The memory changes faster than it can be copied."), p.Warning)
	}
	return p, nil
}

var changeVMOwner = vmForm{
	title: "Change the owner", intro: "For a VM that is off or saved.", operators: true, atOnce: true,
	fields: func(a ui.Request, _ ui.Input, m *vmDetails) ([]ui.Field, error) {
		return []ui.Field{targetNodeField(a.Page, m.Group.GetOwner())}, nil
	},
	prepare: func(_ ui.Request, in ui.Input, m *vmDetails) (ui.Plan, error) {
		r := &apipb.VmMoveRequest{Name: m.Name, To: in.Get("to")}
		return ui.Plan{
			Command: ui.Clusterctl("vm move", m.Name).With("--to", r.To),
			Run: func(ctx context.Context, api ui.Service, _ func(i18n.Phrase)) (ui.Outcome, error) {
				res, err := ui.Message(api.VmMove(ctx, connect.NewRequest(r)))
				return ui.Outcome{Text: i18n.Say("The owner of %s is %s.", m.Name, res.GetGroup().GetOwner())}, err
			},
		}, nil
	},
}.wizard()
