package maintenance

import (
	"context"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var validateCluster = kit.Wizard{
	Title: "Validate the cluster", Intro: "Tests networks, servers and storage. Tests that would disturb the running cluster are skipped.",
	Back: kit.BackTo("/maintenance"), ShowsJob: true,
	Operators: true, Cancellable: true,
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		return kit.Plan{
			Title: a.T("Validate %s?", a.Status.Cluster.Name), Facts: []kit.Fact{{Name: a.T("Nodes"), Text: strconv.Itoa(len(a.Status.Nodes))}},
			Command: kit.Clusterctl("validate"), Run: Validating(&apipb.ValidateRequest{}),
		}, nil
	},
}

// Validating returns the work of a validation, whose outcome has the report.
func Validating(r *apipb.ValidateRequest) kit.Work {
	return func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		return validate(ctx, api, r, tell)
	}
}

func validate(ctx context.Context, api kit.Service, r *apipb.ValidateRequest, tell func(i18n.Phrase)) (kit.Outcome, error) {
	stream, err := api.Validate(ctx, connect.NewRequest(r))
	if err != nil {
		return kit.Outcome{}, err
	}
	defer stream.Close()
	var report *apipb.Report
	for stream.Receive() {
		u := stream.Msg()
		if u.Running != "" {
			tell(i18n.Say("Running test: %s", u.Running))
		}
		if u.Report != nil {
			report = u.Report
		}
	}
	if err := stream.Err(); err != nil {
		return kit.Outcome{}, err
	}
	if report == nil {
		return kit.Outcome{}, i18n.Fault("the tests ended without a report")
	}
	return kit.Outcome{
		Text: i18n.Say("%d tests were run. Errors: %d. Warnings: %d.", len(report.Checks), report.Errors, report.Warnings), Report: report,
	}, nil
}
