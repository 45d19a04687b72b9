package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

var failOverSite = wizard{
	title: "Fail several VMs over", back: backTo("/replicas"),
	intro: "The VMs start in the order in which you name them. None waits for the copy of another one's disks.",
	fields: func(a viewRequest, _ input) ([]field, error) {
		var received []string
		for _, r := range a.Status.Replicas {
			if r.Role != "primary" {
				received = append(received, r.Machine)
			}
		}
		return []field{
			{Name: "order", Label: "VMs", Hint: "One on each line.", Kind: "lines", Must: true, Value: strings.Join(received, "\n")},
			choose(field{Name: "kind", Label: "Kind"}, option{Value: "test", Text: a.T("test: copies start, and the originals keep running")},
				option{Value: "planned", Text: a.T("planned: nothing is lost")}, option{Value: "forced", Text: a.T("forced: the other site is lost")}),
			testNetworkField(a),
			{Name: "confirm", Label: "Type the name of this cluster", Hint: "A test does not need that.", Kind: "text"},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		var order []string
		for _, name := range in.lines("order") {
			r, err := replicaNamed(a.Status, name)
			if err != nil {
				return plan{}, err
			} else if slices.Contains(order, r.Machine) {
				return plan{}, fault("%s is named twice", r.Machine)
			}
			order = append(order, r.Machine)
		}
		kind, network := in.get("kind"), in.get("network")
		p := plan{
			Title: a.T("Start a test of these VMs?"), Facts: []fact{{a.T("VMs"), strings.Join(order, ", ")}},
			Command: clusterctl("replica test", order...).with("--network", network).when(true, "--no-wait").String(),
			run:     startingInOrder(order, kind, network),
		}
		if kind != "planned" && kind != "forced" {
			p.Facts = append(p.Facts, fact{a.T("Network"), cmp.Or(network, a.T("none"))})
			return p, nil
		} else if network != "" {
			return p, fault("only a test can use another network: choose none, and the VMs keep theirs")
		}
		p.Title, p.Warning = a.T("Fail these VMs over to %s?", a.Status.Cluster.Name), a.T("They will be shut down at the other site.")
		if kind == "forced" {
			p.Warning = a.T("What they wrote after their restore points will be lost. Make sure that they do not run at the other site.")
		}
		p.Command = clusterctl("replica failover", order...).when(kind == "forced", "--force").when(true, "--no-wait").String()
		return p, typedName(in, a.Status.Cluster.Name)
	},
}

// startingInOrder returns work in which the failure of one VM does not hold up the next.
func startingInOrder(order []string, kind, network string) work {
	return func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
		var failed []string
		for _, name := range order {
			tell(say("%s starts.", name))
			var stream *connect.ServerStreamForClient[apipb.ReplicaUpdate]
			var err error
			if how := (&apipb.EarlyStart{NoWait: true}); kind == "planned" || kind == "forced" {
				r := &apipb.ReplicaFailoverRequest{Machine: name, Force: kind == "forced", Start: how}
				stream, err = api.ReplicaFailover(ctx, connect.NewRequest(r))
			} else {
				stream, err = api.ReplicaTest(ctx, connect.NewRequest(&apipb.ReplicaTestRequest{Machine: name, Network: network, Start: how}))
			}
			if err == nil {
				_, err = followReplica(stream, func(phrase) {})
			}
			if err != nil {
				failed = append(failed, name+": "+plain("en", err))
			}
		}
		if len(failed) > 0 {
			return outcome{}, fault("%d of %d VMs were not started: %s", len(failed), len(order), strings.Join(failed, "; "))
		}
		return outcome{Text: say("VMs started: %d.", len(order))}, nil
	}
}
