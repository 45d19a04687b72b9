package record

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/backupjob"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/message"
	"quorate/internal/quantity"
	"quorate/internal/recordtext"
)

type searchView struct {
	Object, User, Since, Until, Type, Zone string
	Types                                  []ui.Option
	Entries                                ui.Panel
	Older                                  string // the URL of the next page, if there is one
}

// requestOf reads the filters of a page. Times are in the zone of the browser, which the page's script has put into the form.
func requestOf(q url.Values) (r *apipb.RecordSearchRequest, zone *time.Location, err error) {
	in := ui.Input(q)
	r = &apipb.RecordSearchRequest{Object: in.Get("object"), User: in.Get("user"), Type: in.Get("type")}
	zone = cmp.Or(backupjob.Zone(in.Get("zone")), time.UTC)
	moment := func(name string) (int64, error) {
		if in.Get(name) == "" {
			return 0, nil
		}
		at, err := quantity.Moment(in.Get(name), time.Now().In(zone))
		return at.UnixMilli(), err
	}
	if r.SinceMs, err = moment("since"); err != nil {
		return nil, nil, err
	}
	r.UntilMs, err = moment("until")
	return r, zone, err
}

// linkWith returns a link that has the filters of a page, and one more parameter.
func linkWith(path string, q url.Values, name, value string) string {
	with := url.Values{}
	maps.Copy(with, q)
	with.Del("after")
	with.Set(name, value)
	return path + "?" + with.Encode()
}

// searchPage lists the newest entries that match the filters.
func searchPage(a ui.Request) error {
	in := ui.Input(a.Query)
	v := &searchView{
		Object: in.Get("object"), User: in.Get("user"), Since: in.Get("since"), Until: in.Get("until"), Type: in.Get("type"),
		Zone: in.Get("zone"),
		Types: []ui.Option{
			{Value: "call", Text: a.T("changes")},
			{Value: "sign-in", Text: a.T("sign-ins")},
			{Value: "sign-out", Text: a.T("sign-outs")},
			{Value: "event", Text: a.T("events")},
		},
		Entries: ui.Panel{
			ID: "entries", Title: a.T("Entries"), Columns: a.Headings("Time", "User", "Action", "About", "Result"),
			Empty: a.T("Nothing matches the search."),
		},
	}
	a.View, a.Still = v, true
	a.Health = ui.Health{Sign: "events", Title: a.T("Who changed what, when and from where")}
	entries, err := newestEntries(a)
	if err != nil {
		v.Entries.Faults = []string{i18n.Sentence(i18n.ErrorText(a.Lang, err))}
		return nil
	}
	if len(entries) > ui.PageRows {
		entries = entries[:ui.PageRows]
		v.Older = linkWith("/record", a.Query, "after", entries[len(entries)-1].Position)
	}
	for _, e := range entries {
		v.Entries.Rows = append(v.Entries.Rows, entryRow(a.Page, e))
	}
	v.Entries.Links = []ui.Link{
		{Path: linkWith("/record/export", a.Query, "format", recordtext.FormatCSV), Text: a.T("Download as CSV")},
		{Path: linkWith("/record/export", a.Query, "format", recordtext.FormatJSON), Text: a.T("Download as JSON")},
	}
	return nil
}

// newestEntries returns one more entry than a page shows, if there is one.
func newestEntries(a ui.Request) (entries []*apipb.RecordEntry, err error) {
	r, _, err := requestOf(a.Query)
	if err != nil {
		return nil, err
	}
	r.NewestFirst, r.Limit, r.After = true, ui.PageRows+1, a.Query.Get("after")
	stream, err := recordClient(a.Server, a.User).RecordSearch(a.Ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	for stream.Receive() {
		entries = append(entries, stream.Msg())
	}
	return entries, stream.Err()
}

func entryRow(p *ui.Page, e *apipb.RecordEntry) ui.PanelRow {
	who := ui.PanelCell{Text: e.User, Detail: ui.JoinNonEmpty(viaText(p, e.Via), e.Address, e.Node)}
	action := ui.PanelCell{Text: e.Action, Detail: strings.TrimPrefix(e.Arguments, "{}")}
	result := outcomeCell(p, e.Outcome)
	text := e.CodedText.Text(e.Text)
	switch e.Type {
	case "event":
		who.Text, action = cmp.Or(e.User, p.T("the cluster itself")), ui.PanelCell{Reason: text}
		if e.Action == "note" { // a user's own text is not translated
			action = ui.TextCell(e.Text)
		}
		text = message.Text{}
	case "sign-in":
		action = ui.PanelCell{Text: p.T("Sign-in"), Detail: e.Action}
	case "sign-out":
		action = ui.PanelCell{Text: p.T("Sign-out"), Detail: e.Action}
	}
	result.Reason = text
	about := ui.TextCell(p.SomeOf(recordtext.ObjectNames(e)))
	return ui.PanelRow{ID: e.Position, Cells: []ui.PanelCell{{AtMs: e.AtMs}, who, action, about, result}}
}

func viaText(p *ui.Page, via string) string {
	switch via {
	case "socket":
		return p.T("on the node")
	case "console":
		return p.T("web console")
	}
	return strings.ToUpper(via)
}

func outcomeCell(p *ui.Page, outcome string) ui.PanelCell {
	switch outcome {
	case "ok":
		return ui.TextCell(p.T("succeeded"))
	case "started":
		return ui.TextCell(p.T("has begun"))
	case "refused":
		return ui.PanelCell{Sign: "risk", Text: p.T("was refused")}
	case "failed":
		return ui.PanelCell{Sign: "bad", Text: p.T("has failed")}
	case "warning":
		return ui.PanelCell{Sign: "risk", Text: p.T("warning")}
	case "error":
		return ui.PanelCell{Sign: "bad", Text: p.T("error")}
	}
	return ui.PanelCell{}
}

// download sends all entries that match the filters as a file.
func download(s *ui.Server, w http.ResponseWriter, r *http.Request, u ui.User) {
	refuse := func(err error) {
		s.RenderError(w, ui.Page{Lang: i18n.LanguageOf(r), Node: s.Node, User: u, Still: true}, err)
	}
	format := r.URL.Query().Get("format")
	if !slices.Contains(recordtext.Formats, format) {
		refuse(i18n.Fault("there is no such page"))
		return
	}
	request, zone, err := requestOf(r.URL.Query())
	if err != nil {
		refuse(err)
		return
	}
	stream, err := recordClient(s, u).RecordSearch(r.Context(), connect.NewRequest(request))
	if err != nil {
		refuse(err)
		return
	}
	defer stream.Close()
	more := stream.Receive()
	if stream.Err() != nil {
		refuse(stream.Err())
		return
	}
	contentTypes := map[string]string{recordtext.FormatCSV: "text/csv; charset=utf-8", recordtext.FormatJSON: "application/x-ndjson"}
	w.Header().Set("Content-Type", contentTypes[format])
	w.Header().Set("Content-Disposition", `attachment; filename="record.`+format+`"`)
	export, err := recordtext.NewWriter(w, format, zone)
	for ; more && err == nil; more = stream.Receive() {
		err = export.Write(stream.Msg())
	}
	if err != nil || stream.Err() != nil || export.Flush() != nil {
		panic(http.ErrAbortHandler) // the browser then reports a failed download, and keeps no file that looks complete
	}
}
