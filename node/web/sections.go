package web

import (
	"net/http"

	"quorate/ui/console/help"

	"quorate/ui/console/backups"
	"quorate/ui/console/configuration"
	"quorate/ui/console/events"
	"quorate/ui/console/imports"
	"quorate/ui/console/kit"
	"quorate/ui/console/load"
	"quorate/ui/console/maintenance"
	"quorate/ui/console/media"
	"quorate/ui/console/migrations"
	"quorate/ui/console/networks"
	"quorate/ui/console/placement"
	"quorate/ui/console/record"
	"quorate/ui/console/rehearsals"
	"quorate/ui/console/servers"
	"quorate/ui/console/services"
	"quorate/ui/console/sites"
	"quorate/ui/console/storage"
	"quorate/ui/console/summary"
	"quorate/ui/console/tasks"
	"quorate/ui/console/trash"
	"quorate/ui/console/users"
	"quorate/ui/console/vms"
)

// sections returns all parts of the console.
func (c *Console) sections() []kit.Section {
	own := kit.Section{
		Views: map[string]kit.View{"/account": {File: "account.html", Build: c.accountPage, Personal: true}}, Templates: files,
		Routes: c.ownRoutes, Sample: c.forgetOvertakenSetup,
	}
	return []kit.Section{
		own, summary.Section, vms.Section, media.Section, placement.Section, migrations.Section, trash.Section, services.Section, servers.Section,
		storage.Section, imports.Section, rehearsals.Section,
		networks.Section, backups.Section, sites.Section, events.Section, tasks.Section, configuration.Section, maintenance.Section,
		users.Section, record.Section, load.Section, help.Section,
	}
}

// ownRoutes adds the routes for static files, for signing in and out, and for the user's own credentials.
func (c *Console) ownRoutes(_ *kit.Server, m *http.ServeMux) {
	m.Handle("GET /static/", http.FileServerFS(files))
	m.Handle("/create", http.RedirectHandler("/setup", http.StatusSeeOther))
	m.HandleFunc("GET /setup", c.setupPage)
	m.HandleFunc("POST /setup", c.setupPage)
	m.HandleFunc("POST /claim", c.claimServer)
	m.HandleFunc("POST /language", chooseLanguage)
	m.HandleFunc("GET /signin", c.signinPage)
	m.HandleFunc("POST /signin", c.signin)
	m.HandleFunc("GET /signin/provider", c.goToProvider)
	m.HandleFunc("GET /signin/trial", c.notForDisplays(c.beginTrial))
	m.HandleFunc("GET "+callbackPath, c.returnFromProvider)
	m.HandleFunc("POST /signout", c.signout)
	m.HandleFunc("POST /sessions", c.notForDisplays(c.endSessions))
	m.HandleFunc("POST /sessions/end", c.notForDisplays(c.endOwnSession))
	m.HandleFunc("POST /sessions/display", c.server.SignedIn(c.becomeDisplay))
	m.HandleFunc("POST /sessions/active", c.server.SignedIn(stayActive))
	for _, method := range []string{"GET ", "POST "} {
		m.HandleFunc(method+"/account/password", c.notForDisplays(c.passwordPage))
		m.HandleFunc(method+"/account/second-factor", c.notForDisplays(c.secondFactorPage))
	}
}
