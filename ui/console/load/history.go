package load

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	"quorate/cluster/api/apipb"
	"quorate/cluster/report"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

const day = 24 * time.Hour

// timeRange is a length of time that the charts can show.
type timeRange struct {
	key  string
	name i18n.Phrase
	span time.Duration
	tick time.Duration // between the labels of the time axis
}

var timeRanges = []timeRange{
	{"hour", i18n.Say("Hour"), time.Hour, 15 * time.Minute},
	{"day", i18n.Say("Day"), day, 6 * time.Hour},
	{"week", i18n.Say("Week"), 7 * day, 2 * day},
	{"month", i18n.Say("Month"), 30 * day, 7 * day},
	{"year", i18n.Say("Year"), 365 * day, 91 * day},
}

// selection is what the charts are about.
type selection struct {
	kind, name string // kind is vm, node or volume
	timeRange
	atMs int64 // a time in the past that the user has chosen, or 0
}

func selectionOf(kind, name string, q url.Values) selection {
	chosen := slices.IndexFunc(timeRanges, func(r timeRange) bool { return r.key == q.Get("range") })
	s := selection{kind: kind, name: name, timeRange: timeRanges[max(0, chosen)]}
	if atMs, err := strconv.ParseInt(q.Get("at"), 10, 64); err == nil && atMs > 0 && atMs < time.Now().UnixMilli() {
		s.atMs = atMs
	}
	return s
}

func (s selection) query() string {
	q := url.Values{"name": {s.name}, "range": {s.key}}
	if s.atMs != 0 {
		q.Set("at", strconv.FormatInt(s.atMs, 10))
	}
	return q.Encode()
}

func (s selection) path() string {
	return map[string]string{"vm": "/machine", "node": "/node", "volume": "/volume"}[s.kind] + "?" + s.query()
}

// read returns the range around the chosen time, or the one that ends now.
func (s selection) read(ctx context.Context, server *kit.Server, u kit.User) (*apipb.HistoryResponse, error) {
	r := map[string]*apipb.HistoryRequest{"vm": {Vm: s.name}, "node": {Node: s.name}, "volume": {Volume: s.name}}[s.kind]
	if r == nil {
		return nil, i18n.Fault("there is no such page")
	}
	until := time.Now()
	if end := time.UnixMilli(s.atMs).Add(s.span / 2); s.atMs != 0 && end.Before(until) {
		until = end
	}
	r.SinceMs, r.UntilMs = until.Add(-s.span).UnixMilli(), until.UnixMilli()
	return kit.Message(historyClient(server, u).History(ctx, connect.NewRequest(r)))
}

// History is the data of the template "load".
type History struct {
	Ranges []kit.MenuItem
	// Path is that of the page without a chosen time. Picks is set if a click on a chart chooses one.
	Path  string
	Picks bool
	AtMs  int64
	// Export is the path of the export, without the value of its format.
	Export string
	Notes  []string
	*drawing
}

// Of returns the charts of a VM, a node or a volume, in the range of time that the page's query names.
func Of(a kit.Request, kind, name string) *History {
	s := selectionOf(kind, name, a.Query)
	present := s
	present.atMs = 0
	h := &History{
		Path: present.path(), Picks: kind == "vm", AtMs: s.atMs, Export: "/load/export?of=" + kind + "&" + s.query() + "&format=",
		drawing: &drawing{},
	}
	for _, r := range timeRanges {
		other := s
		other.timeRange = r
		h.Ranges = append(h.Ranges, kit.MenuItem{Path: other.path() + "#load", Name: r.name.In(a.Lang), Current: r.key == s.key})
	}
	got := kit.Cached(a.Server, a.User, s.path(), func(ctx context.Context, _ kit.Service) (*apipb.HistoryResponse, error) {
		return s.read(ctx, a.Server, a.User)
	})
	switch {
	case !got.Known:
		h.Notes = []string{a.T("The history is being read.")}
	case got.Err != nil:
		h.Notes = []string{a.T("This cannot be read: %s", got.Err)}
	case len(got.Value.Samples) == 0:
		h.Notes = []string{a.T("Nothing was measured in this time. The first values appear a minute after a start.")}
	default:
		h.drawing = draw(a.Page, got.Value, s)
	}
	if fault := got.Value.GetFault(); fault != "" {
		h.Notes = append(h.Notes, a.T("This node cannot write its copy of the history: %s", a.ReportedText(got.Value.CodedFault.Text(fault))))
	}
	return h
}

// download sends the samples of the charts as a file.
func download(server *kit.Server, w http.ResponseWriter, r *http.Request, u kit.User) {
	q := r.URL.Query()
	s, format := selectionOf(q.Get("of"), q.Get("name"), q), q.Get("format")
	h, err := s.read(r.Context(), server, u)
	if err == nil && !slices.Contains(report.Formats, format) {
		err = i18n.Fault("there is no such page")
	}
	if err != nil {
		server.RenderError(w, kit.Page{Lang: i18n.LanguageOf(r), Node: server.Node, User: u, Still: true}, err)
		return
	}
	// The name of the object is not part of the file's, because users choose it.
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="load-%s-%s.%s"`, s.kind, s.key, format))
	if format == report.FormatCSV {
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		_ = report.WriteHistory(w, h, time.UTC) // fails only if the browser has disconnected
		return
	}
	w.Header().Set("Content-Type", "application/json")
	text, _ := protojson.MarshalOptions{UseProtoNames: true}.Marshal(h) // it came from the API
	_, _ = w.Write(text)
}
