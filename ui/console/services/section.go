// Package services has the pages and forms of the web console for the groups that are not VMs, and their resources.
package services

import (
	"context"
	"embed"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/groups": {Build: groups},
		"/group":  {File: "group.html", Build: group},
	},
	Wizards: map[string]kit.Wizard{
		"group":           createGroup,
		"group-remove":    removeGroup,
		"group-policy":    setGroupPolicy,
		"resource":        setResource,
		"resource-remove": removeResource,
	},
	Acts: map[string]kit.Action{
		"group-start": {Command: "group start", Does: i18n.Say("%s was told to start."), State: kit.OfGroup, Do: startGroup},
		"group-stop":  {Command: "group stop", Does: i18n.Say("%s was told to stop."), State: kit.OfGroup, Do: stopGroup},
		"give": {
			Command: "group move", Does: i18n.Say("%s was told to move."), State: kit.OfGroup,
			Do: func(ctx context.Context, api kit.Service, on, to string) error {
				_, err := api.GroupMove(ctx, connect.NewRequest(&apipb.GroupMoveRequest{Name: on, To: to}))
				return err
			},
		},
	},
	Templates: templates,
}

func startGroup(ctx context.Context, api kit.Service, on, _ string) error {
	_, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: on}))
	return err
}

func stopGroup(ctx context.Context, api kit.Service, on, _ string) error {
	_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: on}))
	return err
}
