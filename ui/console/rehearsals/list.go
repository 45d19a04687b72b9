package rehearsals

import (
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

func listPage(a kit.Request) error {
	res, err := kit.Message(Client(a.Server, a.User).RehearsalList(a.Ctx, connect.NewRequest(&apipb.RehearsalListRequest{})))
	if err != nil {
		return err
	}
	a.Health = kit.Health{Sign: "vms", Title: a.T("Rehearsals"), Texts: []string{
		a.T("A rehearsal boots the VMs of another hypervisor from their files, which it neither copies nor changes."),
	}}
	a.OfferButtons(a.Opener("import", a.T("Rehearse an import"), "rehearse", "yes"))
	p := kit.Panel{
		ID: "reports", Title: a.T("Reports"), Columns: a.Headings("Rehearsal", "State", "VMs", "Started", "Node", "Requested by"),
		Empty: a.T("There are none."), Search: a.T("Node or user"), Notes: []string{a.T("A report is kept for up to 30 days.")},
	}
	for _, node := range res.SilentNodes {
		p.Faults = append(p.Faults, a.T("%s does not respond, so some of its reports may be missing.", node))
	}
	words := func(r *apipb.Rehearsal) []string { return []string{r.Node, r.By} }
	kit.ShowPaged(a, p, res.Rehearsals, words, func(r *apipb.Rehearsal) kit.PanelRow {
		return kit.PanelRow{ID: strconv.FormatUint(r.Id, 10), Buttons: []kit.Opener{nextStep(a, r)}, Cells: []kit.PanelCell{
			{Text: a.T("Rehearsal %d", r.Id), Link: Path(r.Id)},
			a.StateCell(r.State, r.CodedReason.Text(r.Reason)),
			countCell(a.Page, r),
			{AtMs: r.BegunMs},
			kit.TextCell(r.Node),
			kit.TextCell(r.By),
		}}
	})
	return nil
}

func countCell(p *kit.Page, r *apipb.Rehearsal) (c kit.PanelCell) {
	if !r.Unavailable {
		c.Text = strconv.Itoa(int(r.Total))
	}
	if r.Failed > 0 {
		c.Detail = p.T("failed or stopped: %d", r.Failed)
	}
	return c
}
