package storage

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// needsPage shows what needs an object, and what it needs. Each of those leads to its own such page.
func needsPage(a kit.Request) error {
	r, removals := &apipb.NeedsShowRequest{Kind: a.Query.Get("kind"), Name: a.Query.Get("name")}, a.Server.RemovalClient(a.User)
	found := kit.Cached(a.Server, a.User, r.Kind+"/"+r.Name, func(ctx context.Context, _ kit.Service) (*apipb.NeedsShowResponse, error) {
		return kit.Message(removals.NeedsShow(ctx, connect.NewRequest(r)))
	})
	a.Health = kit.Health{Sign: "volume", Title: a.T("Dependencies of %s", r.Name)}
	users := objectPanel(a, "needed-by", a.T("Needed by"), found.Value.GetNeededBy())
	switch unreadable := found.Value.GetUnreadable(); {
	case found.Err != nil:
		users.Faults = []string{a.T("This cannot be read: %s", found.Err)}
	case !found.Known:
		users.Faults = []string{a.T("The volumes have not responded yet.")}
	case len(unreadable) > 0:
		users.Faults = []string{a.T("Not readable now") + ": " + strings.Join(unreadable, ", ")}
	}
	a.ShowPanels(users, objectPanel(a, "needs", a.T("It needs"), found.Value.GetNeeds()))
	return nil
}

func objectPanel(a kit.Request, id, title string, objects []*apipb.ObjectInfo) kit.Panel {
	p := kit.Panel{ID: id, Title: title, Columns: a.Headings("Name", "Type"), Empty: a.T("There are none.")}
	for _, o := range objects {
		name := kit.PanelCell{Text: o.Name}
		switch o.Kind {
		case "template":
			name.Link = kit.NeedsPath("vm", o.Name)
		case "vm", "volume", "disk", "portal", "image", "network", "target", "point", "peer", "directory", "node":
			name.Link = kit.NeedsPath(o.Kind, o.Name)
		}
		p.Rows = append(p.Rows, kit.PanelRow{ID: o.Kind + "/" + o.Name, Cells: []kit.PanelCell{name, kit.TextCell(kindText(a, o.Kind))}})
	}
	return p
}

// kindText translates the kind of an object or of an item of a drain.
func kindText(a kit.Request, kind string) string {
	text, known := map[string]string{
		"vm": a.T("VM"), "template": a.T("Template"), "volume": a.T("Volume"), "disk": a.T("Disk"), "portal": a.T("Portal"),
		"image": a.T("Image"), "network": a.T("Network"), "target": a.T("Target"), "point": a.T("Restore point"), "peer": a.T("Peer"),
		"directory": a.T("Directory"), "node": a.T("Node"), "trash": a.T("In the trash"), "group": a.T("Service"), "witness": a.T("Witness"),
		"schedule": a.T("Schedule"), "replica": a.T("Replica"), "replicas": a.T("Replicas from"), "user": a.T("User"), "file": a.T("File"),
	}[kind]
	if !known {
		return kind
	}
	return text
}
