package events

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// failoversPage lists the latest failovers.
func failoversPage(a kit.Request) error {
	p := kit.Panel{
		ID: "failovers", Title: a.T("Failovers"), Columns: a.Headings("Node", "Time", "VMs and services", "Longest outage", "Reason"),
		Empty: a.T("When a node fails, the cluster records here how long each step of the failover took."),
	}
	all := kit.ReadPart(a, &p, kit.Service.FailoverList, &apipb.FailoverListRequest{}).GetFailovers()
	for _, f := range slices.Backward(all) {
		var slowest *apipb.FailoverPartInfo
		for _, part := range f.Parts {
			if part.Part == "whole" && part.TookMs >= slowest.GetTookMs() {
				slowest = part
			}
		}
		id := strconv.FormatUint(f.Id, 10)
		p.Rows = append(p.Rows, kit.PanelRow{ID: id, Cells: []kit.PanelCell{
			{Text: f.Node, Link: "/failover?id=" + id},
			{AtMs: f.FoundMs},
			kit.NumberCell(f.Count), tookCell(a.Page, slowest),
			{Reason: f.CodedReason.Text(f.Reason)},
		}})
	}
	a.Health = kit.Health{Sign: "failover", Title: a.T("%d failovers are recorded.", len(all))}
	a.RetractIfUnread(p)
	a.ShowPanels(p)
	return nil
}

// tookCell shows the duration of a phase, and its target.
func tookCell(p *kit.Page, part *apipb.FailoverPartInfo) kit.PanelCell {
	if part == nil {
		return kit.PanelCell{}
	}
	c := kit.TextCell(p.SpanText(part.TookMs))
	if part.TargetMs > 0 {
		c.Detail = p.T("target: %s", p.SpanText(part.TargetMs))
		if part.TookMs > part.TargetMs {
			c.Sign = "risk"
		}
	}
	return c
}

// failoverPage shows the trace of one failover.
func failoverPage(a kit.Request) error {
	res, err := kit.ReadNow(a, kit.Service.FailoverList, &apipb.FailoverListRequest{})
	i := slices.IndexFunc(res.GetFailovers(), func(f *apipb.FailoverInfo) bool { return strconv.FormatUint(f.Id, 10) == a.Query.Get("id") })
	if i < 0 {
		return cmp.Or(err, i18n.Fault("there is no failover %q among the latest ones", a.Query.Get("id")))
	}
	f := res.Failovers[i]
	took := func(phase, group string) kit.PanelCell {
		i := slices.IndexFunc(f.Parts, func(p *apipb.FailoverPartInfo) bool { return p.Part == phase && p.Group == group })
		if i < 0 {
			return kit.PanelCell{}
		}
		return tookCell(a.Page, f.Parts[i])
	}
	a.Health = kit.Health{
		Sign: "failover", Title: a.T("The failover from %s", f.Node),
		Texts: []string{i18n.Sentence(a.ReportedText(f.CodedReason.Text(f.Reason)))},
	}
	phases := kit.Panel{ID: "phases", Title: a.T("The failed node"), Facts: []kit.PanelFact{
		{Name: a.T("Last response"), Value: kit.PanelCell{AtMs: f.HeardMs}},
		{Name: a.T("Until a new leader was elected"), Value: took("arbitrate", "")},
		{Name: a.T("Until it was declared failed"), Value: took("detect", "")},
		{Name: a.T("Until it was fenced"), Value: took("fence", "")},
	}, Notes: []string{a.T("The same as a command:") + fmt.Sprintf(" `clusterctl failover show %d`", f.Id)}}
	for _, proof := range f.Proofs {
		phases.Facts = append(phases.Facts,
			kit.PanelFact{Name: a.T("Proof"), Value: kit.PanelCell{AtMs: proof.AtMs, Reason: proof.CodedText.Text(proof.Text)}})
	}
	groups := kit.Panel{
		ID: "groups", Title: a.T("VMs and services"), Columns: a.Headings("Name", "New owner", "Choice of the node", "Startup", "Whole outage"),
		Empty: a.T("Nothing ran there."),
	}
	for _, g := range f.Groups {
		whole := took("whole", g.Name)
		if g.OnlineMs == 0 {
			whole.Reason = message.Plain(g.Standing)
		}
		groups.Rows = append(groups.Rows, kit.PanelRow{
			ID: g.Name, Cells: []kit.PanelCell{a.NameCell(g.Name), a.NameCell(g.To), took("place", g.Name), took("start", g.Name), whole},
		})
	}
	if more := int(f.Count) - len(f.Groups); more > 0 {
		groups.Notes = []string{a.T("and %d more", more)}
	}
	a.ShowPanels(phases, groups)
	return nil
}
