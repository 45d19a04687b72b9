package rehearsals

import (
	"cmp"
	"context"
	"net/url"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/report"
	"quorate/internal/input/quantity"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// Fields returns the settings of a rehearsal, for the forms that begin one.
func Fields(advanced bool) []kit.Field {
	return []kit.Field{
		kit.DurationField(kit.Field{
			Name: "watch-for", Label: "Watch each VM for", Hint: "Its screenshot is taken then. Empty: 3 minutes.", Advanced: advanced,
		}, 0),
		kit.DurationField(kit.Field{
			Name: "keep", Label: "Then keep it running for", Hint: "In that time you can open its screen and sign in.", Advanced: advanced,
		}, 0),
		{Name: "isolated-network", Label: "Connect the VMs to each other, on an isolated network", Kind: "tick", Advanced: advanced},
		{Name: "at-once", Label: "VMs that boot at a time", Hint: "Empty: 4.", Kind: "number", Min: 1, Max: 64, Advanced: true},
		{Name: "overlay", Label: "Memory for what each VM writes", Hint: "Empty: up to 4 GiB.", Kind: "text", Advanced: true},
	}
}

// Plan returns the plan that rehearses VMs with the values of Fields. It adds their flags to command.
func Plan(a kit.Request, in kit.Input, vms []*apipb.VmImportRequest, command kit.Command) (_ kit.Plan, err error) {
	r := &apipb.RehearsalStartRequest{
		Vms: vms, AtOnce: int32(in.Number("at-once")), IsolatedNetwork: in.Ticked("isolated-network"),
		WatchMs: in.Millis("watch-for"), KeepMs: in.Millis("keep"),
	}
	if text := in.Get("overlay"); text != "" {
		if r.OverlayBytes, err = quantity.Size(text, quantity.Memory); err != nil {
			return kit.Plan{}, message.ErrorAbout("overlay", err)
		}
	}
	facts := []kit.Fact{
		{Name: a.T("Node"), Text: a.Node},
		{Name: a.T("Network"), Text: networkText(a.Page, r.IsolatedNetwork)},
		{Name: a.T("Watch each VM for"), Text: a.SpanText(cmp.Or(r.WatchMs, report.DefaultWatch.Milliseconds()))},
	}
	if r.WatchMs > 0 {
		command = command.With("--watch-for", kit.DurationValue(r.WatchMs))
	}
	if r.KeepMs > 0 {
		command = command.With("--keep", kit.DurationValue(r.KeepMs))
		facts = append(facts, kit.Fact{Name: a.T("Then keep it running for"), Text: a.SpanText(r.KeepMs)})
	}
	return kit.Plan{
		Title: a.T("Begin the rehearsal?"), Facts: facts,
		Summary: a.T("A rehearsal boots the VMs of another hypervisor from their files, which it neither copies nor changes."),
		Command: command.When(r.IsolatedNetwork, "--isolated-network").With("--at-once", in.Get("at-once")).
			With("--overlay", in.Get("overlay")),
		Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
			res, err := kit.Message(Client(a.Server, a.User).RehearsalStart(ctx, connect.NewRequest(r)))
			if err != nil {
				return kit.Outcome{}, err
			}
			next := []kit.Link{{Path: Path(res.Id), Text: "Show the report"}}
			return kit.Outcome{Text: i18n.Say("Rehearsal %d has begun.", res.Id), Next: next}, nil
		},
	}, nil
}

var endRehearsal = kit.Wizard{
	Title: "End the rehearsal", Intro: "What a rehearsed VM wrote is discarded when it is switched off. The report stays.",
	Back: func(in kit.Input) string { return Path(Subject(url.Values(in)).Id) },
	Fields: func(_ kit.Request, in kit.Input) ([]kit.Field, error) {
		return []kit.Field{kit.Carried(in, "id"), {Name: "number", Kind: "hidden", Value: in.Get("number")}}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		subject := Subject(url.Values(in))
		p := kit.Plan{Title: a.T("End rehearsal %d?", subject.Id), Command: kit.Clusterctl("rehearsal end", in.Get("id"))}
		done := i18n.Say("Rehearsal %d has ended.", subject.Id)
		if subject.Number != 0 {
			v, err := ReadVM(a, subject)
			if err != nil {
				return kit.Plan{}, err
			}
			p.Title = a.T("End the rehearsal of %s?", v.Name)
			p.Command = kit.Clusterctl("rehearsal end", in.Get("id"), in.Get("number"))
			done = i18n.Say("%s was switched off.", v.Name)
		}
		p.Run = func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
			_, err := Client(a.Server, a.User).RehearsalEnd(ctx, connect.NewRequest(subject))
			return kit.Outcome{Text: done}, err
		}
		return p, nil
	},
}

var removeRehearsal = kit.Wizard{
	Title: "Remove the report", Intro: "This deletes the report of a rehearsal with its screenshots.", Back: kit.BackTo("/rehearsals"),
	Fields: func(_ kit.Request, in kit.Input) ([]kit.Field, error) { return []kit.Field{kit.Carried(in, "id")}, nil },
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		subject := Subject(url.Values(in))
		return kit.Plan{
			Title: a.T("Remove the report of rehearsal %d?", subject.Id), Command: kit.Clusterctl("rehearsal remove", in.Get("id")),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				_, err := Client(a.Server, a.User).RehearsalRemove(ctx, connect.NewRequest(subject))
				return kit.Outcome{Text: i18n.Say("The report was removed.")}, err
			},
		}, nil
	},
}
