package configuration

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// clusterSettingsPage shows the settings of the cluster as a whole.
func clusterSettingsPage(a kit.Request) error {
	c := a.Status.Cluster
	a.Health = a.WorstOrHeading("settings", a.T("The settings of %s", c.Name), "quorum", "witness")
	general := kit.Panel{
		ID: "cluster", Title: a.T("Cluster"),
		Buttons: []kit.Opener{
			a.Opener("cluster", a.T("Change")), a.Opener("settings-backup", a.T("Save the settings")),
			a.Opener("settings-restore", a.T("Restore the settings")), a.OpenerWithoutQuorum("support-archive", a.T("Support archive")),
			a.Opener("cluster-destroy", a.T("Destroy")),
		},
		Facts: []kit.PanelFact{
			{Name: a.T("Name"), Value: kit.TextCell(c.Name)},
			{Name: a.T("Address"), Value: kit.TextCell(cmp.Or(c.Address, a.T("none")))},
			{Name: a.T("Sensitivity"), Value: kit.PanelCell{Text: a.Word(a.Status.Profile.GetName()), Detail: leaseText(a.Page)}},
			{
				Name:  a.T("Database format"),
				Value: kit.PanelCell{Text: fmt.Sprint(c.Format), Reason: message.Plain(strings.Join(c.FormatWaits, "; "))},
			},
		},
	}
	if c.FormatReachable > c.Format {
		a.OfferButtons(a.Opener("upgrade", a.T("Upgrade the database")))
	}
	a.ShowPanels(general, quorumPanel(a), serversPanel(a), upsPanel(a), certificatePanel(a), cpuModelPanel(a), trustPanel(a))
	return nil
}

func leaseText(p *kit.Page) string {
	if ms := p.Status.Profile.GetLeaseMs(); ms > 0 {
		return p.T("a node may be silent for %s", p.SpanText(ms))
	}
	return ""
}

func quorumPanel(a kit.Request) kit.Panel {
	q := a.Status.Quorum
	p := kit.Panel{
		ID: "quorum", Title: a.T("Quorum"), Buttons: []kit.Opener{a.Opener("quorum", a.T("Change"))},
		Columns: a.Headings("Name", "Has a vote", "State"),
		Facts: []kit.PanelFact{
			{Name: a.T("Mode"), Value: kit.TextCell(a.Word(q.GetMode()))},
			{Name: a.T("Votes"), Value: kit.PanelCell{
				Text: a.T("%d of %d votes are present, and %d are needed.", q.GetHave(), q.GetTotal(), q.GetNeeded()), Detail: a.Margin(),
			}},
			{Name: a.T("Leader"), Value: a.NameCell(q.GetLeader())},
		},
	}
	if a.Status.Stale {
		p.Buttons = []kit.Opener{a.OpenerWithoutQuorum("quorum-force", a.T("Force the quorum"))}
	}
	for _, v := range q.GetVotes() {
		state := kit.PanelCell{Sign: "well", Text: a.T("is present")}
		if !v.Here {
			state = kit.PanelCell{Sign: "bad", Text: a.T("is missing")}
		}
		name := a.NameCell(v.Name)
		name.Detail = v.Site
		p.Rows = append(p.Rows,
			kit.PanelRow{ID: v.Name, Cells: []kit.PanelCell{name, {Text: a.YesIf(v.Vote), Reason: v.CodedWhy.Text(v.Why)}, state}})
	}
	return p
}

func cpuModelPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "cpu", Title: a.T("CPU model of VMs"), Columns: a.Headings("Node", "CPU", "Best model that it supports")}
	res := kit.ReadPart(a, &p, kit.Service.ClusterCpu, &apipb.ClusterCpuRequest{})
	if res == nil {
		return p
	}
	model := kit.TextCell(res.Model)
	if res.Auto {
		model.Detail = a.T("automatic: the best that all nodes support")
	}
	var waiting []string
	for _, m := range res.Machines {
		if m.Waits {
			waiting = append(waiting, m.Name)
		}
	}
	p.Notes = []string{a.T("The model is the set of CPU features that a guest sees. A VM can migrate only to nodes that support its model.")}
	p.Buttons = []kit.Opener{a.Opener("cpu-model", a.T("Change"))}
	p.Facts = []kit.PanelFact{
		{Name: a.T("Default model for VMs"), Value: model},
		{Name: a.T("Best model that all nodes support"), Value: kit.PanelCell{Text: res.Baseline, Reason: message.Plain(res.WhyNone)}},
		{Name: a.T("VMs that change model at their next start"), Value: kit.TextCell(a.SomeOf(waiting))},
	}
	for _, n := range res.Nodes {
		best := kit.TextCell(n.Most)
		if len(n.LacksOfSet) > 0 {
			best.Sign, best.Detail = "risk", a.T("lacks features of the default model: %s", a.SomeOf(n.LacksOfSet))
		}
		p.Rows = append(p.Rows, kit.PanelRow{
			ID: n.Name, Cells: []kit.PanelCell{a.NameCell(n.Name), {Text: n.Processor, Detail: n.Accelerator}, best},
		})
	}
	return p
}

func trustPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "trust", Title: a.T("Certificate authority"), Buttons: []kit.Opener{a.Opener("trust-rotate", a.T("Replace"))}}
	res := kit.ReadPart(a, &p, kit.Service.TrustShow, &apipb.TrustShowRequest{})
	for _, ca := range res.GetAuthorities() {
		name := a.T("Trusted since")
		if ca.Shown {
			name = a.T("In use since")
		}
		if ca.SinceMs == 0 {
			name = a.T("Fingerprint")
		}
		p.Facts = append(p.Facts, kit.PanelFact{Name: name, Value: kit.PanelCell{AtMs: ca.SinceMs, Detail: "SHA-256 " + ca.Fingerprint}})
	}
	var signers []string
	for _, n := range res.GetNodes() {
		if n.Signs {
			signers = append(signers, n.Name)
		}
		if n.Fault != "" {
			p.Facts = append(p.Facts, kit.PanelFact{Name: n.Name, Value: kit.PanelCell{Sign: "risk", Reason: message.Plain(n.Fault)}})
		}
	}
	p.Facts = append(p.Facts, kit.PanelFact{Name: a.T("Nodes with its key"), Value: kit.TextCell(a.SomeOf(signers))},
		kit.PanelFact{Name: a.T("Waits"), Value: kit.PanelCell{Reason: message.Plain(strings.Join(res.GetWaits(), "; "))}})
	return p
}

var setCluster = kit.Wizard{
	Edits: true,
	Title: "Change the cluster", Intro: "If you change the address, open the console at the new one afterwards.",
	Back: kit.BackTo("/settings"),
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		zone := kit.TimeZoneField(a.Status.Cluster.TimeZone)
		if zone.Value == "" {
			zone.Picker = "" // which would choose one, also for a user who changes something else
		}
		return []kit.Field{
			{Name: "name", Label: "Name", Kind: "text", Must: true, Value: a.Status.Cluster.Name},
			{Name: "ip", Label: "Address", Hint: "One of the nodes has it. Empty: none.", Kind: "text", Value: a.Status.Cluster.Address},
			zone,
			{
				Name: "sensitivity", Label: "Sensitivity", Hint: "How soon a silent node is declared failed.", Kind: "choice",
				Options: append([]kit.Option{{Text: a.T("as it is")}}, a.WordOptions("fast", "normal", "wan")...),
			},
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		c, r := a.Status.Cluster, &apipb.ClusterSetRequest{Sensitivity: in.Get("sensitivity")}
		ip := ""
		if in.Get("ip") != c.Address {
			r.Ip, ip = new(in.Get("ip")), cmp.Or(in.Get("ip"), "none")
		}
		if in.Get("name") != c.Name {
			r.Name = in.Get("name")
		}
		if in.Get("zone") != c.TimeZone {
			r.TimeZone = in.Get("zone")
		}
		if r.Name+ip+r.Sensitivity+r.TimeZone == "" {
			return kit.Plan{}, kit.ErrNoChange
		}
		return kit.Plan{
			Title: a.T("Change %s?", c.Name),
			Command: kit.Clusterctl("cluster set").With("--ip", ip).With("--sensitivity", r.Sensitivity).With("--name", r.Name).
				With("--time-zone", r.TimeZone),
			Run: kit.Calling(kit.Service.ClusterSet, r, kit.SettingsChanged),
			Facts: []kit.Fact{
				{Name: a.T("Name"), Text: r.Name},
				{Name: a.T("Address"), Text: ip},
				{Name: a.T("Sensitivity"), Text: a.Word(r.Sensitivity)},
				{Name: a.T("Time zone"), Text: r.TimeZone},
			},
		}, nil
	},
}

var setClusterCPU = kit.Wizard{
	Title: "CPU model of VMs", Intro: "A VM gets the model at its next start, and can migrate only to nodes that support it.",
	AtOnce: true, Edits: true, Back: kit.BackTo("/settings"),
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		res, err := kit.ReadNow(a, kit.Service.ClusterCpu, &apipb.ClusterCpuRequest{})
		models, current := []kit.Option{{Value: "auto", Text: a.T("automatic: the best that all nodes support")}}, "auto"
		if res.GetSet() && !res.Auto {
			current = res.Model
		}
		for _, m := range append(res.GetModels(), "host", current) {
			if !(kit.Field{Options: models}).Offers(m) {
				models = append(models, kit.Option{Value: m, Text: m})
			}
		}
		return []kit.Field{
			kit.Choose(kit.Field{Name: "model", Label: "Model", Value: current}, models...),
			{Name: "force", Label: "Even if a node does not support it", Kind: "tick"},
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.ClusterCpuSetRequest{Model: in.Get("model"), Force: in.Ticked("force")}
		return kit.Plan{
			Title: a.T("Use %s?", r.Model), Command: kit.Clusterctl("cluster cpu set", r.Model).When(r.Force, "--force"),
			Run: kit.Calling(kit.Service.ClusterCpuSet, r, kit.SettingsChanged),
		}, nil
	},
}

var upgradeCluster = kit.Wizard{
	Title: "Upgrade the database", Intro: "The features of the installed version become available.", Back: kit.BackTo("/settings"),
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		c := a.Status.Cluster
		if c.FormatReachable <= c.Format {
			return kit.Plan{}, i18n.Fault("the database has the newest format that all nodes support")
		}
		warning := a.T("Afterwards no node can go back to an earlier version.")
		losesWayBack := func(n *apipb.NodeInfo) bool {
			return n.PreviousImage != nil && n.PreviousImage.Format < c.FormatReachable
		}
		if slices.ContainsFunc(a.Status.Nodes, losesWayBack) {
			warning += " " + a.T("This closes the way back to the previous image.")
		}
		return kit.Plan{
			Title:   a.T("Raise the format from %d to %d?", c.Format, c.FormatReachable),
			Warning: warning, Command: kit.Clusterctl("cluster upgrade"),
			Run: kit.Calling(kit.Service.ClusterUpgrade, &apipb.ClusterUpgradeRequest{}, i18n.Say("The database was upgraded.")),
		}, nil
	},
}
