package console

import (
	"context"
	"errors"
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/quantity"
)

// page is the data passed to a template.
type page struct {
	Lang, Node string
	User       user
	// Path is the page's path and query, used for live updates and to return after an action.
	Path string
	// section is the page that the navigation marks as current, if it is not Path.
	section string
	// Still disables live updates, for pages on which the user types.
	Still bool
	// Said is the result message of the last action, or an error.
	Said   string
	Status *apipb.StatusResponse
	Health health
	View   any
	// Tasks is nil if nothing is in progress.
	Tasks *taskBar
}

// viewRequest holds the inputs for building a view.
type viewRequest struct {
	ctx context.Context
	api apipbconnect.ClusterServiceClient
	q   url.Values
	// console gives access to this node's jobs and recorded metrics.
	console *Console
	*page
}

// view is a page: its template, and the function that fills in its data.
type view struct {
	file string
	make func(a viewRequest) error
}

// views maps paths to pages.
var views = merged(clusterViews, vmViews, accountViews)

// merged joins the tables of the console's sections.
func merged[V any](tables ...map[string]V) map[string]V {
	all := map[string]V{}
	for _, table := range tables {
		maps.Copy(all, table)
	}
	return all
}

// patternOf is the key in views of a path.
func patternOf(path string) string {
	if path == "/" {
		return "/{$}"
	}
	return path
}

// Name returns the user's name.
func (p page) Name() string { return p.User.name }

// Certified reports whether the user signed in with a client certificate, in which case there is no session
// to end.
func (p page) Certified() bool { return p.User.certified }

// Changes reports whether action buttons are shown: the user may use them, and the cluster has quorum.
func (p page) Changes() bool { return p.Operates() && !p.Status.Stale }

// T returns a text in the page's language.
func (p page) T(text string, values ...any) string { return translated(p.Lang, text, values...) }

// viewTime limits how long a page may take.
const viewTime = 10 * time.Second

// show builds the page for a path in views.
func (c *Console) show(ctx context.Context, u user, path string, q url.Values, lang string) (p page, file string, err error) {
	ctx, cancel := context.WithTimeout(ctx, viewTime)
	defer cancel()
	p = page{Lang: lang, Node: c.Node, User: u, Path: path}
	if len(q) > 0 {
		p.Path += "?" + q.Encode()
	}
	v, is := views[patternOf(path)]
	if !is {
		return p, "", fault("there is no such page")
	}
	a, err := c.newViewRequest(ctx, &p, q)
	if err != nil {
		return p, "", err
	}
	if !p.mayOpen(path) {
		return p, "", errRole
	}
	return p, v.file, v.make(a)
}

// newViewRequest fetches the cluster's status for a page.
func (c *Console) newViewRequest(ctx context.Context, p *page, q url.Values) (viewRequest, error) {
	api := c.client(p.User)
	res, err := api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	if err != nil {
		return viewRequest{}, err
	}
	p.Status = res.Msg
	return viewRequest{ctx, api, q, c, p}, nil
}

// failed sets the page's banner to the error that prevented its content.
func (p *page) failed(err error) {
	p.Health = health{Sign: "bad", Title: p.T("This page cannot be shown."), Texts: []string{sentence(plain(p.Lang, err))}}
	if p.Status == nil {
		p.Status = &apipb.StatusResponse{Cluster: &apipb.ClusterInfo{Name: p.Node}}
	}
}

// renderError writes an error page.
func (c *Console) renderError(w http.ResponseWriter, p page, err error) {
	p.failed(err)
	status := http.StatusServiceUnavailable
	if _, own := errors.AsType[*faultError](err); errors.Is(err, errRole) || connect.CodeOf(err) == connect.CodePermissionDenied {
		status = http.StatusForbidden
	} else if own || connect.CodeOf(err) == connect.CodeNotFound {
		status = http.StatusNotFound
	} else {
		p.Health.Texts = append(p.Health.Texts, p.T("Reload the page to try again."))
		p.Health.More = p.Status.Problems[:min(maxProblems, len(p.Status.Problems))] // one of them is the likely cause
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	c.render(w, "error.html", p)
}

func (c *Console) page(w http.ResponseWriter, r *http.Request, u user) {
	p, file, err := c.show(r.Context(), u, r.URL.Path, r.URL.Query(), langOf(r))
	if err != nil {
		c.renderError(w, p, err)
		return
	}
	if k, err := r.Cookie(saidCookie); err == nil {
		if text, err := url.QueryUnescape(k.Value); err == nil && p.Said == "" {
			p.Said = text
		}
		setResultCookie(w, "")
	}
	c.render(w, file, p)
}

// render buffers the whole page before writing it, so that a template error does not leave half a page.
func (c *Console) render(w http.ResponseWriter, file string, p page) {
	p.Tasks = c.taskBarOf(p)
	var b strings.Builder
	if err := c.pages.ExecuteTemplate(&b, file, p); err != nil {
		c.Log.Error("cannot render a page", zap.String("template", file), zap.Error(err))
		http.Error(w, "this page cannot be rendered: see the log of clusterd", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write([]byte(b.String())) // fails only if the browser has disconnected
}

var functions = template.FuncMap{
	"sign": func(kind string) template.HTML {
		return template.HTML(`<svg class="sign ` + kind + `" aria-hidden="true"><use href="#sign-` + kind +
			`"/></svg>`) //nolint:gosec // kind is a word of this program
	},
	"size":    func(bytes int64) string { return unbroken(quantity.Text(bytes)) },
	"mib":     func(mib uint64) string { return unbroken(quantity.Text(int64(mib) << 20)) },
	"meaning": meaningOf,
	// The page's script converts this to the browser's time zone.
	"clock": func(ms int64) string { return time.UnixMilli(ms).Format("2006-01-02 15:04:05 MST") },
	"iso":   func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) },
	"percent": func(part, whole int64) int64 {
		if whole <= 0 {
			return 0
		}
		return min(100, part*100/whole)
	},
	"join":      strings.Join,
	"sentence":  sentence,
	"whole":     whole,
	"factValue": factValue,
	"prose":     prose,
	"dict": func(pairs ...any) map[string]any {
		out := map[string]any{}
		for i := 0; i+1 < len(pairs); i += 2 {
			out[fmt.Sprint(pairs[i])] = pairs[i+1]
		}
		return out
	},
}

func escape(text string) string { return url.QueryEscape(text) }

// unbroken keeps a figure and its unit on one line.
func unbroken(text string) string { return strings.ReplaceAll(text, " ", "\u00a0") }
