package servers

import (
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var resumeNode = kit.Wizard{
	Title: "Resume a node", Intro: "The node will accept VMs again.", Operators: true,
	Back: kit.BackTo("/nodes"), ShowsJob: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		var drained []string
		for _, n := range a.Status.Nodes {
			if n.Drain != nil {
				drained = append(drained, n.Name)
			}
		}
		if len(drained) == 0 {
			return nil, i18n.Fault("no node is drained")
		}
		return []kit.Field{
			kit.Choose(kit.Field{Name: "node", Label: "Node", Value: in.Get("node")}, kit.NameOptions(drained)...),
			{Name: "failback", Label: "Move back what the drain has moved away", Kind: "tick", Value: "yes"},
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		n := kit.NodeNamed(a.Status, in.Get("node"))
		if n == nil {
			return kit.Plan{}, i18n.Fault("there is no node %q", in.Get("node"))
		}
		r := &apipb.NodeResumeRequest{Node: n.Name, Failback: in.Ticked("failback")}
		p := kit.Plan{
			Title: a.T("Resume %s?", n.Name), Command: kit.Clusterctl("node resume", n.Name).When(r.Failback, "--failback"),
			Run: kit.Reporting(kit.Service.NodeResume, r, func(res *apipb.NodeResumeResponse) kit.Outcome {
				return kit.Outcome{Text: i18n.Say("%s accepts VMs again.", res.Node), Node: res.Node}
			}),
		}
		away := a.T("Stays where it is")
		if r.Failback {
			away = a.T("Moves back")
		}
		if all := n.Drain.GetAway(); len(all) > 0 {
			p.Facts = append(p.Facts, kit.Fact{Name: away, Text: strings.Join(all, ", ")})
		}
		if all := n.Drain.GetHeld(); len(all) > 0 {
			p.Facts = append(p.Facts, kit.Fact{Name: a.T("Starts again"), Text: strings.Join(all, ", ")})
		}
		return p, nil
	},
}
