package console

import (
	"cmp"
	"slices"
	"strings"
)

// place is a page in the navigation.
type place struct {
	path  string
	name  phrase
	opens func(page) bool // nil if every user may open the page
	// below lists the pages that belong to this one, such as the page of one item of a list.
	below []string
}

// sections lists the places by section. The first place that a user can open leads to its section.
var sections = []struct {
	name   phrase
	places []place
}{
	{say("Summary"), []place{{path: "/", name: say("Summary")}}},
	{say("VMs"), []place{
		{path: "/machines", name: say("VMs"), below: []string{"/machine", "/screen", "/serial"}},
		{path: "/media", name: say("Media")},
		{path: "/placement", name: say("Placement"), opens: page.ReadsCluster},
		{path: "/migrations", name: say("Migrations")},
		{path: "/trash", name: say("Trash")},
	}},
	{say("Services"), []place{{path: "/groups", name: say("Services"), opens: page.ReadsCluster, below: []string{"/group"}}}},
	{say("Nodes"), []place{
		{path: "/nodes", name: say("Nodes"), opens: page.ReadsCluster, below: []string{"/node"}},
		{path: "/fencing", name: say("Fencing"), opens: page.ReadsCluster},
	}},
	{say("Storage"), []place{
		{path: "/storage", name: say("Storage"), opens: page.ReadsCluster, below: []string{"/volume"}},
		{path: "/san", name: say("SAN"), opens: page.ReadsCluster},
	}},
	{say("Networks"), []place{{path: "/networks", name: say("Networks"), opens: page.ReadsCluster}}},
	{say("Backups"), []place{
		{path: "/backups", name: say("Backups")},
		{path: "/points", name: say("Restore points")},
		{path: "/replicas", name: say("Replicas"), below: []string{"/replica"}},
	}},
	{say("Events"), []place{
		{path: "/events", name: say("Events"), below: []string{"/event"}},
		{path: "/tasks", name: say("Tasks"), below: []string{"/job"}},
		{path: "/failovers", name: say("Failovers"), opens: page.ReadsCluster, below: []string{"/failover"}},
		{path: "/notifications", name: say("Notifications"), opens: page.ReadsCluster},
	}},
	{say("Cluster"), []place{
		{path: "/settings", name: say("Settings"), opens: page.ReadsCluster},
		{path: "/maintenance", name: say("Maintenance"), opens: page.ReadsCluster, below: []string{"/what-if"}},
		{path: "/users", name: say("Users"), opens: page.Administers, below: []string{"/user"}},
	}},
}

// menuItem is a link in the navigation: a section with its pages, or a page.
type menuItem struct {
	Path, Name string
	Current    bool
	Pages      []menuItem // empty if the section has only one
}

// Navigation returns the sections with the pages that the user can open.
func (p page) Navigation() (out []menuItem) {
	here, _, _ := strings.Cut(cmp.Or(p.section, p.Path), "?")
	for _, s := range sections {
		item := menuItem{Name: s.name.in(p.Lang)}
		for _, to := range s.places {
			if views[patternOf(to.path)].make == nil || to.opens != nil && !to.opens(p) {
				continue
			}
			current := here == to.path || slices.Contains(to.below, here)
			item.Path, item.Current = cmp.Or(item.Path, to.path), item.Current || current
			item.Pages = append(item.Pages, menuItem{Path: to.path, Name: to.name.in(p.Lang), Current: current})
		}
		if len(item.Pages) == 1 {
			item.Pages = nil
		}
		if item.Path != "" {
			out = append(out, item)
		}
	}
	return out
}

// mayOpen reports whether the user may open a page. A page that is in no section checks that itself.
func (p page) mayOpen(path string) bool {
	for _, s := range sections {
		for _, to := range s.places {
			if to.path == path || slices.Contains(to.below, path) {
				return to.opens == nil || to.opens(p)
			}
		}
	}
	return true
}
