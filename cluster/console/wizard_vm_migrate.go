package console

import (
	"cmp"
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

// targetNodeField offers the nodes that are up, except one.
func (p page) targetNodeField(except string) field {
	return choose(field{Name: "to", Label: "Target node"}, orDefault(p.T("the best node"), names(upNodesExcept(p.Status, except))...)...)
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
			return "", fault("%s was not moved: %s", u.Vm, cmp.Or(u.Reason, u.Result))
		}
	}
	return "", cmp.Or(stream.Err(), fault("the result of the migration is not known: see the page of the VM"))
}

var migrateVM = vmForm{
	title: "Migrate", intro: "The next page shows what would prevent the migration.", operators: true,
	fields: func(a viewRequest, _ input, m *vmDetails) ([]field, error) {
		return []field{
			a.targetNodeField(m.Group.GetOwner()),
			choose(field{Name: "method", Label: "Method"}, option{Value: "live", Text: a.T("live: the VM keeps running")},
				option{Value: "quick", Text: a.T("quick: the VM is saved, and resumes on the target")}),
			tick(field{Name: "estimate", Label: "Estimate the duration", Hint: "This slows the VM down for a moment."}, false),
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: the cluster's setting.", Kind: "text", Advanced: true},
			{Name: "was", Kind: "hidden", Value: m.Group.GetOwner()},
		}, nil
	},
	prepare: func(a viewRequest, in input, m *vmDetails) (p plan, err error) {
		if was := in.get("was"); was != "" && was != m.Group.GetOwner() {
			return p, fault("%s has changed since the button was shown, so nothing more was done.", m.Name)
		}
		live, quick := &apipb.LiveMigrateRequest{Vm: m.Name, To: in.get("to")}, in.get("method") == "quick"
		words := append([]string{shell.Quote(m.Name)}, flagged("--to", live.To)...)
		if limit := in.get("bandwidth"); limit != "" && !quick {
			rate, err := quantity.Rate(limit)
			if err != nil {
				return p, err
			}
			live.Options, words = &apipb.MigrationOptions{Bandwidth: new(uint64(rate))}, append(words, "--bandwidth", exactSize(rate))
		}
		if quick {
			p = plan{Command: command("quick-migrate", strings.Join(words, " ")), Warning: a.T("%s is unavailable during the migration.", m.Name)}
			p.Facts = []fact{{a.T("From"), m.Group.GetOwner()}, {a.T("To"), cmp.Or(live.To, a.T("the best node"))}}
		} else {
			p, err = a.checkLiveMigration(live, in.ticked("estimate") && in.get("step") != "do")
			p.Command = command("live-migrate", strings.Join(words, " "))
		}
		p.run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
			tell(say("%s was told to move.", m.Name))
			begin := func() (*connect.ServerStreamForClient[apipb.MigrationUpdate], error) {
				if quick {
					return api.QuickMigrate(ctx, connect.NewRequest(&apipb.QuickMigrateRequest{Vm: live.Vm, To: live.To}))
				}
				return api.LiveMigrate(ctx, connect.NewRequest(live))
			}
			node, err := awaitMigration(begin())
			return outcome{Text: say("%s runs on %s.", m.Name, node), Made: m.Name}, err
		}
		return p, err
	},
}.wizard()

// checkLiveMigration returns what the cluster finds about a migration, or what prevents it.
func (a viewRequest) checkLiveMigration(r *apipb.LiveMigrateRequest, estimate bool) (plan, error) {
	check := &apipb.MigrationCheckRequest{Vm: r.Vm, To: r.To, FactsAlone: !estimate}
	res, err := message(a.api.MigrationCheck(a.ctx, connect.NewRequest(check)))
	if err != nil {
		return plan{}, err
	}
	findings := map[string][]string{}
	for _, f := range res.Findings {
		findings[f.Severity] = append(findings[f.Severity], f.Text)
	}
	if prevents := findings["error"]; len(prevents) > 0 {
		return plan{}, fault("%s cannot be migrated: %s", r.Vm, strings.Join(prevents, "; "))
	}
	p := plan{Warning: strings.Join(findings["warning"], "; "), Facts: []fact{
		{a.T("From"), res.From},
		{a.T("To"), res.To},
		{a.T("Network"), res.Network},
		{a.T("Expected duration"), shortMilliseconds(max(0, res.ExpectedMs))},
		{a.T("Expected pause"), shortMilliseconds(res.ExpectedPauseMs)},
	}}
	if res.ExpectedMs < 0 {
		p.Warning = joinNonEmpty(a.T("The memory changes faster than it can be copied."), p.Warning)
	}
	return p, nil
}

var changeVMOwner = vmForm{
	title: "Change the owner", intro: "For a VM that is off or saved.", operators: true, atOnce: true,
	fields: func(a viewRequest, _ input, m *vmDetails) ([]field, error) {
		return []field{a.targetNodeField(m.Group.GetOwner())}, nil
	},
	prepare: func(_ viewRequest, in input, m *vmDetails) (plan, error) {
		r := &apipb.VmMoveRequest{Name: m.Name, To: in.get("to")}
		return plan{
			Command: command(append([]string{"vm move", shell.Quote(m.Name)}, flagged("--to", r.To)...)...),
			run: func(ctx context.Context, api service, _ func(phrase)) (outcome, error) {
				res, err := message(api.VmMove(ctx, connect.NewRequest(r)))
				return outcome{Text: say("The owner of %s is %s.", m.Name, res.GetGroup().GetOwner())}, err
			},
		}, nil
	},
}.wizard()
