// Package services has the pages and forms of the web console for the groups that are not VMs, and their resources.
package services

import (
	"context"
	"embed"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = ui.Section{
	Views: map[string]ui.View{
		"/groups": {Build: groups},
		"/group":  {File: "group.html", Build: group},
	},
	Wizards: map[string]ui.Wizard{
		"group":           createGroup,
		"group-remove":    removeGroup,
		"group-policy":    setGroupPolicy,
		"resource":        setResource,
		"resource-remove": removeResource,
	},
	Acts: map[string]ui.Action{
		"group-start": {Command: "group start", Does: i18n.Say("%s was told to start."), State: ui.OfGroup, Do: startGroup},
		"group-stop":  {Command: "group stop", Does: i18n.Say("%s was told to stop."), State: ui.OfGroup, Do: stopGroup},
		"give": {
			Command: "group move", Does: i18n.Say("%s was told to move."), State: ui.OfGroup,
			Do: func(ctx context.Context, api ui.Service, on, to string) error {
				_, err := api.GroupMove(ctx, connect.NewRequest(&apipb.GroupMoveRequest{Name: on, To: to}))
				return err
			},
		},
	},
	Templates: templates,
}

func startGroup(ctx context.Context, api ui.Service, on, _ string) error {
	_, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: on}))
	return err
}

func stopGroup(ctx context.Context, api ui.Service, on, _ string) error {
	_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: on}))
	return err
}
