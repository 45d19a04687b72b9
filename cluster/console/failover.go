package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"quorate/cluster/api/apipb"
)

// failoversPage lists the latest failovers.
func failoversPage(a viewRequest) error {
	p := panel{
		ID: "failovers", Title: a.T("Failovers"), Columns: a.headings("Node", "Time", "VMs and services", "Longest outage", "Reason"),
		Empty: a.T("When a node fails, the cluster records here how long each step of the failover took."),
	}
	all := readPart(a, &p, service.FailoverList, &apipb.FailoverListRequest{}).GetFailovers()
	for _, f := range slices.Backward(all) {
		var slowest *apipb.FailoverPartInfo
		for _, part := range f.Parts {
			if part.Part == "whole" && part.TookMs >= slowest.GetTookMs() {
				slowest = part
			}
		}
		id := strconv.FormatUint(f.Id, 10)
		p.Rows = append(p.Rows, panelRow{ID: id, Cells: []panelCell{
			{Text: f.Node, Link: "/failover?id=" + id}, {AtMs: f.FoundMs}, numberCell(f.Count), a.tookCell(slowest), {Reason: f.Reason},
		}})
	}
	a.Health = health{Sign: "well", Title: a.T("%d failovers are recorded.", len(all))}
	a.showPanels(p)
	return nil
}

// tookCell shows the duration of a phase, and its target.
func (p page) tookCell(part *apipb.FailoverPartInfo) panelCell {
	if part == nil {
		return panelCell{}
	}
	c := textCell(p.spanText(part.TookMs))
	if part.TargetMs > 0 {
		c.Detail = p.T("target: %s", p.spanText(part.TargetMs))
		if part.TookMs > part.TargetMs {
			c.Sign = "risk"
		}
	}
	return c
}

// failoverPage shows the trace of one failover.
func failoverPage(a viewRequest) error {
	res, err := readNow(a, service.FailoverList, &apipb.FailoverListRequest{})
	i := slices.IndexFunc(res.GetFailovers(), func(f *apipb.FailoverInfo) bool { return strconv.FormatUint(f.Id, 10) == a.q.Get("id") })
	if i < 0 {
		return cmp.Or(err, fault("there is no failover %q among the latest ones", a.q.Get("id")))
	}
	f := res.Failovers[i]
	took := func(phase, group string) panelCell {
		i := slices.IndexFunc(f.Parts, func(p *apipb.FailoverPartInfo) bool { return p.Part == phase && p.Group == group })
		if i < 0 {
			return panelCell{}
		}
		return a.tookCell(f.Parts[i])
	}
	a.Health = health{Sign: "well", Title: a.T("The failover from %s", f.Node), Texts: []string{sentence(a.reportedText(f.Reason))}}
	phases := panel{ID: "phases", Title: a.T("The failed node"), Facts: []panelFact{
		{a.T("Last response"), panelCell{AtMs: f.HeardMs}},
		{a.T("Until a new leader was elected"), took("arbitrate", "")},
		{a.T("Until it was declared failed"), took("detect", "")},
		{a.T("Until it was fenced"), took("fence", "")},
	}, Notes: []string{a.T("The same as a command:") + fmt.Sprintf(" `clusterctl failover show %d`", f.Id)}}
	for _, proof := range f.Proofs {
		phases.Facts = append(phases.Facts, panelFact{a.T("Proof"), panelCell{AtMs: proof.AtMs, Reason: proof.Text}})
	}
	groups := panel{
		ID: "groups", Title: a.T("VMs and services"), Columns: a.headings("Name", "New owner", "Choice of the node", "Startup", "Whole outage"),
		Empty: a.T("Nothing ran there."),
	}
	for _, g := range f.Groups {
		whole := took("whole", g.Name)
		if g.OnlineMs == 0 {
			whole.Reason = g.Standing
		}
		groups.Rows = append(groups.Rows, panelRow{
			ID: g.Name, Cells: []panelCell{a.nameCell(g.Name), a.nameCell(g.To), took("place", g.Name), took("start", g.Name), whole},
		})
	}
	if more := int(f.Count) - len(f.Groups); more > 0 {
		groups.Notes = []string{a.T("and %d more", more)}
	}
	a.showPanels(phases, groups)
	return nil
}
