package servers

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var rebootNode = kit.Wizard{
	Title: "Restart a server", Intro: "Its VMs migrate to the other nodes first, and return afterwards.",
	Back: kit.BackTo("/nodes"), ShowsJob: true, AsRoot: true, Fields: stopFields,
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		name := in.Get("node")
		return prepareStop(a, in, "reboot", a.T("Restart %s?", name), i18n.Say("%s is restarting.", name))
	},
}

var switchNodeOff = kit.Wizard{
	Title: "Switch a server off", Intro: "Its VMs migrate to the other nodes first, and return when it is switched on.",
	Back: kit.BackTo("/nodes"), ShowsJob: true, AsRoot: true, Fields: stopFields,
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		name := in.Get("node")
		return prepareStop(a, in, "off", a.T("Switch %s off?", name), i18n.Say("%s is switching off.", name))
	},
}

func stopFields(a kit.Request, in kit.Input) ([]kit.Field, error) {
	return []kit.Field{
		kit.SubjectField(in, "node"), forceField(a),
		{Name: "without-quorum", Label: "Even if the other nodes lose their quorum", Kind: "tick", Advanced: true},
	}, nil
}

func prepareStop(a kit.Request, in kit.Input, action, title string, done i18n.Phrase) (kit.Plan, error) {
	n, err := nodeOf(a, in)
	if err != nil {
		return kit.Plan{}, err
	}
	drain := &apipb.NodeDrainRequest{Node: n.Name, Force: in.Get("force"), Shutdown: true}
	withoutQuorum := in.Ticked("without-quorum")
	p := kit.Plan{
		Title: title, Command: kit.Clusterctl("server "+action, n.Name).With("--force", drain.Force).When(withoutQuorum, "--without-quorum"),
	}
	if p.Facts, _, err = planDrain(a, &apipb.NodeDrainRequest{Node: n.Name, Force: drain.Force}); err != nil {
		return kit.Plan{}, err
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
	p.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		if err := power(ctx, true); err != nil {
			return kit.Outcome{}, err
		}
		if !isDrained { // a node that somebody has drained stays so after its restart
			if _, err := api.NodeDrain(ctx, connect.NewRequest(drain)); err != nil {
				return kit.Outcome{}, err
			}
		}
		if _, err := awaitDrain(ctx, api, n.Name, tell); err != nil {
			return kit.Outcome{}, err
		}
		return kit.Outcome{Text: done, Node: n.Name}, power(ctx, false)
	}
	return p, nil
}

var switchNodeOn = kit.Wizard{
	Title: "Switch a server on", Intro: "Its fence agent does that.", Back: kit.BackTo("/nodes"), AsRoot: true, Fields: kit.Carrying("node"),
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		n, err := nodeOf(a, in)
		if err != nil {
			return kit.Plan{}, err
		}
		return kit.Plan{
			Title: a.T("Switch %s on?", n.Name), Command: kit.Clusterctl("server on", n.Name),
			Run: kit.ReportingOn(a.Server.ServerClient(a.User), kit.ServerService.ServerPower, &apipb.ServerPowerRequest{Node: n.Name, Action: "on"},
				func(*apipb.ServerPowerResponse) kit.Outcome {
					return kit.Outcome{Text: i18n.Say("%s was switched on.", n.Name)}
				}),
		}, nil
	},
}
