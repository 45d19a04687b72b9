// Package maintenance has the pages and forms of the web console for disarming, shutdown, rolling updates and validation.
package maintenance

import (
	"embed"

	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/maintenance": {Build: maintenancePage},
		"/updates":     {File: "updates.html", Build: updatesPage, Personal: true},
		"/what-if":     {File: "what_if.html", Build: whatIfPage},
	},
	Wizards: map[string]kit.Wizard{
		"validate":        validateCluster,
		"disarm":          disarmCluster,
		"arm":             armCluster,
		"shutdown":        shutDownCluster,
		"shutdown-cancel": cancelShutdown,
		"update-refresh":  refreshUpdates,
		"update-packages": installUpdates,
		"update-command":  runUpdateCommand,
		"update-resume":   resumeUpdate,
		"update-cancel":   cancelUpdate,
		"image-install":   installImage,
		"image-url":       installImageFromURL,
		"image-previous":  installPreviousImage,
	},
	Templates: templates,
	Routes:    imageRoutes, LargeBodies: map[string]int64{imageChunkPath: imageChunkSize},
}
