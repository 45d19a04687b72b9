package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
)

// sanPage lists the LUNs that this node sees, and the paths of all nodes to the disks.
func sanPage(a viewRequest) error {
	a.Health = a.worst(a.T("The SAN, as %s sees it", a.Node), "san-path", "path")
	a.offerButtons(a.opener("san-login", a.T("Log in to a portal")), a.opener("disk-add", a.T("Add all LUNs")))
	luns := panel{
		ID: "luns", Title: a.T("LUNs"), Columns: a.headings("LUN", "Size", "Content", "Disk"), Empty: a.T("This node sees no LUN."),
	}
	found := a.console.luns.get(a.User.rightsKey(), func(ctx context.Context) (*apipb.SanListResponse, error) {
		return message(a.console.nodeClient(a.User).SanList(ctx, connect.NewRequest(&apipb.SanListRequest{})))
	})
	if found.err != nil {
		luns.Faults = []string{a.T("This cannot be read: %s", found.err)}
	} else if !found.known || found.late {
		luns.Faults = []string{a.T("The SAN has not responded yet.")}
	}
	for _, t := range found.value.GetTargets() {
		if t.Error != "" {
			luns.Faults = append(luns.Faults, t.Iqn+": "+t.Error)
		}
		luns.Notes = append(luns.Notes, t.Withheld...)
		for _, l := range t.Luns {
			row := panelRow{ID: l.Url, Cells: []panelCell{{Text: l.Id, Detail: l.Url}, sizeCell(l.Size), {Reason: l.Holds}, {}}}
			if i := slices.IndexFunc(a.Status.Disks, func(d *apipb.DiskInfo) bool { return d.Id == l.Id }); i >= 0 {
				row.Cells[3] = textCell(a.Status.Disks[i].Name)
			} else {
				row.Buttons = []form{a.opener("disk-add", a.T("Add"), "lun", l.Url)}
			}
			luns.Rows = append(luns.Rows, row)
		}
	}
	if a.showPanels(luns); len(a.Status.SanPaths) == 0 {
		return nil
	}
	paths := panel{
		ID: "paths", Title: a.T("Paths"), Columns: a.headings("Disk", "Node", "Portal", "State"), Search: a.T("Disk, node or portal"),
	}
	showPaged(a, paths, a.Status.SanPaths, func(p *apipb.SanPathInfo) []string { return []string{p.Disk, p.Node, p.Portal, p.State} },
		func(p *apipb.SanPathInfo) panelRow {
			return panelRow{
				ID:    fmt.Sprint(p.Disk, p.Node, p.Portal),
				Cells: []panelCell{textCell(p.Disk), a.nameCell(p.Node), textCell(p.Portal), a.stateCell(p.State, p.Reason)},
			}
		})
	return nil
}

var logInToSAN = wizard{
	title: "Log in to a portal", back: backTo("/san"),
	intro: "This node logs in to the targets of an iSCSI portal. For the other nodes, open the console at their own addresses.",
	fields: func(_ viewRequest, in input) ([]field, error) {
		return append(sanSecretFields(in), []field{
			{Name: "portal", Label: "Portal", Hint: "As in 192.168.0.1:3260.", Kind: "text", Must: true},
			{Name: "target", Label: "iSCSI target", Hint: "Empty: all targets of the portal.", Kind: "text"},
			{Name: "user", Label: "CHAP user", Hint: "The next step asks for its secret.", Kind: "text", Advanced: true},
			{Name: "peer-user", Label: "CHAP user of the target", Hint: "For mutual CHAP.", Kind: "text", Advanced: true},
		}...), nil
	},
	prepare: prepareSANLogin,
}

func sanSecretFields(in input) (out []field) {
	if in.get("user") != "" {
		out = append(out, field{Name: "password", Label: "CHAP secret", Kind: "secret", Must: true})
	}
	if in.get("peer-user") != "" {
		out = append(out, field{Name: "peer-password", Label: "CHAP secret of the target", Kind: "secret", Must: true})
	}
	return out
}

func prepareSANLogin(a viewRequest, in input) (plan, error) {
	r, node := &apipb.SanLoginRequest{Portal: in.get("portal"), Target: in.get("target")}, a.console.nodeClient(a.User)
	p := plan{Title: a.T("Log %s in to %s?", a.Node, r.Portal)}
	if in.get("user")+in.get("peer-user") != "" {
		r.Chap = &apipb.Chap{
			User: in.get("user"), Password: in.secret("password"), PeerUser: in.get("peer-user"), PeerPassword: in.secret("peer-password"),
		}
	} else { // with CHAP, the discovery would need the secrets that the last step asks for
		res, err := message(node.SanDiscover(a.ctx, connect.NewRequest(&apipb.SanDiscoverRequest{Portal: r.Portal})))
		if err != nil {
			return p, err
		}
		for _, t := range res.Targets {
			var sizes []string
			for _, l := range t.Luns {
				sizes = append(sizes, quantity.Text(l.Size))
			}
			p.Facts = append(p.Facts, fact{a.T("iSCSI target"), t.Iqn + ": " + cmp.Or(t.Error, a.someOf(sizes))})
		}
	}
	p.Command = clusterctl("san login", r.Portal).with("--target", r.Target).
		with("--chap-user", r.Chap.GetUser()).when(r.Chap.GetUser() != "", "--chap-password-file FILE").
		with("--chap-peer-user", r.Chap.GetPeerUser()).when(r.Chap.GetPeerUser() != "", "--chap-peer-password-file FILE").String()
	p.run = func(ctx context.Context, _ service, _ func(phrase)) (outcome, error) {
		_, err := node.SanLogin(ctx, connect.NewRequest(r))
		return outcome{Text: say("%s has logged in to %s.", a.Node, r.Portal)}, err
	}
	return p, nil
}

var addDisks = wizard{
	title: "Add disks", intro: "A LUN that every node sees becomes a disk of the cluster. Its data is not changed.",
	back: backTo("/storage"), fields: carrying("lun"),
	prepare: func(a viewRequest, in input) (plan, error) {
		lun := in.get("lun")
		p := plan{Title: a.T("Add all LUNs that every node sees?"), Command: command("disk add")}
		if lun != "" {
			p = plan{Title: a.T("Add this LUN?"), Facts: []fact{{a.T("LUN"), lun}}, Command: clusterctl("disk add", lun).String()}
		}
		p.run = reporting(service.DiskAdd, &apipb.DiskAddRequest{Disk: lun}, func(res *apipb.DiskAddResponse) outcome {
			var added []string
			for _, d := range res.Added {
				added = append(added, d.Name)
			}
			end := outcome{Text: say("No disk was added.")}
			if len(added) > 0 {
				end.Text = say("Added: %s.", strings.Join(added, ", "))
			}
			for _, text := range res.Skipped {
				end.Facts = append(end.Facts, fact{a.T("Skipped"), a.reportedText(text)})
			}
			return end
		})
		return p, nil
	},
}
