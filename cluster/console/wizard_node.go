package console

import (
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

var addNode = wizard{
	title: "Add a node", intro: "Install Quorate on the new server, and run `clusterctl node enroll` there. It prints a line.",
	from: "/nodes",
	fields: func(viewRequest, input) ([]field, error) {
		return []field{
			{
				Name: "line", Label: "The line that it printed", Hint: "Or the server's name, if all servers have the same enrolment key.",
				Kind: "lines", Must: true,
			},
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		line := strings.Join(strings.Fields(in.get("line")), " ")
		return plan{Title: a.T("Run this as root on %s", a.Status.AnsweredBy), Command: command("node add", shell.Quote(line))}, nil
	},
}

var setNode = wizard{
	title: "Change a node", intro: "The site decides about votes. Rules for load balancing refer to classes.",
	atOnce: true, back: backToNamed("/node"),
	fields: func(a viewRequest, in input) ([]field, error) {
		n := nodeNamed(a.Status, in.get("name"))
		if n == nil {
			return nil, fault("there is no node %q", in.get("name"))
		}
		return []field{
			subjectField(in, "name"),
			{Name: "site", Label: "Site", Hint: "The nodes that can fail together, such as those in one room.", Kind: "text", Value: n.Site},
			{Name: "classes", Label: "Classes", Hint: "Separated by commas.", Kind: "text", Value: strings.Join(n.Classes, ", ")},
			{Name: "address", Label: "New address", Hint: "Only if the others no longer find the node.", Kind: "text", Advanced: true},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		n := nodeNamed(a.Status, in.get("name"))
		r, flags := &apipb.NodeSetRequest{Node: n.GetName()}, commandLine{}
		if site := in.get("site"); site != n.GetSite() {
			r.Site, flags = &site, flags.withValue("--site", site)
		}
		if classes := in.list("classes"); !slices.Equal(classes, n.GetClasses()) {
			r.Classes, flags = &apipb.ClassList{Names: classes}, flags.withValue("--class", strings.Join(classes, ","))
		}
		if address := in.get("address"); address != "" {
			r.Address, flags = &address, flags.with("--address", address)
		}
		if len(flags) == 0 {
			return plan{}, errNoChange
		}
		return plan{
			Title: a.T("Change %s?", r.Node), Command: clusterctl("node set", r.Node).when(true, flags...).String(),
			run: calling(service.NodeSet, r, say("%s was changed.", r.Node)),
		}, nil
	},
}
