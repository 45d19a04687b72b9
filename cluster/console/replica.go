package console

import (
	"cmp"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
)

func replicaNamed(s *apipb.StatusResponse, machine string) (*apipb.ReplicaInfo, error) {
	i := slices.IndexFunc(s.Replicas, func(r *apipb.ReplicaInfo) bool { return strings.EqualFold(r.Machine, machine) })
	if i < 0 {
		return nil, fault("the VM %q is not replicated", machine)
	}
	return s.Replicas[i], nil
}

// replicasPage lists the replicated VMs and the other clusters.
func replicasPage(a viewRequest) error {
	all := a.Status.Replicas
	a.Health = a.worst(a.T("%d VMs are replicated.", len(all)), "replica", "peer")
	if len(a.Status.Peers) > 0 {
		a.offerButtons(a.opener("replicate", a.T("Replicate a VM")))
	}
	if slices.ContainsFunc(all, func(r *apipb.ReplicaInfo) bool { return r.Role != "primary" }) {
		a.offerButtons(a.opener("site-failover", a.T("Fail several VMs over")))
	}
	showPaged(a, panel{
		ID: "replicas", Title: a.T("Replicas"), Columns: a.headings("VM", "Direction", "State", "Lag"), Search: a.T("VM or cluster"),
		Empty: a.T("A replica is a copy of a VM in a cluster at another site, at most a few minutes old."),
	}, all, func(r *apipb.ReplicaInfo) []string { return []string{r.Machine, r.Peer} }, func(r *apipb.ReplicaInfo) panelRow {
		return panelRow{ID: r.Machine, Buttons: a.replicaButtons(r), Cells: []panelCell{
			{Text: r.Machine, Link: "/replica?name=" + escape(r.Machine)}, textCell(a.direction(r)), a.stateCell(r.State, r.Detail), a.lagCell(r),
		}}
	})
	if a.ReadsCluster() {
		a.showPanels(a.peersPanel())
	}
	return nil
}

func (p page) direction(r *apipb.ReplicaInfo) string {
	if r.Role == "primary" {
		return p.T("sent to %s", r.Peer)
	}
	return p.T("received from %s", r.Peer)
}

func (p page) lagCell(r *apipb.ReplicaInfo) panelCell {
	if r.Point == "" {
		return panelCell{}
	}
	return textCell(p.spanText(max(1, r.LagMs/1000) * 1000))
}

func (a viewRequest) replicaButtons(r *apipb.ReplicaInfo) []form {
	failover := a.opener("replica-failover", a.T("Fail over"), "name", r.Machine)
	switch {
	case r.Role != "primary":
		return []form{failover, a.opener("replica-test", a.T("Test"), "name", r.Machine)}
	case r.State == "conflict" || groupNamed(a.Status, r.Machine) == nil: // the latter after an interrupted failover
		return []form{failover}
	}
	return []form{a.opener("replica-sync", a.T("Replicate now"), "name", r.Machine)}
}

func (a viewRequest) peersPanel() panel {
	p := panel{
		ID: "peers", Title: a.T("Other clusters"), Columns: a.headings("Cluster", "State", "VMs", "Bandwidth", "Volume"),
		Empty: a.T("This cluster is not paired with another one."),
		RootOnly: []fact{
			{a.T("In the other cluster, print an enrolment line:"), "clusterctl replica peer enroll"},
			{a.T("In this cluster, pair the two:"), "clusterctl replica peer add LINE"},
		},
	}
	for _, peer := range a.Status.Peers {
		row := panelRow{ID: peer.Name, Cells: []panelCell{
			{Text: peer.Name, Detail: a.someOf(peer.Addresses)},
			textCell(a.T("reachable")),
			textCell(a.T("%d sent, %d received", peer.Sent, peer.Received)), textCell(a.limitText(peer.Bandwidth)), textCell(peer.Volume),
		}}
		if peer.Silent != "" {
			row.Cells[1] = panelCell{Sign: "risk", Text: a.T("is unreachable"), Reason: peer.Silent}
		}
		if peer.Unconfirmed {
			row.Buttons = []form{a.opener("peer-confirm", a.T("Let the VMs start"), "peer", peer.Name)}
		}
		row.Buttons = append(row.Buttons,
			a.opener("peer", a.T("Change"), "peer", peer.Name), a.opener("peer-remove", a.T("Remove"), "peer", peer.Name))
		p.Rows = append(p.Rows, row)
	}
	return p
}

// replicaPage shows the replication of one VM, and at the standby its restore points.
func replicaPage(a viewRequest) error {
	r, err := replicaNamed(a.Status, a.q.Get("name"))
	if err != nil {
		return err
	}
	a.Health = health{Sign: cmp.Or(signOf(r.State), "well"), Title: a.T("%s is replicated from %s.", r.Machine, r.Peer)}
	facts := panel{ID: "replication", Title: a.T("Replication"), Facts: []panelFact{
		{a.T("VM"), a.nameCell(r.Machine)},
		{a.T("State"), a.stateCell(r.State, r.Detail)},
		{a.T("Lag"), a.lagCell(r)},
		{a.T("Latest restore point"), panelCell{AtMs: r.PointMs}},
		{a.T("Every"), textCell(a.spanText(r.EveryMs))},
		{a.T("Keep"), textCell(a.spanText(r.KeepMs))},
	}}
	if r.Role == "primary" {
		a.Health.Title = a.T("%s is replicated to %s.", r.Machine, r.Peer)
		facts.Buttons = []form{a.opener("replicate", a.T("Change"), "replica", r.Machine)}
		facts.Notes = []string{a.T("To fail the VM over or back to %s, or to test its replica, use the console of that cluster.", r.Peer)}
	}
	facts.Buttons = append(facts.Buttons, a.opener("replica-disable", a.T("End the replication"), "name", r.Machine))
	a.offerButtons(a.replicaButtons(r)...)
	a.explain(r.Machine, "replica")
	if a.showPanels(facts); r.Role == "primary" {
		return nil
	}
	p := panel{ID: "points", Title: a.T("Restore points"), Columns: a.headings("Time", "Consistency", "Stored"), Empty: a.T("There are none.")}
	for _, point := range slices.Backward(readPart(a, &p, service.ReplicaPoints, &apipb.ReplicaRequest{Machine: r.Machine}).GetPoints()) {
		p.Rows = append(p.Rows, panelRow{
			ID: point.Id, Cells: []panelCell{{AtMs: point.AtMs}, textCell(a.consistencyText(point.Consistency)), sizeCell(point.Stored)},
			Buttons: []form{a.opener("replica-test", a.T("Test"), "name", r.Machine, "point", point.Id)},
		})
	}
	a.showPanels(p)
	return nil
}

func (p page) consistencyText(consistency string) string {
	switch consistency {
	case "frozen":
		return p.T("the file systems were frozen")
	case "off":
		return p.T("the VM was off")
	}
	return p.T("as after a power failure")
}
