// Package load has the parts of the web console that show the history of load: the charts of a VM, a node or a volume, their export, and
// why a VM is slow.
package load

import (
	"embed"
	"net/http"

	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = ui.Section{
	Templates: templates,
	Routes: func(s *ui.Server, m *http.ServeMux) {
		m.HandleFunc("GET /load/export", s.SignedIn(func(w http.ResponseWriter, r *http.Request, u ui.User) { download(s, w, r, u) }))
	},
}

func historyClient(s *ui.Server, u ui.User) apipbconnect.HistoryServiceClient {
	return apipbconnect.NewHistoryServiceClient(s.TransportOf(u), "http://clusterd")
}
