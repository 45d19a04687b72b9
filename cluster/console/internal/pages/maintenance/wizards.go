package maintenance

import (
	"time"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

var disarmCluster = ui.Wizard{
	Title: "Disarm the cluster", Intro: "For a limited time, the cluster starts, migrates and fences nothing by itself.",
	Operators: true, Back: ui.BackTo("/maintenance"),
	Fields: func(ui.Request, ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			ui.DurationField(ui.Field{Name: "for", Label: "Duration", Hint: "At most 24 hours.", Must: true}, (30 * time.Minute).Milliseconds()),
			ui.ReasonField(),
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.DisarmRequest{ForMs: in.Millis("for"), Why: in.Get("why")}
		return ui.Plan{
			Title:   a.T("Disarm the cluster for %s?", a.SpanText(r.ForMs)),
			Warning: a.T("If a node fails meanwhile, its VMs are not restarted. A node that is cut off keeps its VMs, but stops its services."),
			Command: ui.Clusterctl("disarm").With("--for", ui.DurationValue(r.ForMs)).With("--why", r.Why),
			Run:     ui.Calling(ui.Service.Disarm, r, i18n.Say("The cluster is disarmed.")),
		}, nil
	},
}

var armCluster = ui.Wizard{
	Title: "Arm the cluster", Intro: "A node that does not respond is then declared failed, and fenced.",
	Operators: true, Back: ui.BackTo("/maintenance"),
	Prepare: func(a ui.Request, _ ui.Input) (ui.Plan, error) {
		return ui.Plan{
			Title: a.T("Arm the cluster?"), Command: ui.Clusterctl("arm"),
			Run: ui.Calling(ui.Service.Arm, &apipb.ArmRequest{}, i18n.Say("The cluster is armed.")),
		}, nil
	},
}

var shutDownCluster = ui.Wizard{
	Title: "Shut the cluster down", Intro: "All VMs and services go down in order. The servers keep running until you switch them off.",
	Operators: true, Back: ui.BackTo("/maintenance"),
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			ui.Choose(ui.Field{Name: "how", Flag: "stop", Label: "VMs"},
				ui.Option{Value: "save", Text: a.T("save them")}, ui.Option{Value: "stop", Text: a.T("shut them down")}),
			ui.ReasonField(),
			{Name: "confirm", Label: "Type the name of the cluster", Kind: "text", Must: true},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		name, r := a.Status.Cluster.Name, &apipb.ShutdownRequest{Stop: in.Get("how") == "stop", Why: in.Get("why")}
		res, err := ui.ReadNow(a, ui.Service.ShutdownPlan, &apipb.ShutdownPlanRequest{Stop: r.Stop})
		if err != nil {
			return ui.Plan{}, err
		}
		return ui.Plan{
			Title: a.T("Shut %s down?", name), Warning: a.T("Nothing runs in the cluster afterwards."), Facts: shutdownFacts(a.Page, res),
			Command: ui.Clusterctl("cluster shutdown").When(r.Stop, "--stop").With("--why", r.Why),
			Run:     ui.Calling(ui.Service.Shutdown, r, i18n.Say("The shutdown has begun.")),
		}, ui.TypedName(in, name)
	},
}

var cancelShutdown = ui.Wizard{
	Title: "Start everything again", Intro: "The VMs and services that the shutdown has saved or stopped start again.",
	Operators: true, Back: ui.BackTo("/maintenance"),
	Prepare: func(a ui.Request, _ ui.Input) (ui.Plan, error) {
		return ui.Plan{
			Title: a.T("Call the shutdown off?"), Command: ui.Clusterctl("cluster shutdown --cancel"),
			Run: ui.Calling(ui.Service.ShutdownCancel, &apipb.ShutdownCancelRequest{}, i18n.Say("The shutdown was called off.")),
		}, nil
	},
}

var cancelUpdate = ui.Wizard{
	Title: "Cancel the update", Intro: "The remaining nodes are not updated.", Operators: true, Back: ui.BackTo("/maintenance"),
	Prepare: func(a ui.Request, _ ui.Input) (ui.Plan, error) {
		return ui.Plan{
			Title: a.T("Stop the update?"), Command: ui.Clusterctl("update cancel"),
			Run: ui.Calling(ui.Service.UpdateCancel, &apipb.UpdateCancelRequest{}, i18n.Say("The update was cancelled.")),
		}, nil
	},
}
