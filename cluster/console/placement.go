package console

import (
	"cmp"
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
)

// placementPage shows the capacity of the nodes, the rules that keep VMs together or apart, and the load balancing.
func placementPage(a viewRequest) error {
	a.Health = a.worst(a.T("Where VMs run"), "reserve", "capacity")
	a.showPanels(a.capacityPanel(), a.quotasPanel(), a.rulesPanel(), a.balancePanel())
	return nil
}

func (a viewRequest) capacityPanel() panel {
	p := panel{ID: "capacity", Title: a.T("Capacity"), Columns: a.headings("Node", "State", "VMs", "Memory", "vCPUs")}
	info := readPart(a, &p, service.PlacementShow, &apipb.PlacementShowRequest{})
	if info == nil {
		return p
	}
	cpus := a.T("no limit")
	if info.CpuPercent > 0 {
		cpus = percent(float64(info.CpuPercent))
	}
	p.Buttons = []form{a.opener("placement", a.T("Change"))}
	p.Facts = []panelFact{
		{a.T("Memory for VMs"), textCell(percent(float64(info.MemoryPercent)))},
		{a.T("CPUs for VMs"), textCell(cpus)},
		{a.T("Nodes in reserve"), numberCell(info.Reserve)},
		{a.T("Refuse starts that use the reserve"), textCell(a.yesIf(info.Refuse))},
	}
	for _, n := range info.Nodes {
		given := numberCell(n.CpusGiven)
		if n.Cpus > 0 {
			given.Text = fmt.Sprint(n.CpusGiven, " / ", n.Cpus)
		}
		p.Rows = append(p.Rows, panelRow{ID: n.Node, Cells: []panelCell{
			a.nameCell(n.Node), a.stateCell(n.State, ""), numberCell(n.Machines),
			usageCell(int64(n.MemoryGivenMib)<<20, int64(n.MemoryMib)<<20), given,
		}})
	}
	return p
}

func (a viewRequest) rulesPanel() panel {
	p := panel{
		ID: "rules", Title: a.T("Placement rules"), Columns: a.headings("Rule", "Kind", "VMs", "State"),
		Buttons: []form{a.opener("rule", a.T("Add a rule"))}, Empty: a.T("A rule keeps VMs on different nodes, or on the same one."),
	}
	for _, r := range a.Status.Rules {
		kind, state := textCell(a.ruleKindText(r.Kind)), textCell(a.T("is kept"))
		if r.Strict {
			kind.Detail = a.T("strict")
		}
		if r.Broken != "" {
			state = panelCell{Sign: "risk", Text: a.T("is broken"), Reason: r.Broken}
		}
		p.Rows = append(p.Rows, panelRow{
			ID: r.Name, Cells: []panelCell{textCell(r.Name), kind, textCell(a.someOf(r.Groups)), state},
			Buttons: []form{a.opener("rule", a.T("Change"), "rule", r.Name), a.opener("rule-remove", a.T("Remove"), "rule", r.Name)},
		})
	}
	return p
}

func (p page) ruleKindText(kind string) string {
	if kind == "together" {
		return p.T("on the same node")
	}
	return p.T("on different nodes")
}

// balanceLevels are the levels of load balancing, with their meanings.
var balanceLevels = []struct {
	name  string
	means phrase
}{
	{"off", say("no VM is migrated because of load")},
	{"rules", say("only by your rules")},
	{"low", say("if a node is above 80 % for ten minutes")},
	{"medium", say("if a node is above 70 % for five minutes")},
	{"high", say("if a node is 5 % above the average for three minutes")},
}

func (a viewRequest) balancePanel() panel {
	p := panel{ID: "balance", Title: a.T("Load balancing"), Columns: a.headings("Node", "Load", "CPUs", "Memory", "Classes")}
	info := readPart(a, &p, service.BalanceShow, &apipb.BalanceShowRequest{})
	if info == nil {
		return p
	}
	level := textCell(a.Word(info.Level))
	for _, l := range balanceLevels {
		if l.name == info.Level {
			level.Detail = l.means.in(a.Lang)
		}
	}
	p.Buttons = []form{a.opener("balance-run", a.T("Balance now")), a.opener("balance", a.T("Change"))}
	p.Facts = []panelFact{{a.T("Level"), level}, {a.T("Hours (UTC)"), textCell(a.Word(cmp.Or(info.Hours, "any")))}}
	for _, rule := range info.Rules {
		p.Facts = append(p.Facts, panelFact{a.T("Rule"), textCell(rule)})
	}
	for _, n := range info.Nodes {
		cells := []panelCell{a.nameCell(n.Node), textCell(a.T("is unreachable")), {}, {}, textCell(strings.Join(n.Classes, ", "))}
		if used := n.Load.GetUsed(); n.Known {
			cells[1] = panelCell{Text: percent(float64(n.Loaded) / 10), Gauge: new(min(100, n.Loaded/10))}
			cells[2] = textCell(fmt.Sprintf("%.1f / %d", float64(used.GetCpuMilli())/1000, n.Cpus))
			cells[3] = textCell(usageCell(used.GetMemoryMib()<<20, int64(n.MemoryMib)<<20).Text)
		}
		p.Rows = append(p.Rows, panelRow{ID: n.Node, Cells: cells})
	}
	p.Notes = []string{
		a.T("To try settings on a recording of the load:") + " `clusterctl balance show --record FILE`, `clusterctl balance test FILE`",
	}
	return p
}
