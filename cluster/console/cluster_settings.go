package console

import (
	"cmp"
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
)

// clusterSettingsPage shows the settings of the cluster as a whole.
func clusterSettingsPage(a viewRequest) error {
	c := a.Status.Cluster
	a.Health = a.worst(a.T("The settings of %s", c.Name), "quorum", "witness")
	general := panel{
		ID: "cluster", Title: a.T("Cluster"), Buttons: []form{a.opener("cluster", a.T("Change"))},
		Facts: []panelFact{
			{a.T("Name"), textCell(c.Name)},
			{a.T("Address"), textCell(cmp.Or(c.Address, a.T("none")))},
			{a.T("Sensitivity"), panelCell{Text: a.Word(a.Status.Profile.GetName()), Detail: a.leaseText()}},
			{a.T("Database format"), panelCell{Text: fmt.Sprint(c.Format), Reason: strings.Join(c.FormatWaits, "; ")}},
		},
		RootOnly: []fact{
			{a.T("Save these settings to a file:"), "clusterctl cluster backup FILE"},
			{a.T("Restore them:"), "clusterctl cluster restore FILE"},
			{a.T("Collect the logs of all nodes:"), "clusterctl log collect FILE"},
			{a.T("Dissolve the cluster:"), "clusterctl cluster destroy"},
		},
	}
	if c.FormatReachable > c.Format {
		a.offerButtons(a.opener("upgrade", a.T("Upgrade the database")))
	}
	a.showPanels(general, a.quorumPanel(), a.cpuModelPanel(), a.trustPanel())
	return nil
}

func (p page) leaseText() string {
	if ms := p.Status.Profile.GetLeaseMs(); ms > 0 {
		return p.T("a node may be silent for %s", p.spanText(ms))
	}
	return ""
}

func (a viewRequest) quorumPanel() panel {
	q := a.Status.Quorum
	p := panel{
		ID: "quorum", Title: a.T("Quorum"), Buttons: []form{a.opener("quorum", a.T("Change"))},
		Columns: a.headings("Name", "Has a vote", "State"),
		Facts: []panelFact{
			{a.T("Mode"), textCell(q.GetMode())},
			{a.T("Votes"), panelCell{
				Text: a.T("%d of %d votes are present, and %d are needed.", q.GetHave(), q.GetTotal(), q.GetNeeded()), Detail: a.margin(),
			}},
			{a.T("Leader"), a.nameCell(q.GetLeader())},
		},
		RootOnly: []fact{{a.T("Continue without the nodes that are permanently lost:"), "clusterctl quorum force"}},
	}
	for _, v := range q.GetVotes() {
		state := textCell(a.T("is there"))
		if !v.Here {
			state = panelCell{Sign: "bad", Text: a.T("is missing")}
		}
		name := a.nameCell(v.Name)
		name.Detail = v.Site
		p.Rows = append(p.Rows, panelRow{ID: v.Name, Cells: []panelCell{name, {Text: a.yesIf(v.Vote), Reason: v.Why}, state}})
	}
	return p
}

func (a viewRequest) cpuModelPanel() panel {
	p := panel{ID: "cpu", Title: a.T("CPU model of VMs"), Columns: a.headings("Node", "CPU", "Best model")}
	res := readPart(a, &p, service.ClusterCpu, &apipb.ClusterCpuRequest{})
	if res == nil {
		return p
	}
	model := textCell(res.Model)
	if res.Auto {
		model.Detail = a.T("the best that all nodes support")
	}
	var waiting []string
	for _, m := range res.Machines {
		if m.Waits {
			waiting = append(waiting, m.Name)
		}
	}
	p.Buttons = []form{a.opener("cpu-model", a.T("Change"))}
	p.Facts = []panelFact{
		{a.T("Model"), model},
		{a.T("All nodes support"), panelCell{Text: res.Baseline, Reason: res.WhyNone}},
		{a.T("Get it at their next start"), textCell(a.someOf(waiting))},
	}
	for _, n := range res.Nodes {
		best := textCell(n.Most)
		if len(n.LacksOfSet) > 0 {
			best.Sign, best.Detail = "risk", a.T("lacks %s", a.someOf(n.LacksOfSet))
		}
		p.Rows = append(p.Rows, panelRow{ID: n.Name, Cells: []panelCell{a.nameCell(n.Name), {Text: n.Processor, Detail: n.Accelerator}, best}})
	}
	return p
}

