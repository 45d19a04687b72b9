package console

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

var drainNode = wizard{
	title: "Drain a node for maintenance", intro: "Running VMs are live-migrated to the other nodes.", operators: true,
	from: "/nodes",
	fields: func(a viewRequest, in input) ([]field, error) {
		up := upNodesExcept(a.Status, "")
		if len(up) == 0 {
			return nil, fault("no node is up that could be drained")
		}
		return []field{
			choose(field{Name: "node", Label: "Node", Value: in.get("node")}, names(up)...),
			choose(field{Name: "force", Label: "VMs that cannot be migrated"}, option{Text: a.T("refuse to drain")},
				option{Value: "save", Text: a.T("save them")}, option{Value: "stop", Text: a.T("shut them down")}, option{
					Value: "wait", Text: a.T("wait for them"),
				}),
			reasonField(),
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		r := drainOf(in)
		r.Check = true
		res, err := a.api.NodeDrain(a.ctx, connect.NewRequest(r))
		if err != nil {
			return plan{}, err
		}
		words := append([]string{"node drain", shell.Quote(res.Msg.Node)}, flagged("--force", r.Force, "--why", r.Why)...)
		p := plan{Title: a.T("Drain %s?", res.Msg.Node), Command: command(words...)}
		for _, d := range res.Msg.Plan {
			text := a.T(drainWords[d.How])
			if d.To != "" {
				text += " → " + d.To
			}
			if d.Why != "" {
				text += ": " + a.reportedText(d.Why)
			}
			p.Facts = append(p.Facts, fact{d.Name, text})
			if d.How == "cannot" && r.Force == "" {
				return plan{}, fault("%s cannot move: %s. Choose what to do with it", d.Name, reported(d.Why))
			}
		}
		return p, nil
	},
	do: func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error) {
		res, err := api.NodeDrain(ctx, connect.NewRequest(drainOf(in)))
		if err != nil {
			return outcome{}, err
		}
		return awaitDrain(ctx, api, res.Msg.Node, tell)
	},
}

// awaitDrain returns when the node is drained or the drain is cancelled.
func awaitDrain(ctx context.Context, api service, name string, tell func(phrase)) (outcome, error) {
	tick := time.NewTicker(liveInterval)
	defer tick.Stop()
	for {
		res, err := api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
		if err != nil {
			return outcome{}, err
		}
		switch d := nodeNamed(res.Msg, name).GetDrain(); {
		case answer.AwaitsLeader(res.Msg):
			tell(say("This node has not reached a leader yet."))
		case res.Msg.Stale:
			tell(say("There is no quorum."))
		case d == nil:
			return outcome{}, fault("the drain of %s was cancelled", name)
		case d.State == "drained":
			return outcome{Text: say("%s is drained.", name), Node: name}, nil
		default:
			tell(say("Still on the node: %s", strings.TrimSuffix(strings.Join(d.Left, ", ")+"; "+d.Waits, "; ")))
		}
		select {
		case <-ctx.Done():
			return outcome{}, ctx.Err()
		case <-tick.C:
		}
	}
}

// drainWords describes what happens to each item on a drained node (DrainItem.how).
var drainWords = map[string]string{
	"live": "migrates live", "anew": "stops here, and starts there", "off": "is off, and changes its owner", "start": "will start there",
	"hands": "changes its node", "waits": "waits", "cannot": "cannot move", "stays": "stays",
}

func drainOf(in input) *apipb.NodeDrainRequest {
	return &apipb.NodeDrainRequest{Node: in.get("node"), Force: in.get("force"), Why: in.get("why")}
}
