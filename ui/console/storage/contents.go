package storage

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/message"
	"quorate/ui/console/kit"
)

// showContents adds the panel that says what fills a volume.
func showContents(a kit.Request, v *apipb.VolumeInfo) {
	p := kit.Panel{
		ID: "contents", Title: a.T("What fills it"), Search: a.T("Name"), Subject: v.Name,
		Columns: a.Headings("Name", "State", "Used", "Of that, checkpoints", "Size of the disks"),
	}
	client := apipbconnect.NewSpaceServiceClient(a.Server.TransportOf(a.User), "http://clusterd")
	read := kit.CachedCostly(a.Server, a.User, v.Name, func(ctx context.Context) (*apipb.VolumeContentsResponse, error) {
		return kit.Message(client.VolumeContents(ctx, connect.NewRequest(&apipb.VolumeContentsRequest{Volume: v.Name})))
	})
	switch {
	case read.Err != nil:
		p.Facts = []kit.PanelFact{{Name: a.T("Used"), Value: kit.PanelCell{Sign: "risk", Text: a.T("This cannot be read: %s", read.Err)}}}
	case !read.Known:
		p.Facts = []kit.PanelFact{{Name: a.T("Used"), Value: kit.TextCell(a.T("The files are being measured."))}}
	default:
		p.Empty = a.T("The volume is empty.")
		p.Facts = []kit.PanelFact{{Name: a.T("Promised by thin disks"), Value: promisedCell(a.Page, v, read.Value.Promised)}}
	}
	if unread := read.Value.GetUnreadVolumes(); len(unread) > 0 {
		missing := a.T("The VMs on %s are not known now, so disks that they have here are not in that sum.", strings.Join(unread, ", "))
		p.Facts = append(p.Facts, kit.PanelFact{Name: a.T("Not counted"), Value: kit.PanelCell{Sign: "risk", Text: missing}})
	}
	groups := map[string]*apipb.GroupInfo{}
	for _, g := range a.Status.Groups {
		groups[g.Name] = g
	}
	words := func(c *apipb.VolumeContent) []string { return []string{c.Name, contentCell(a.Page, c).Text} }
	kit.ShowPaged(a, p, withUnlistedGroups(read.Value.GetContents(), a.Status.Groups, v.Name), words,
		func(c *apipb.VolumeContent) kit.PanelRow {
			var state kit.PanelCell
			if g := groups[c.Name]; g != nil && c.Kind == "vm" {
				state = a.StateCell(g.State, message.Text{})
			}
			if c.Kind == unmeasured {
				state = a.StateCell(groups[c.Name].State, message.Text{})
				return kit.PanelRow{ID: "vm" + c.Name, Cells: []kit.PanelCell{a.NameCell(c.Name), state, {}, {}, {}}}
			}
			return kit.PanelRow{ID: c.Kind + c.Name, Cells: []kit.PanelCell{
				contentCell(a.Page, c), state, kit.SizeCell(c.Used), sizeUnlessZero(c.Checkpoints), sizeUnlessZero(c.Promised),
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

func promisedCell(p *kit.Page, v *apipb.VolumeInfo, promised int64) kit.PanelCell {
	cell := kit.SizeCell(promised)
	if v.Size > 0 && promised > v.Size {
		cell.Sign = "risk"
		cell.Detail = p.T("That is more than the volume's %s. If its VMs fill the volume, they pause.", kit.Unbroken(message.SizeText(v.Size)))
	}
	return cell
}

func contentCell(p *kit.Page, c *apipb.VolumeContent) kit.PanelCell {
	switch c.Kind {
	case "vm":
		return kit.PanelCell{Text: c.Name, Link: "/machine?name=" + kit.Escape(c.Name)}
	case "template":
		return kit.PanelCell{Text: c.Name, Link: "/machine?name=" + kit.Escape(c.Name), Detail: p.T("Template")}
	case "trash":
		return kit.PanelCell{Text: p.T("Trash"), Link: "/trash"}
	case "media":
		return kit.PanelCell{Text: p.T("Media"), Link: "/media"}
	}
	return kit.PanelCell{Text: c.Name, Detail: p.T("other files")}
}

func sizeUnlessZero(bytes int64) kit.PanelCell {
	if bytes == 0 {
		return kit.PanelCell{}
	}
	return kit.PanelCell{Text: kit.Unbroken(kit.DiskSizeText(bytes))}
}
