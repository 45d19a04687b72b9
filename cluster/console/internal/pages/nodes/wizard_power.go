package nodes

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

var rebootNode = ui.Wizard{
	Title: "Restart a server", Intro: "Its VMs migrate to the other nodes first, and return afterwards.",
	Back: ui.BackTo("/nodes"), ShowsJob: true, AsRoot: true, Fields: stopFields,
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		name := in.Get("node")
		return prepareStop(a, in, "reboot", a.T("Restart %s?", name), i18n.Say("%s is restarting.", name))
	},
}

var switchNodeOff = ui.Wizard{
	Title: "Switch a server off", Intro: "Its VMs migrate to the other nodes first, and return when it is switched on.",
	Back: ui.BackTo("/nodes"), ShowsJob: true, AsRoot: true, Fields: stopFields,
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		name := in.Get("node")
		return prepareStop(a, in, "off", a.T("Switch %s off?", name), i18n.Say("%s is switching off.", name))
	},
}

func stopFields(a ui.Request, in ui.Input) ([]ui.Field, error) {
	return []ui.Field{
		ui.SubjectField(in, "node"), forceField(a),
		{Name: "without-quorum", Label: "Even if the other nodes lose their quorum", Kind: "tick", Advanced: true},
	}, nil
}

func prepareStop(a ui.Request, in ui.Input, action, title string, done i18n.Phrase) (ui.Plan, error) {
	n, err := nodeOf(a, in)
	if err != nil {
		return ui.Plan{}, err
	}
	drain := &apipb.NodeDrainRequest{Node: n.Name, Force: in.Get("force"), Shutdown: true}
	withoutQuorum := in.Ticked("without-quorum")
	p := ui.Plan{
		Title: title, Command: ui.Clusterctl("server "+action, n.Name).With("--force", drain.Force).When(withoutQuorum, "--without-quorum"),
	}
	if p.Facts, _, err = planDrain(a, &apipb.NodeDrainRequest{Node: n.Name, Force: drain.Force}); err != nil {
		return ui.Plan{}, err
	}
	if n.Name == a.Node {
		p.Warning = a.T("This page comes from %s. Afterwards, open the console of another node.", n.Name)
	}
	servers, isDrained := a.Server.ServerClient(a.User), n.Drain != nil
	power := func(ctx context.Context, check bool) error {
		request := &apipb.ServerPowerRequest{Node: n.Name, Action: action, Check: check, WithoutQuorum: withoutQuorum}
		_, err := servers.ServerPower(ctx, connect.NewRequest(request))
		return err
	}
	p.Run = func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
		if err := power(ctx, true); err != nil {
			return ui.Outcome{}, err
		}
		if !isDrained { // a node that somebody has drained stays so after its restart
			if _, err := api.NodeDrain(ctx, connect.NewRequest(drain)); err != nil {
				return ui.Outcome{}, err
			}
		}
		if _, err := awaitDrain(ctx, api, n.Name, tell); err != nil {
			return ui.Outcome{}, err
		}
		return ui.Outcome{Text: done, Node: n.Name}, power(ctx, false)
	}
	return p, nil
}

var switchNodeOn = ui.Wizard{
	Title: "Switch a server on", Intro: "Its fence agent does that.", Back: ui.BackTo("/nodes"), AsRoot: true, Fields: ui.Carrying("node"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		n, err := nodeOf(a, in)
		if err != nil {
			return ui.Plan{}, err
		}
		return ui.Plan{
			Title: a.T("Switch %s on?", n.Name), Command: ui.Clusterctl("server on", n.Name),
			Run: ui.ReportingOn(a.Server.ServerClient(a.User), ui.ServerService.ServerPower, &apipb.ServerPowerRequest{Node: n.Name, Action: "on"},
				func(*apipb.ServerPowerResponse) ui.Outcome {
					return ui.Outcome{Text: i18n.Say("%s was switched on.", n.Name)}
				}),
		}, nil
	},
}
