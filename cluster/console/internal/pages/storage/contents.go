package storage

import (
	"context"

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
		ID: "contents", Title: a.T("What fills it"), Search: a.T("Name"), Empty: a.T("The volume is empty."),
		Columns: a.Headings("Name", "State", "Used", "Of that, checkpoints", "Size of the disks"),
	}
	client := apipbconnect.NewSpaceServiceClient(a.Server.TransportOf(a.User), "http://clusterd")
	read := ui.CachedCostly(a.Server, a.User, v.Name, func(ctx context.Context) (*apipb.VolumeContentsResponse, error) {
		return ui.Message(client.VolumeContents(ctx, connect.NewRequest(&apipb.VolumeContentsRequest{Volume: v.Name})))
	})
	switch {
	case read.Err != nil:
		p.Empty = a.T("This cannot be read: %s", read.Err)
	case !read.Known:
		p.Empty = a.T("The files are being measured.")
	default:
		p.Facts = []ui.PanelFact{{Name: a.T("Promised by thin disks"), Value: promisedCell(a.Page, v, read.Value.Promised)}}
	}
	groups := map[string]*apipb.GroupInfo{}
	for _, g := range a.Status.Groups {
		groups[g.Name] = g
	}
	words := func(c *apipb.VolumeContent) []string { return []string{c.Name, contentCell(a.Page, c).Text} }
	ui.ShowPaged(a, p, read.Value.GetContents(), words, func(c *apipb.VolumeContent) ui.PanelRow {
		var state ui.PanelCell
		if g := groups[c.Name]; g != nil && c.Kind == "vm" {
			state = a.StateCell(g.State, message.Text{})
		}
		return ui.PanelRow{ID: c.Kind + c.Name, Cells: []ui.PanelCell{
			contentCell(a.Page, c), state, ui.SizeCell(c.Used), sizeUnlessZero(c.Checkpoints), sizeUnlessZero(c.Promised),
		}}
	})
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
