// Package rehearsals has the pages and forms of the web console for rehearsals of imports. The screen of a rehearsed VM is in
// package vms.
package rehearsals

import (
	"context"
	"embed"
	"net/http"
	"net/url"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/rehearsals": {Build: listPage},
		"/rehearsal":  {File: "rehearsal.html", Build: reportPage},
	},
	Wizards: map[string]kit.Wizard{
		"rehearsal-end":    endRehearsal,
		"rehearsal-remove": removeRehearsal,
	},
	Templates: templates,
	Routes:    reportRoutes,
}

// Client returns the API for rehearsals with the rights of a user.
func Client(s *kit.Server, u kit.User) apipbconnect.RehearsalServiceClient {
	return apipbconnect.NewRehearsalServiceClient(s.TransportOf(u), "http://clusterd")
}

// Path returns the page with the report of a rehearsal.
func Path(id uint64) string { return "/rehearsal?id=" + strconv.FormatUint(id, 10) }

// Subject returns the rehearsal and the VM that a URL or a form names. Invalid numbers become ones that the API does not find.
func Subject(q url.Values) *apipb.RehearsalRequest {
	id, _ := strconv.ParseUint(q.Get("id"), 10, 64)
	number, err := strconv.ParseInt(q.Get("number"), 10, 32)
	if err != nil && q.Get("number") != "" {
		number = -1
	}
	return &apipb.RehearsalRequest{Id: id, Number: int32(number)}
}

// ReadVM returns one VM of a report.
func ReadVM(a kit.Request, subject *apipb.RehearsalRequest) (*apipb.RehearsedVm, error) {
	report, err := readReport(a, subject)
	if err != nil {
		return nil, err
	}
	if report.Unavailable {
		return nil, report.CodedReason.Text(report.Reason).Err()
	}
	if subject.Number < 1 || int(subject.Number) > len(report.Vms) {
		return nil, i18n.Fault("there is no such page")
	}
	return report.Vms[subject.Number-1], nil
}

func readReport(a kit.Request, subject *apipb.RehearsalRequest) (*apipb.Rehearsal, error) {
	return kit.Message(Client(a.Server, a.User).RehearsalShow(a.Ctx, connect.NewRequest(subject)))
}

func reportRoutes(server *kit.Server, m *http.ServeMux) {
	m.HandleFunc("GET /rehearsals/{id}", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/rehearsal?id="+kit.Escape(r.PathValue("id")), http.StatusSeeOther)
	})
	m.HandleFunc("GET /rehearsal/screenshot",
		server.SignedIn(func(w http.ResponseWriter, r *http.Request, u kit.User) { storedScreenshot(server, w, r, u) }))
}

func storedScreenshot(server *kit.Server, w http.ResponseWriter, r *http.Request, u kit.User) {
	ctx, cancel := context.WithTimeout(r.Context(), kit.ViewTime)
	defer cancel()
	res, err := kit.Message(Client(server, u).RehearsalScreenshot(ctx, connect.NewRequest(Subject(r.URL.Query()))))
	kit.ServePNG(w, r, res.GetPng(), err)
}
