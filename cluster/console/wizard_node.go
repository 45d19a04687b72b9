package console

import (
	"strings"

	"quorate/internal/shell"
)

var addNode = wizard{
	title: "Add a node", intro: "Install Quorate on the new server, and run `clusterctl node enroll` there. It prints a line.",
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
