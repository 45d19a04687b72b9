// Package load has the parts of the web console that show the history of load: the charts of a VM, a node or a volume, their export, and
// why a VM is slow.
package load

import (
	"embed"
	"net/http"

	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{
	Templates: templates,
	Routes: func(s *kit.Server, m *http.ServeMux) {
		m.HandleFunc("GET /load/export", s.SignedIn(func(w http.ResponseWriter, r *http.Request, u kit.User) { download(s, w, r, u) }))
	},
}

func historyClient(s *kit.Server, u kit.User) apipbconnect.HistoryServiceClient {
	return apipbconnect.NewHistoryServiceClient(s.TransportOf(u), "http://clusterd")
}
