// Package record has the pages and forms of the web console for the record of changes, and for its syslog server.
package record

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
	Views: map[string]ui.View{
		"/record":          {File: "record.html", Build: searchPage, Personal: true},
		"/record-settings": {Build: settingsPage},
	},
	Wizards: map[string]ui.Wizard{
		"record-set":    setLimits,
		"syslog-set":    setSyslog,
		"syslog-test":   testSyslog,
		"syslog-remove": removeSyslog,
	},
	Routes: func(s *ui.Server, m *http.ServeMux) {
		m.HandleFunc("GET /record/export", s.SignedIn(func(w http.ResponseWriter, r *http.Request, u ui.User) { download(s, w, r, u) }))
	},
	Templates: templates,
}

func recordClient(s *ui.Server, u ui.User) apipbconnect.RecordServiceClient {
	return apipbconnect.NewRecordServiceClient(s.TransportOf(u), "http://clusterd")
}
