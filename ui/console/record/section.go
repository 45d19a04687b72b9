// Package record has the pages and forms of the web console for the record of changes, and for its syslog server.
package record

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
	Views: map[string]kit.View{
		"/record":          {File: "record.html", Build: searchPage, Personal: true},
		"/record-settings": {Build: settingsPage},
	},
	Wizards: map[string]kit.Wizard{
		"record-set":    setLimits,
		"syslog-set":    setSyslog,
		"syslog-test":   testSyslog,
		"syslog-remove": removeSyslog,
	},
	Routes: func(s *kit.Server, m *http.ServeMux) {
		m.HandleFunc("GET /record/export", s.SignedIn(func(w http.ResponseWriter, r *http.Request, u kit.User) { download(s, w, r, u) }))
	},
	Templates: templates,
}

func recordClient(s *kit.Server, u kit.User) apipbconnect.RecordServiceClient {
	return apipbconnect.NewRecordServiceClient(s.TransportOf(u), "http://clusterd")
}
