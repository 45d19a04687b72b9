package storage

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/message"
	"quorate/internal/quantity"
)

// showContents adds the panel that says what fills a volume.
func showContents(a ui.Request, v *apipb.VolumeInfo) {
	p := ui.Panel{
		ID: "contents", Title: a.T("What fills it"), Search: a.T("Name"), Subject: v.Name,
		Columns: a.Headings("Name", "State", "Used", "Of that, checkpoints", "Size of the disks"),
	}
	client := apipbconnect.NewSpaceServiceClient(a.Server.TransportOf(a.User), "http://clusterd")
	read := ui.CachedCostly(a.Server, a.User, v.Name, func(ctx context.Context) (*apipb.VolumeContentsResponse, error) {
		return ui.Message(client.VolumeContents(ctx, connect.NewRequest(&apipb.VolumeContentsRequest{Volume: v.Name})))
	})
	switch {
	case read.Err != nil:
		p.Facts = []ui.PanelFact{{Name: a.T("Used"), Value: ui.PanelCell{Sign: "risk", Text: a.T("This cannot be read: %s", read.Err)}}}
	case !read.Known:
		p.Facts = []ui.PanelFact{{Name: a.T("Used"), Value: ui.TextCell(a.T("The files are being measured."))}}
	default:
		p.Empty = a.T("The volume is empty.")
		p.Facts = []ui.PanelFact{{Name: a.T("Promised by thin disks"), Value: promisedCell(a.Page, v, read.Value.Promised)}}
	}
	if unread := read.Value.GetUnreadVolumes(); len(unread) > 0 {
		missing := a.T("The VMs on %s are not known now, so disks that they have here are not in that sum.", strings.Join(unread, ", "))
		p.Facts = append(p.Facts, ui.PanelFact{Name: a.T("Not counted"), Value: ui.PanelCell{Sign: "risk", Text: missing}})
	}
	groups := map[string]*apipb.GroupInfo{}
	for _, g := range a.Status.Groups {
		groups[g.Name] = g
	}
	words := func(c *apipb.VolumeContent) []string { return []string{c.Name, contentCell(a.Page, c).Text} }
	ui.ShowPaged(a, p, withUnlistedGroups(read.Value.GetContents(), a.Status.Groups, v.Name), words, func(c *apipb.VolumeContent) ui.PanelRow {
		var state ui.PanelCell
		if g := groups[c.Name]; g != nil && c.Kind == "vm" {
			state = a.StateCell(g.State, message.Text{})
		}
		if c.Kind == unmeasured {
			state = a.StateCell(groups[c.Name].State, message.Text{})
			return ui.PanelRow{ID: "vm" + c.Name, Cells: []ui.PanelCell{a.NameCell(c.Name), state, {}, {}, {}}}
		}
		return ui.PanelRow{ID: c.Kind + c.Name, Cells: []ui.PanelCell{
			contentCell(a.Page, c), state, ui.SizeCell(c.Used), sizeUnlessZero(c.Checkpoints), sizeUnlessZero(c.Promised),
		}}
	})
}

// unmeasured is the kind of a VM or service that the cluster's database has on the volume, and that the measure lacks.
const unmeasured = "unmeasured"

// withUnlistedGroups adds the services of a volume to its contents, and its VMs while it cannot be measured.
func withUnlistedGroups(contents []*apipb.VolumeContent, groups []*apipb.GroupInfo, volume string) []*apipb.VolumeContent {
	listed := map[string]bool{}
	for _, c := range contents {
		listed[c.Name] = listed[c.Name] || c.Kind == "vm"
	}
	contents = slices.Clip(contents) // other requests share it
	for _, g := range groups {
		if g.Volume == volume && !listed[g.Name] {
			contents = append(contents, &apipb.VolumeContent{Kind: unmeasured, Name: g.Name})
		}
	}
	return contents
}

func promisedCell(p *ui.Page, v *apipb.VolumeInfo, promised int64) ui.PanelCell {
	cell := ui.SizeCell(promised)
	if v.Size > 0 && promised > v.Size {
		cell.Sign = "risk"
		cell.Detail = p.T("That is more than the volume's %s. If its VMs fill the volume, they pause.", ui.Unbroken(quantity.Text(v.Size)))
	}
	return cell
}

func contentCell(p *ui.Page, c *apipb.VolumeContent) ui.PanelCell {
	switch c.Kind {
	case "vm":
		return ui.PanelCell{Text: c.Name, Link: "/machine?name=" + ui.Escape(c.Name)}
	case "template":
		return ui.PanelCell{Text: c.Name, Link: "/machine?name=" + ui.Escape(c.Name), Detail: p.T("Template")}
	case "trash":
		return ui.PanelCell{Text: p.T("Trash"), Link: "/trash"}
	case "media":
		return ui.PanelCell{Text: p.T("Media"), Link: "/media"}
	}
	return ui.PanelCell{Text: c.Name, Detail: p.T("other files")}
}

func sizeUnlessZero(bytes int64) ui.PanelCell {
	if bytes == 0 {
		return ui.PanelCell{}
	}
	return ui.PanelCell{Text: ui.Unbroken(ui.DiskSizeText(bytes))}
}
