// Package tasks has the pages and forms of the web console for the operations in progress, also in the bar at the bottom of every page.
package tasks

import (
	"embed"

	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = ui.Section{
	Views: map[string]ui.View{
		"/tasks": {Build: tasksPage, Personal: true},
	},
	Acts: map[string]ui.Action{
		"task-cancel": {Command: "task cancel", Does: i18n.Say("The task of %s was told to stop."), State: ui.OfAny, Do: cancelTask},
		"task-off":    {Command: "vm stop --hard", Does: i18n.Say("%s was switched off."), State: ui.OfAny, Do: switchOffInTask},
	},
	Templates: templates,
	TaskBar:   func(p *ui.Page) any { return taskBarOf(p.Server, p) },
}
