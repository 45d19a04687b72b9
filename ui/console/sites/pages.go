package sites

import (
	"cmp"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

func replicaNamed(s *apipb.StatusResponse, machine string) (*apipb.ReplicaInfo, error) {
	i := slices.IndexFunc(s.Replicas, func(r *apipb.ReplicaInfo) bool { return strings.EqualFold(r.Machine, machine) })
	if i < 0 {
		return nil, i18n.Fault("the VM %q is not replicated", machine)
	}
	return s.Replicas[i], nil
}

// replicasPage lists the replicated VMs and the other clusters.
func replicasPage(a kit.Request) error {
	all := a.Status.Replicas
	a.Health = a.Worst(a.T("%d VMs are replicated.", len(all)), "replica", "peer")
	if len(a.Status.Peers) > 0 {
		a.OfferButtons(a.Opener("replicate", a.T("Replicate a VM")))
	}
	if slices.ContainsFunc(all, func(r *apipb.ReplicaInfo) bool { return r.Role != "primary" }) {
		a.OfferButtons(a.Opener("site-failover", a.T("Fail several VMs over")))
	}
	kit.ShowPaged(a, kit.Panel{
		ID: "replicas", Title: a.T("Replicas"), Columns: a.Headings("VM", "Direction", "State", "Lag"), Search: a.T("VM or cluster"),
		Empty: a.T("A replica is a copy of a VM in a cluster at another site, at most a few minutes old."),
	}, all, func(r *apipb.ReplicaInfo) []string { return []string{r.Machine, r.Peer} }, func(r *apipb.ReplicaInfo) kit.PanelRow {
		return kit.PanelRow{ID: r.Machine, Buttons: replicaButtons(a, r), Cells: []kit.PanelCell{
			{Text: r.Machine, Link: "/replica?name=" + kit.Escape(r.Machine)},
			kit.TextCell(directionText(a.Page, r)), a.StateCell(r.State, r.CodedDetail.Text(r.Detail)),
			lagCell(a.Page, r),
		}}
	})
	if a.ReadsCluster() {
		a.ShowPanels(peersPanel(a))
	}
	return nil
}

func directionText(p *kit.Page, r *apipb.ReplicaInfo) string {
	if r.Role == "primary" {
		return p.T("sent to %s", r.Peer)
	}
	return p.T("received from %s", r.Peer)
}

func lagCell(p *kit.Page, r *apipb.ReplicaInfo) kit.PanelCell {
	if r.Point == "" {
		return kit.PanelCell{}
	}
	return kit.TextCell(p.SpanText(max(1, r.LagMs/1000) * 1000))
}

func replicaButtons(a kit.Request, r *apipb.ReplicaInfo) []kit.Opener {
	failover := a.Opener("replica-failover", a.T("Fail over"), "name", r.Machine)
	switch {
	case r.Role != "primary":
		return []kit.Opener{failover, a.Opener("replica-test", a.T("Test"), "name", r.Machine)}
	case r.State == "conflict" || kit.GroupNamed(a.Status, r.Machine) == nil: // the latter after an interrupted failover
		return []kit.Opener{failover}
	}
	return []kit.Opener{a.Opener("replica-sync", a.T("Replicate now"), "name", r.Machine)}
}

func peersPanel(a kit.Request) kit.Panel {
	p := kit.Panel{
		ID: "peers", Title: a.T("Other clusters"), Columns: a.Headings("Cluster", "State", "VMs", "Bandwidth", "Volume"),
		Empty:   a.T("This cluster is not paired with another one."),
		Buttons: []kit.Opener{a.Opener("peer-enroll", a.T("Invite a cluster")), a.Opener("peer-add", a.T("Accept an invitation"))},
	}
	for _, peer := range a.Status.Peers {
		row := kit.PanelRow{ID: peer.Name, Cells: []kit.PanelCell{
			{Text: peer.Name, Detail: a.SomeOf(peer.Addresses), Link: kit.NeedsPath("peer", peer.Name)},
			kit.TextCell(a.T("reachable")),
			kit.TextCell(a.T("%d sent, %d received", peer.Sent, peer.Received)), kit.TextCell(a.LimitText(peer.Bandwidth)),
			kit.TextCell(peer.Volume),
		}}
		if peer.Silent != "" {
			row.Cells[1] = kit.PanelCell{Sign: "risk", Text: a.T("is unreachable"), Reason: peer.CodedSilent.Text(peer.Silent)}
		}
		if peer.Unconfirmed {
			row.Buttons = []kit.Opener{a.Opener("peer-confirm", a.T("Let the VMs start"), "peer", peer.Name)}
		}
		if len(a.Status.Volumes) > 1 {
			row.Buttons = append(row.Buttons, a.Opener("peer-volume", a.T("Move to another volume"), "peer", peer.Name))
		}
		row.Buttons = append(row.Buttons,
			a.Opener("peer", a.T("Change"), "peer", peer.Name), a.Opener("peer-remove", a.T("Remove"), "peer", peer.Name))
		p.Rows = append(p.Rows, row)
	}
	return p
}

// replicaPage shows the replication of one VM, and at the standby its restore points.
func replicaPage(a kit.Request) error {
	r, err := replicaNamed(a.Status, a.Query.Get("name"))
	if err != nil {
		return err
	}
	a.Health = kit.Health{Sign: cmp.Or(kit.SignOf(r.State), "well"), Title: a.T("%s is replicated from %s.", r.Machine, r.Peer)}
	facts := kit.Panel{ID: "replication", Title: a.T("Replication"), Facts: []kit.PanelFact{
		{Name: a.T("VM"), Value: a.NameCell(r.Machine)},
		{Name: a.T("State"), Value: a.StateCell(r.State, r.CodedDetail.Text(r.Detail))},
		{Name: a.T("Lag"), Value: lagCell(a.Page, r)},
		{Name: a.T("Latest restore point"), Value: kit.PanelCell{AtMs: r.PointMs}},
		{Name: a.T("Every"), Value: kit.TextCell(a.SpanText(r.EveryMs))},
		{Name: a.T("Keep"), Value: kit.TextCell(a.SpanText(r.KeepMs))},
	}}
	if r.Role == "primary" {
		a.Health.Title = a.T("%s is replicated to %s.", r.Machine, r.Peer)
		facts.Buttons = []kit.Opener{a.Opener("replicate", a.T("Change"), "replica", r.Machine)}
		facts.Notes = []string{a.T("To fail the VM over or back to %s, or to test its replica, use the console of that cluster.", r.Peer)}
	}
	facts.Buttons = append(facts.Buttons, a.Opener("replica-disable", a.T("End the replication"), "name", r.Machine))
	a.OfferButtons(replicaButtons(a, r)...)
	a.Explain(r.Machine, "replica")
	a.ShowPanels(facts)
	if r.Role == "primary" {
		return nil
	}
	p := kit.Panel{
		ID: "points", Title: a.T("Restore points"), Columns: a.Headings("Time", "Consistency", "Stored"), Empty: a.T("There are none."),
	}
	for _, point := range slices.Backward(kit.ReadPart(a, &p, kit.Service.ReplicaPoints, &apipb.ReplicaRequest{Machine: r.Machine}).
		GetPoints()) {
		p.Rows = append(p.Rows, kit.PanelRow{
			ID: point.Id, Cells: []kit.PanelCell{
				{AtMs: point.AtMs}, kit.TextCell(consistencyText(a.Page, point.Consistency)), kit.SizeCell(point.Stored),
			},
			Buttons: []kit.Opener{a.Opener("replica-test", a.T("Test"), "name", r.Machine, "point", point.Id)},
		})
	}
	a.ShowPanels(p)
	return nil
}

func consistencyText(p *kit.Page, consistency string) string {
	switch consistency {
	case "frozen":
		return p.T("consistent file systems")
	case "off":
		return p.T("the VM was off")
	}
	return p.T("as after a power failure")
}
