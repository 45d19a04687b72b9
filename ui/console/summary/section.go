// Package summary has the pages and forms of the web console for the first page: the health of the cluster, its nodes and their VMs.
package summary

import (
	"embed"

	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/{$}":      {File: "summary.html", Build: summary},
		"/promises": {Build: promisesPage},
	},
	Wizards: map[string]kit.Wizard{
		"acknowledge":   acknowledgeProblem,
		"unacknowledge": unacknowledgeProblem,
	},
	Templates: templates,
}
