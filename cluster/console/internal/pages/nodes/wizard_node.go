package nodes

import (
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

var addNode = ui.Wizard{
	Title: "Add a node", Intro: "Install Quorate on the new server, and run `clusterctl node enroll` there. It prints a line.",
	Back: ui.BackTo("/nodes"), ShowsJob: true,
	Fields: func(ui.Request, ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			{
				Name: "line", Label: "The line that it printed", Hint: "Or the server's name, if all servers have the same enrolment key.",
				Kind: "lines", Must: true,
			},
		}, nil
	},
	OnlyRoot: true,
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		line := strings.Join(strings.Fields(in.Get("line")), " ")
		return ui.Plan{Title: a.T("Run this as root on %s", a.Status.AnsweredBy), Command: ui.Clusterctl("node add", line)}, nil
	},
}

var setNode = ui.Wizard{
	Title: "Change a node", Intro: "The site decides about votes. Rules for load balancing refer to classes.",
	AtOnce: true, Edits: true, Back: ui.BackToNamed("/node"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		n := ui.NodeNamed(a.Status, in.Get("name"))
		if n == nil {
			return nil, i18n.Fault("there is no node %q", in.Get("name"))
		}
		return []ui.Field{
			ui.SubjectField(in, "name"),
			{Name: "site", Label: "Site", Hint: "The nodes that can fail together, such as those in one room.", Kind: "text", Value: n.Site},
			{Name: "classes", Flag: "class", Label: "Classes", Hint: "Separated by commas.", Kind: "text", Value: strings.Join(n.Classes, ", ")},
			{Name: "address", Label: "New address", Hint: "Only if the others no longer find the node.", Kind: "text", Advanced: true},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		n := ui.NodeNamed(a.Status, in.Get("name"))
		r, flags := &apipb.NodeSetRequest{Node: n.GetName()}, ui.Command{}
		if site := in.Get("site"); site != n.GetSite() {
			r.Site, flags = &site, flags.WithValue("--site", site)
		}
		if classes := in.List("classes"); !slices.Equal(classes, n.GetClasses()) {
			r.Classes, flags = &apipb.ClassList{Names: classes}, flags.WithValue("--class", strings.Join(classes, ","))
		}
		if address := in.Get("address"); address != "" {
			r.Address, flags = &address, flags.With("--address", address)
		}
		if len(flags) == 0 {
			return ui.Plan{}, ui.ErrNoChange
		}
		return ui.Plan{
			Title: a.T("Change %s?", r.Node), Command: ui.Clusterctl("node set", r.Node).And(flags),
			Run: ui.Calling(ui.Service.NodeSet, r, i18n.Say("%s was changed.", r.Node)),
		}, nil
	},
}