func (a viewRequest) trustPanel() panel {
	p := panel{ID: "trust", Title: a.T("Certificate authority"), RootOnly: []fact{{a.T("Replace it:"), "clusterctl trust rotate"}}}
	res := readPart(a, &p, service.TrustShow, &apipb.TrustShowRequest{})
	for _, ca := range res.GetAuthorities() {
		name := a.T("Trusted since")
		if ca.Shown {
			name = a.T("In use since")
		}
		p.Facts = append(p.Facts, panelFact{name, panelCell{AtMs: ca.SinceMs, Detail: "SHA-256 " + ca.Fingerprint}})
	}
	var signers []string
	for _, n := range res.GetNodes() {
		if n.Signs {
			signers = append(signers, n.Name)
		}
		if n.Fault != "" {
			p.Facts = append(p.Facts, panelFact{n.Name, panelCell{Sign: "risk", Reason: n.Fault}})
		}
	}
	p.Facts = append(p.Facts, panelFact{a.T("Nodes with its key"), textCell(a.someOf(signers))},
		panelFact{a.T("Waits"), panelCell{Reason: strings.Join(res.GetWaits(), "; ")}})
	return p
}

var setCluster = wizard{
	title: "Change the cluster", intro: "If you change the address, open the console at the new one afterwards.", back: backTo("/settings"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		return []field{
			{Name: "name", Label: "Name", Kind: "text", Must: true, Value: a.Status.Cluster.Name},
			{Name: "ip", Label: "Address", Hint: "One of the nodes has it. Empty: none.", Kind: "text", Value: a.Status.Cluster.Address},
			{
				Name: "sensitivity", Label: "Sensitivity", Hint: "How soon a silent node is declared failed.", Kind: "choice",
				Options: append([]option{{Text: a.T("as it is")}}, a.wordOptions("fast", "normal", "wan")...),
			},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		c, r := a.Status.Cluster, &apipb.ClusterSetRequest{Sensitivity: in.get("sensitivity")}
		var commands []string
		ip := ""
		if in.get("ip") != c.Address {
			r.Ip, ip = new(in.get("ip")), cmp.Or(in.get("ip"), "none")
		}
		if ip+r.Sensitivity != "" {
			commands = append(commands, clusterctl("cluster set").with("--ip", ip).with("--sensitivity", r.Sensitivity).String())
		}
		if in.get("name") != c.Name {
			r.Name = in.get("name")
			commands = append(commands, clusterctl("cluster rename", r.Name).String())
		}
		if len(commands) == 0 {
			return plan{}, errNoChange
		}
		return plan{
			Title: a.T("Change %s?", c.Name), Command: strings.Join(commands, "\n"), run: calling(service.ClusterSet, r, settingsChanged),
			Facts: []fact{{a.T("Name"), r.Name}, {a.T("Address"), ip}, {a.T("Sensitivity"), a.Word(r.Sensitivity)}},
		}, nil
	},
}

var errNoChange = fault("no setting was changed")

var setClusterCPU = wizard{
	title: "CPU model of VMs", intro: "A VM gets the model at its next start, and can migrate only to nodes that support it.",
	atOnce: true, back: backTo("/settings"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		res, err := readNow(a, service.ClusterCpu, &apipb.ClusterCpuRequest{})
		models, current := []option{{Value: "auto", Text: a.T("the best that all nodes support")}}, "auto"
		if res.GetSet() && !res.Auto {
			current = res.Model
		}
		for _, m := range append(res.GetModels(), "host", current) {
			if !(field{Options: models}).offers(m) {
				models = append(models, option{Value: m, Text: m})
			}
		}
		return []field{
			choose(field{Name: "model", Label: "Model", Value: current}, models...),
			{Name: "force", Label: "Even if a node does not support it", Kind: "tick"},
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.ClusterCpuSetRequest{Model: in.get("model"), Force: in.ticked("force")}
		return plan{
			Title: a.T("Use %s?", r.Model), Command: clusterctl("cluster cpu set", r.Model).when(r.Force, "--force").String(),
			run: calling(service.ClusterCpuSet, r, settingsChanged),
		}, nil
	},
}

var upgradeCluster = wizard{
	title: "Upgrade the database", intro: "The features of the installed version become available.", back: backTo("/settings"),
	prepare: func(a viewRequest, _ input) (plan, error) {
		c := a.Status.Cluster
		if c.FormatReachable <= c.Format {
			return plan{}, fault("the database has the newest format that all nodes support")
		}
		return plan{
			Title:   a.T("Raise the format from %d to %d?", c.Format, c.FormatReachable),
			Warning: a.T("Afterwards no node can go back to an earlier version."), Command: command("cluster upgrade"),
			run: calling(service.ClusterUpgrade, &apipb.ClusterUpgradeRequest{}, say("The database was upgraded.")),
		}, nil
	},
}
