package console

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

var resumeNode = wizard{
	title: "Resume a node", intro: "The node will accept VMs again.", operators: true,
	from: "/nodes",
	fields: func(a viewRequest, in input) ([]field, error) {
		var drained []string
		for _, n := range a.Status.Nodes {
			if n.Drain != nil {
				drained = append(drained, n.Name)
			}
		}
		if len(drained) == 0 {
			return nil, fault("no node is drained")
		}
		return []field{
			choose(field{Name: "node", Label: "Node", Value: in.get("node")}, names(drained)...),
			{Name: "failback", Label: "Move back what the drain has moved away", Kind: "tick", Value: "yes"},
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		n := nodeNamed(a.Status, in.get("node"))
		if n == nil {
			return plan{}, fault("there is no node %q", in.get("node"))
		}
		p := plan{Title: a.T("Resume %s?", n.Name), Command: command("node resume", shell.Quote(n.Name))}
		away := a.T("Stays where it is")
		if in.get("failback") != "" {
			away, p.Command = a.T("Moves back"), p.Command+" --failback"
		}
		if all := n.Drain.GetAway(); len(all) > 0 {
			p.Facts = append(p.Facts, fact{away, strings.Join(all, ", ")})
		}
		if all := n.Drain.GetHeld(); len(all) > 0 {
			p.Facts = append(p.Facts, fact{a.T("Starts again"), strings.Join(all, ", ")})
		}
		return p, nil
	},
	do: func(ctx context.Context, api service, in input, _ func(phrase)) (outcome, error) {
		res, err := api.NodeResume(ctx, connect.NewRequest(&apipb.NodeResumeRequest{Node: in.get("node"), Failback: in.get("failback") != ""}))
		if err != nil {
			return outcome{}, err
		}
		return outcome{Text: say("%s accepts VMs again.", res.Msg.Node), Node: res.Msg.Node}, nil
	},
}
