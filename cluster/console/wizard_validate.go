package console

import (
	"context"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

var validateCluster = wizard{
	title: "Validate the cluster", intro: "Tests networks, servers and storage. Tests that would disturb the running cluster are skipped.",
	from:      "/maintenance",
	operators: true, cancellable: true,
	fields: func(viewRequest, input) ([]field, error) { return nil, nil },
	check: func(a viewRequest, _ input) (plan, error) {
		return plan{
			Title: a.T("Validate %s?", a.Status.Cluster.Name), Facts: []fact{{a.T("Nodes"), strconv.Itoa(len(a.Status.Nodes))}},
			Command: command("validate"),
		}, nil
	},
	do: func(ctx context.Context, api service, _ input, tell func(phrase)) (outcome, error) {
		stream, err := api.Validate(ctx, connect.NewRequest(&apipb.ValidateRequest{}))
		if err != nil {
			return outcome{}, err
		}
		defer stream.Close()
		var report *apipb.Report
		for stream.Receive() {
			u := stream.Msg()
			if u.Running != "" {
				tell(say("Running test: %s", u.Running))
			}
			if u.Report != nil {
				report = u.Report
			}
		}
		if err := stream.Err(); err != nil {
			return outcome{}, err
		}
		if report == nil {
			return outcome{}, fault("the tests ended without a report")
		}
		return outcome{
			Text: say("%d tests were run. Errors: %d. Warnings: %d.", len(report.Checks), report.Errors, report.Warnings), Report: report,
		}, nil
	},
}
