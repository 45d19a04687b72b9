package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

type groupsView struct {
	list[*apipb.GroupInfo]
	Groups []groupRow
}

// groups renders the list of groups that are not VMs.
func groups(a viewRequest) error {
	v := &groupsView{list: listed(a, slices.DeleteFunc(slices.Clone(a.Status.Groups), isMachine), a.wordsOf)}
	for _, g := range v.Rows {
		row := groupRow{GroupInfo: g}
		switch {
		case g.State == "offline" && g.Type != cluster.TypeCluster:
			row.Acts = []act{groupAct(g, "group-start", a.T("Start"))}
		case g.State == "online" && g.MigratingTo == "" && g.Type != cluster.TypeCluster && len(a.Status.Nodes) > 1:
			row.Acts = []act{groupAct(g, "give", a.T("Move"))}
		}
		v.Groups = append(v.Groups, row)
	}
	a.Health = a.worst(a.T("%d services", v.All), "group")
	a.offer("group")
	a.View = v
	return nil
}

type groupView struct {
	Resources panel
	Policy    *panel
	Runs      bool
	Places    []*apipb.NodeVerdict // the nodes on which the group could run, or why not
	Notes     []string
	Events    []*apipb.Event
}

func group(a viewRequest) (err error) {
	g := groupNamed(a.Status, a.q.Get("name"))
	if g == nil {
		return fault("there is no service %q", a.q.Get("name"))
	}
	v := &groupView{Resources: a.resourcesPanel(g), Policy: a.groupPolicyPanel(g)}
	if why, _ := a.why(g.Name); why != nil { // the page is useful without it
		v.Runs, v.Notes = g.State == "online", why.Notes
		v.Places = slices.DeleteFunc(append([]*apipb.NodeVerdict{{Node: why.Best, Why: why.Why}}, why.Nodes...),
			func(n *apipb.NodeVerdict) bool { return n.Node == "" || n.Node == g.Owner && v.Runs })
	}
	a.Health = health{Sign: cmp.Or(signOf(g.State), "well"), Title: strings.TrimSuffix(g.Name+": "+a.Word(g.State)+", "+g.Owner, ", ") + "."}
	if g.State == "online" {
		a.Health.Title = a.T("%s runs on %s.", g.Name, g.Owner)
	}
	if g.Detail != "" {
		a.Health.Texts = []string{sentence(a.reportedText(g.Detail))}
	}
	switch {
	case g.Type == cluster.TypeCluster: // the cluster's own group cannot be stopped or moved
	case g.MigratingTo != "":
		a.Health.Sign, a.Health.Title = "busy", a.T("%s moves to %s.", g.Name, g.MigratingTo)
	case g.State == "offline":
		a.Health.Title = a.T("%s is off.", g.Name)
		a.Health.Acts = []act{groupAct(g, "group-start", a.T("Start"))}
		a.Health.Acts[0].First = true
		a.offerButtons(a.opener("group-remove", a.T("Remove"), "name", g.Name))
	default:
		a.Health.Acts = append(moves(a.page, g, "give", a.T("Move to the best node"), a.T("Move to %s")), groupAct(g, "group-stop", a.T("Stop")))
	}
	a.explain(g.Name, "group")
	v.Events, err = a.history(g.Name)
	a.View = v
	return err
}

func (a viewRequest) resourcesPanel(g *apipb.GroupInfo) panel {
	p := panel{ID: "res", Title: a.T("Resources"), Columns: a.headings("Resource", "State", "Settings"), Empty: a.T("There are none.")}
	if g.Type == cluster.TypeCluster && a.Status.Cluster.Address != "" {
		p.Empty = a.T("It has the address of the cluster, %s.", a.Status.Cluster.Address)
	}
	if g.Type == cluster.TypeCluster || isMachine(g) {
		return p
	}
	for _, f := range resourceForms {
		p.Buttons = append(p.Buttons, a.opener("resource", f.button.in(a.Lang), "name", g.Name, "type", f.kind))
	}
	add := clusterctl("resource add", g.Name).String()
	p.RootOnly = []fact{
		{a.T("Add a systemd unit:"), add + " NAME --type service unit=nginx.service"},
		{a.T("Add an OCF agent:"), add + " NAME --type ocf agent=heartbeat:pgsql"},
	}
	for _, r := range g.Resources {
		var settings []string
		for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
			settings = append(settings, name+"="+r.Settings[name])
		}
		row := panelRow{
			ID: r.Name, Cells: []panelCell{{Text: r.Name, Detail: r.Type}, a.stateCell(r.State, r.Detail), textCell(strings.Join(settings, " "))},
			Buttons: []form{a.opener("resource", a.T("Change"), "name", g.Name, "resource", r.Name)},
		}
		if len(r.Needs) > 0 {
			row.Cells[2].Detail = a.T("depends on %s", strings.Join(r.Needs, ", "))
		}
		if g.State == "offline" {
			row.Buttons = append(row.Buttons, a.opener("resource-remove", a.T("Remove"), "name", g.Name, "resource", r.Name))
		}
		p.Rows = append(p.Rows, row)
	}
	return p
}

// groupPolicyPanel returns nil for the cluster's own group, which has no policy.
func (a viewRequest) groupPolicyPanel(g *apipb.GroupInfo) *panel {
	policy := g.Policy
	if policy == nil || isMachine(g) {
		return nil
	}
	priority, limit := policy.Priority, a.T("no limit")
	for _, o := range a.priorityOptions() {
		if o.Value == priority {
			priority = o.Text
		}
	}
	if policy.MaxFailovers > 0 {
		limit = a.T("%d of %d within %s", policy.Failovers, policy.MaxFailovers, a.spanText(policy.FailoverPeriodMs))
	}
	return &panel{
		ID: "policy", Title: a.T("Failover policy"), Buttons: []form{a.opener("group-policy", a.T("Change"), "name", g.Name)},
		Facts: []panelFact{
			{a.T("Priority"), textCell(priority)},
			{a.T("Preferred nodes"), textCell(a.someOf(policy.Preferred))},
			{a.T("Possible nodes"), textCell(cmp.Or(a.someOf(policy.Possible), a.Word("all")))},
			{a.T("Failback"), textCell(a.Word(policy.Failback))},
			{a.T("Failovers"), textCell(limit)},
			{a.T("Starts after"), textCell(a.someOf(policy.After))},
			{a.T("Placement rules"), textCell(a.someOf(policy.Rules))},
		},
	}
}
