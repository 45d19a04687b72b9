package imports

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/kit"
)

func readEstate(a kit.Request) (*apipb.EstateInfo, error) {
	return kit.Message(clientOf(a).EstateShow(a.Ctx, connect.NewRequest(&apipb.EstateEmpty{})))
}

func estatePage(a kit.Request) error {
	p := kit.Panel{
		ID: "sources", Title: a.T("Sources"), Columns: a.Headings("Name", "Address", "Account"),
		Empty: a.T("Add the share or the host that has your VMs."),
	}
	show := func(_ kit.Service, ctx context.Context, r *connect.Request[apipb.EstateEmpty]) (*connect.Response[apipb.EstateInfo], error) {
		return clientOf(a).EstateShow(ctx, r)
	}
	info := kit.ReadPart(a, &p, show, &apipb.EstateEmpty{})
	a.Health = importHealth(a, info.GetImport())
	a.Offer("source-add")
	for _, s := range info.GetSources() {
		p.Rows = append(p.Rows, kit.PanelRow{
			ID:    s.Name,
			Cells: []kit.PanelCell{{Text: s.Name, Link: sourcePath(s.Name)}, {Text: s.Address, Detail: s.Fingerprint}, kit.TextCell(s.User)},
			Buttons: []kit.Opener{
				a.Opener("source-set", a.T("Change"), "source", s.Name), a.Opener("source-remove", a.T("Remove"), "source", s.Name),
			},
		})
	}
	a.ShowPanels(p)
	if run := info.GetImport(); run != nil {
		showImport(a, run)
	}
	return nil
}

func importHealth(a kit.Request, run *apipb.EstateImportInfo) kit.Health {
	switch run.GetState() {
	case "running":
		return kit.Health{Sign: "busy", Title: a.T("VMs are being imported from %s.", run.Source)}
	case "done":
		return kit.Health{Sign: "well", Title: a.T("The import from %s is complete.", run.Source)}
	case "failed":
		return kit.Health{Sign: "risk", Title: a.T("The import from %s is incomplete.", run.Source)}
	case "cancelled":
		return kit.Health{Sign: "vms", Title: a.T("The import from %s was cancelled.", run.Source)}
	}
	return kit.Health{
		Sign: "vms", Title: a.T("Import VMs from another hypervisor."),
		Texts: []string{a.T("A source is only read. You can boot its VMs here before you copy anything.")},
	}
}

func showImport(a kit.Request, run *apipb.EstateImportInfo) {
	p := kit.Panel{
		ID: "import", Title: a.T("Latest import"), Columns: a.Headings("VM", "State", "Volume", "Size"), Search: a.T("VM or volume"),
		Facts: []kit.PanelFact{
			{Name: a.T("Begun"), Value: kit.PanelCell{AtMs: run.BegunMs}},
			{Name: a.T("Ended at"), Value: kit.PanelCell{AtMs: run.EndedMs}},
			{Name: a.T("Reason"), Value: kit.PanelCell{Reason: run.CodedReason.Text(run.Reason)}},
			{Name: a.T("Node"), Value: kit.TextCell(run.Node)},
			{Name: a.T("Copied"), Value: kit.TextCell(message.SizeText(run.Copied) + " / " + message.SizeText(run.Total))},
		},
	}
	if run.RemainingMs > 0 {
		p.Facts = append(p.Facts, kit.PanelFact{Name: a.T("Time left"), Value: kit.TextCell(a.T("about %s", roughSpan(a, run.RemainingMs)))})
	}
	isLeft := func(item *apipb.EstateItemInfo) bool { return item.State == "waiting" || item.State == "failed" }
	if run.State == "running" {
		a.Offer("estate-cancel")
	} else if slices.ContainsFunc(run.Vms, isLeft) {
		a.Offer("estate-resume")
	}
	words := func(item *apipb.EstateItemInfo) []string {
		return []string{item.Name, item.Volume, itemState(a, item).Text}
	}
	kit.ShowPaged(a, p, run.Vms, words, func(item *apipb.EstateItemInfo) kit.PanelRow {
		return kit.PanelRow{
			ID: item.Id, Cells: []kit.PanelCell{a.NameCell(item.Name), itemState(a, item), a.NameCell(item.Volume), kit.SizeCell(item.Bytes)},
		}
	})
}

// roughSpan rounds a forecast up to whole minutes.
func roughSpan(a kit.Request, ms int64) string {
	minute := time.Minute.Milliseconds()
	return a.SpanText((ms + minute - 1) / minute * minute)
}

func itemState(a kit.Request, item *apipb.EstateItemInfo) kit.PanelCell {
	cell := kit.PanelCell{Text: a.T("not yet imported"), Reason: item.CodedReason.Text(item.Reason)}
	switch item.State {
	case "copying":
		cell.Sign, cell.Text = "busy", a.T("being copied")
	case "imported":
		cell.Sign, cell.Text = "well", a.T("imported")
	case "failed":
		cell.Sign, cell.Text = "bad", a.Word(item.State)
	}
	if item.Reason != "" && item.State != "failed" {
		cell.Sign = "risk"
	}
	return cell
}
