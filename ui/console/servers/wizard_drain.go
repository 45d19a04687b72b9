package servers

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var drainNode = kit.Wizard{
	Title: "Drain a node for maintenance", Intro: "Running VMs are live-migrated to the other nodes.", Operators: true,
	Back: kit.BackTo("/nodes"), ShowsJob: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		up := kit.UpNodesExcept(a.Status, "")
		if len(up) == 0 {
			return nil, i18n.Fault("no node is up that could be drained")
		}
		return []kit.Field{
			kit.Choose(kit.Field{Name: "node", Label: "Node", Value: in.Get("node")}, kit.NameOptions(up)...),
			forceField(a),
			kit.ReasonField(),
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := drainOf(in)
		facts, node, err := planDrain(a, r)
		if err != nil {
			return kit.Plan{}, err
		}
		p := kit.Plan{
			Title: a.T("Drain %s?", node), Facts: facts, Command: kit.Clusterctl("node drain", node).With("--force", r.Force).With("--why", r.Why),
		}
		p.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
			res, err := api.NodeDrain(ctx, connect.NewRequest(drainOf(in)))
			if err != nil {
				return kit.Outcome{}, err
			}
			return awaitDrain(ctx, api, res.Msg.Node, tell)
		}
		return p, nil
	},
}

func forceField(a kit.Request) kit.Field {
	return kit.Choose(kit.Field{Name: "force", Label: "VMs that cannot be migrated"},
		kit.Option{Text: a.T("refuse to drain")}, kit.Option{Value: "save", Text: a.T("save them")},
		kit.Option{Value: "stop", Text: a.T("shut them down")}, kit.Option{Value: "wait", Text: a.T("wait for them")})
}

// planDrain makes a dry run of a request, and returns what would happen to each item on the node.
func planDrain(a kit.Request, r *apipb.NodeDrainRequest) (facts []kit.Fact, node string, err error) {
	r.Check = true
	res, err := a.API.NodeDrain(a.Ctx, connect.NewRequest(r))
	if err != nil {
		return nil, "", err
	}
	for _, d := range res.Msg.Plan {
		if d.How == "cannot" && r.Force == "" {
			return nil, "", i18n.Fault("%s cannot move: %s. Choose what to do with it", d.Name, i18n.Reported(d.CodedWhy.Text(d.Why)))
		}
		text := drainWords[d.How].In(a.Lang)
		if d.To != "" {
			text += " → " + d.To
		}
		if d.Why != "" {
			text += ": " + a.ReportedText(d.CodedWhy.Text(d.Why))
		}
		facts = append(facts, kit.Fact{Name: d.Name, Text: text})
	}
	return facts, res.Msg.Node, nil
}

// awaitDrain returns when the node is drained or the drain is cancelled.
func awaitDrain(ctx context.Context, api kit.Service, name string, tell func(i18n.Phrase)) (kit.Outcome, error) {
	tick := time.NewTicker(kit.LiveInterval)
	defer tick.Stop()
	for {
		res, err := api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
		if err != nil {
			return kit.Outcome{}, err
		}
		switch d := kit.NodeNamed(res.Msg, name).GetDrain(); {
		case answer.AwaitsLeader(res.Msg):
			tell(i18n.Say("This node has not reached a leader yet."))
		case res.Msg.Stale:
			tell(i18n.Say("There is no quorum."))
		case d == nil:
			return kit.Outcome{}, i18n.Fault("the drain of %s was cancelled", name)
		case d.State == "drained":
			return kit.Outcome{Text: i18n.Say("%s is drained.", name), Node: name}, nil
		default:
			tell(i18n.Say("Still on the node: %s", strings.TrimSuffix(strings.Join(d.Left, ", ")+"; "+d.Waits, "; ")))
		}
		select {
		case <-ctx.Done():
			return kit.Outcome{}, ctx.Err()
		case <-tick.C:
		}
	}
}

// drainWords describes what happens to each item on a drained node (DrainItem.how).
var drainWords = map[string]i18n.Phrase{
	"live": i18n.Say("migrates live"), "anew": i18n.Say("stops here, and starts there"), "off": i18n.Say("is off, and changes its owner"),
	"start": i18n.Say("will start there"),
	"hands": i18n.Say("changes its node"), "waits": i18n.Say("waits"), "cannot": i18n.Say("cannot move"), "stays": i18n.Say("stays"),
}

func drainOf(in kit.Input) *apipb.NodeDrainRequest {
	return &apipb.NodeDrainRequest{Node: in.Get("node"), Force: in.Get("force"), Why: in.Get("why")}
}
