// Package imports has the pages and forms of the web console for the sources of VMs, and the import from them.
package imports

import (
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/ui/console/kit"
)

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/estate": {Build: estatePage},
		"/source": {Build: sourcePage},
	},
	Wizards: map[string]kit.Wizard{
		"source-add":      addSource,
		"source-set":      changeSource,
		"source-remove":   removeSource,
		"source-read":     readAgain,
		"source-networks": mapNetworks,
		"source-vm":       decide,
		"estate-rehearse": rehearse,
		"estate-import":   importVMs,
		"estate-resume":   resume,
		"estate-cancel":   cancel,
	},
}

type service = apipbconnect.EstateServiceClient

func clientOf(a kit.Request) service {
	return apipbconnect.NewEstateServiceClient(a.Server.TransportOf(a.User), "http://clusterd")
}

func sourcePath(name string) string { return "/source?name=" + kit.Escape(name) }

func backToSource(in kit.Input) string { return sourcePath(in.Get("source")) }
