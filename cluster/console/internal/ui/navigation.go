package ui

import (
	"cmp"
	"slices"
	"strings"

	"quorate/cluster/console/internal/i18n"
)

// place is a page in the navigation.
type place struct {
	path  string
	name  i18n.Phrase
	opens func(Page) bool // nil if every user may open the page
	// below lists the pages that belong to this one, such as the page of one item of a list.
	below []string
}

// sections lists the places by section. The first place that a user can open leads to its section.
var sections = []struct {
	name   i18n.Phrase
	icon   string
	places []place
}{
	{i18n.Say("Summary"), "summary", []place{{path: "/", name: i18n.Say("Summary"), below: []string{"/promises"}}}},
	{i18n.Say("VMs"), "vms", []place{
		{path: "/machines", name: i18n.Say("VMs"), below: []string{"/machine", "/screen", "/serial"}},
		{path: "/media", name: i18n.Say("Media")},
		{path: "/placement", name: i18n.Say("Placement"), opens: Page.ReadsCluster},
		{path: "/migrations", name: i18n.Say("Migrations")},
		{path: "/trash", name: i18n.Say("Trash")},
	}},
	{i18n.Say("Services"), "service", []place{
		{path: "/groups", name: i18n.Say("Services"), opens: Page.ReadsCluster, below: []string{"/group"}},
	}},
	{i18n.Say("Nodes"), "node", []place{
		{path: "/nodes", name: i18n.Say("Nodes"), opens: Page.ReadsCluster, below: []string{"/node"}},
		{path: "/fencing", name: i18n.Say("Fencing"), opens: Page.ReadsCluster},
	}},
	{i18n.Say("Storage"), "volume", []place{
		{path: "/storage", name: i18n.Say("Storage"), opens: Page.ReadsCluster, below: []string{"/volume"}},
		{path: "/san", name: i18n.Say("SAN"), opens: Page.ReadsCluster},
	}},
	{i18n.Say("Networks"), "network", []place{{path: "/networks", name: i18n.Say("Networks"), opens: Page.ReadsCluster}}},
	{i18n.Say("Backups"), "backup", []place{
		{path: "/backups", name: i18n.Say("Backups")},
		{path: "/points", name: i18n.Say("Restore points")},
		{path: "/replicas", name: i18n.Say("Replicas"), below: []string{"/replica"}},
	}},
	{i18n.Say("Events"), "events", []place{
		{path: "/events", name: i18n.Say("Events"), below: []string{"/event"}},
		{path: "/record", name: i18n.Say("Record")},
		{path: "/tasks", name: i18n.Say("Tasks"), below: []string{"/job"}},
		{path: "/failovers", name: i18n.Say("Failovers"), opens: Page.ReadsCluster, below: []string{"/failover"}},
		{path: "/notifications", name: i18n.Say("Notifications"), opens: Page.ReadsCluster},
		{path: "/record-settings", name: i18n.Say("Retention and syslog"), opens: Page.ReadsCluster},
	}},
	{i18n.Say("Cluster"), "settings", []place{
		{path: "/settings", name: i18n.Say("Settings"), opens: Page.ReadsCluster},
		{path: "/maintenance", name: i18n.Say("Maintenance"), opens: Page.ReadsCluster, below: []string{"/what-if"}},
		{path: "/users", name: i18n.Say("Users"), opens: Page.Administers, below: []string{"/user"}},
	}},
}

// MenuItem is a link in the navigation: a section with its pages, or a page.
type MenuItem struct {
	Path, Name string
	Icon       string // of a section
	Current    bool
	Pages      []MenuItem // empty if the section has only one
}

// IsOpen reports whether the page to which a section leads is the current one.
func (m MenuItem) IsOpen() bool { return m.Current && (m.Pages == nil || m.Pages[0].Current) }

// Navigation returns the sections with the pages that the user can open.
func (p Page) Navigation() (out []MenuItem) {
	here, _, _ := strings.Cut(cmp.Or(p.section, p.Path), "?")
	for _, s := range sections {
		item := MenuItem{Name: s.name.In(p.Lang), Icon: s.icon}
		for _, to := range s.places {
			if to.opens != nil && !to.opens(p) {
				continue
			}
			current := here == to.path || slices.Contains(to.below, here)
			item.Path, item.Current = cmp.Or(item.Path, to.path), item.Current || current
			item.Pages = append(item.Pages, MenuItem{Path: to.path, Name: to.name.In(p.Lang), Current: current})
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
func (p Page) mayOpen(path string) bool {
	for _, s := range sections {
		for _, to := range s.places {
			if to.path == path || slices.Contains(to.below, path) {
				return to.opens == nil || to.opens(p)
			}
		}
	}
	return true
}
