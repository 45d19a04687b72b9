package nodes

import (
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

var resumeNode = ui.Wizard{
	Title: "Resume a node", Intro: "The node will accept VMs again.", Operators: true,
	Back: ui.BackTo("/nodes"), ShowsJob: true,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		var drained []string
		for _, n := range a.Status.Nodes {
			if n.Drain != nil {
				drained = append(drained, n.Name)
			}
		}
		if len(drained) == 0 {
			return nil, i18n.Fault("no node is drained")
		}
		return []ui.Field{
			ui.Choose(ui.Field{Name: "node", Label: "Node", Value: in.Get("node")}, ui.NameOptions(drained)...),
			{Name: "failback", Label: "Move back what the drain has moved away", Kind: "tick", Value: "yes"},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		n := ui.NodeNamed(a.Status, in.Get("node"))
		if n == nil {
			return ui.Plan{}, i18n.Fault("there is no node %q", in.Get("node"))
		}
		r := &apipb.NodeResumeRequest{Node: n.Name, Failback: in.Ticked("failback")}
		p := ui.Plan{
			Title: a.T("Resume %s?", n.Name), Command: ui.Clusterctl("node resume", n.Name).When(r.Failback, "--failback"),
			Run: ui.Reporting(ui.Service.NodeResume, r, func(res *apipb.NodeResumeResponse) ui.Outcome {
				return ui.Outcome{Text: i18n.Say("%s accepts VMs again.", res.Node), Node: res.Node}
			}),
		}
		away := a.T("Stays where it is")
		if r.Failback {
			away = a.T("Moves back")
		}
		if all := n.Drain.GetAway(); len(all) > 0 {
			p.Facts = append(p.Facts, ui.Fact{Name: away, Text: strings.Join(all, ", ")})
		}
		if all := n.Drain.GetHeld(); len(all) > 0 {
			p.Facts = append(p.Facts, ui.Fact{Name: a.T("Starts again"), Text: strings.Join(all, ", ")})
		}
		return p, nil
	},
}
