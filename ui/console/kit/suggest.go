package kit

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"quorate/ui/console/i18n"
)

// maxSuggestions limits the suggestions of each kind.
const maxSuggestions = 6

// suggestion is a link below the search field.
type suggestion struct{ Icon, Name, Detail, Path string }

// actionsWithoutSubject lists the wizards that the search suggests. The others begin on the page of their object.
var actionsWithoutSubject = []string{"machine", "import", "volume", "node", "drain", "validate", "schedule", "vnet", "rule", "user-add"}

// suggest sends the objects, pages and actions whose names contain what the user has typed.
func (s *Server) suggest(w http.ResponseWriter, r *http.Request, u User) {
	ctx, cancel := context.WithTimeout(r.Context(), PartTime)
	defer cancel()
	p := Page{Lang: i18n.LanguageOf(r), Node: s.Node, User: u}
	if _, err := s.NewViewRequest(ctx, &p, nil); err != nil {
		http.Error(w, i18n.ErrorText(p.Lang, err), http.StatusServiceUnavailable)
		return
	}
	typed := strings.ToLower(strings.TrimSpace(r.URL.Query().Get("find")))
	var found []suggestion
	for _, kind := range [][]suggestion{p.objectSuggestions(), p.actionSuggestions()} {
		found = append(found, bestOf(kind, typed)...)
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_ = s.templates.ExecuteTemplate(w, "suggestions", found) // fails only if the browser has disconnected
}

// bestOf returns the first matches: those that begin with the text, and then the others, each as people count.
func bestOf(all []suggestion, typed string) []suggestion {
	all = slices.DeleteFunc(all, func(s suggestion) bool { return !strings.Contains(strings.ToLower(s.Name+" "+s.Detail), typed) })
	rank := func(s suggestion) int {
		if strings.HasPrefix(strings.ToLower(s.Name), typed) {
			return 0
		}
		return 1
	}
	order := collate.New(language.Und, collate.Numeric, collate.IgnoreCase)
	slices.SortStableFunc(all, func(a, b suggestion) int { return cmp.Or(rank(a)-rank(b), order.CompareString(a.Name, b.Name)) })
	return all[:min(maxSuggestions, len(all))]
}

func (p Page) objectSuggestions() (all []suggestion) {
	for _, g := range p.Status.Groups {
		if IsMachine(g) {
			all = append(all, suggestion{"vms", g.Name, strings.Join(g.Guest.GetAddresses(), ", "), "/machine?name=" + Escape(g.Name)})
		} else if p.ReadsCluster() {
			all = append(all, suggestion{"service", g.Name, "", "/group?name=" + Escape(g.Name)})
		}
	}
	if !p.ReadsCluster() {
		return all
	}
	for _, n := range p.Status.Nodes {
		all = append(all, suggestion{"node", n.Name, "", "/node?name=" + Escape(n.Name)})
	}
	for _, v := range p.Status.Volumes {
		all = append(all, suggestion{"volume", v.Name, "", "/volume?name=" + Escape(v.Name)})
	}
	return all
}

func (p Page) actionSuggestions() []suggestion {
	byPath := map[string]suggestion{}
	for _, section := range p.Navigation() {
		for _, page := range append(section.Pages, section) {
			byPath[page.Path] = suggestion{Icon: section.Icon, Name: page.Name, Path: page.Path}
		}
	}
	for _, name := range actionsWithoutSubject {
		if form := p.Opener(name, p.T(p.Server.Wizards[name].Title)); form.Path != "" {
			byPath[form.Path] = suggestion{Icon: "plus", Name: form.Says + "…", Path: form.Path}
		}
	}
	return slices.Collect(maps.Values(byPath))
}
