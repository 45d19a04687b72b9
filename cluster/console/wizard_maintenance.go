package console

import (
	"time"

	"quorate/cluster/api/apipb"
)

func reasonField() field {
	return field{Name: "why", Label: "Reason", Hint: "Other users see it.", Kind: "text"}
}

var disarmCluster = wizard{
	title: "Disarm the cluster", intro: "For a limited time, the cluster starts, migrates and fences nothing by itself.",
	operators: true, back: backTo("/maintenance"),
	fields: func(viewRequest, input) ([]field, error) {
		return []field{
			durationField(field{Name: "for", Label: "Duration", Hint: "At most 24h.", Must: true}, (30 * time.Minute).Milliseconds()), reasonField(),
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.DisarmRequest{ForMs: in.millis("for"), Why: in.get("why")}
		return plan{
			Title: a.T("Disarm the cluster for %s?", a.spanText(r.ForMs)), Warning: a.T("If a node fails meanwhile, its VMs are not restarted."),
			Command: clusterctl("disarm").with("--for", durationValue(r.ForMs)).with("--why", r.Why).String(),
			run:     calling(service.Disarm, r, say("The cluster is disarmed.")),
		}, nil
	},
}

var armCluster = wizard{
	title: "Arm the cluster", intro: "A node that does not respond is then declared failed, and fenced.",
	operators: true, back: backTo("/maintenance"),
	prepare: func(a viewRequest, _ input) (plan, error) {
		return plan{
			Title: a.T("Arm the cluster?"), Command: command("arm"), run: calling(service.Arm, &apipb.ArmRequest{}, say("The cluster is armed.")),
		}, nil
	},
}

var shutDownCluster = wizard{
	title: "Shut the cluster down", intro: "All VMs and services go down in order. The servers keep running until you switch them off.",
	operators: true, back: backTo("/maintenance"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		return []field{
			choose(field{Name: "how", Label: "VMs"},
				option{Value: "save", Text: a.T("save them")}, option{Value: "stop", Text: a.T("shut them down")}),
			reasonField(),
			{Name: "confirm", Label: "Type the name of the cluster", Kind: "text", Must: true},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		name, r := a.Status.Cluster.Name, &apipb.ShutdownRequest{Stop: in.get("how") == "stop", Why: in.get("why")}
		res, err := readNow(a, service.ShutdownPlan, &apipb.ShutdownPlanRequest{Stop: r.Stop})
		if err != nil {
			return plan{}, err
		}
		return plan{
			Title: a.T("Shut %s down?", name), Warning: a.T("Nothing runs in the cluster afterwards."), Facts: a.shutdownFacts(res),
			Command: clusterctl("cluster shutdown").when(r.Stop, "--stop").with("--why", r.Why).String(),
			run:     calling(service.Shutdown, r, say("The shutdown has begun.")),
		}, typedName(in, name)
	},
}

var cancelShutdown = wizard{
	title: "Start everything again", intro: "The VMs and services that the shutdown has saved or stopped start again.",
	operators: true, back: backTo("/maintenance"),
	prepare: func(a viewRequest, _ input) (plan, error) {
		return plan{
			Title: a.T("Call the shutdown off?"), Command: command("cluster shutdown --cancel"),
			run: calling(service.ShutdownCancel, &apipb.ShutdownCancelRequest{}, say("The shutdown was called off.")),
		}, nil
	},
}

var cancelUpdate = wizard{
	title: "Cancel the update", intro: "The remaining nodes are not updated.", operators: true, back: backTo("/maintenance"),
	prepare: func(a viewRequest, _ input) (plan, error) {
		return plan{
			Title: a.T("Stop the update?"), Command: command("update cancel"),
			run: calling(service.UpdateCancel, &apipb.UpdateCancelRequest{}, say("The update was cancelled.")),
		}, nil
	},
}
