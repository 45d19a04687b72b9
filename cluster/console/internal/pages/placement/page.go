package placement

import (
	"cmp"
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/message"
)

// placementPage shows the capacity of the nodes, the rules that keep VMs together or apart, and the load balancing.
func placementPage(a ui.Request) error {
	a.Health = a.WorstOrHeading("vms", a.T("Where VMs run"), "reserve", "capacity", "failover")
	a.ShowPanels(capacityPanel(a), quotasPanel(a), rulesPanel(a), balancePanel(a))
	return nil
}

func capacityPanel(a ui.Request) ui.Panel {
	p := ui.Panel{ID: "capacity", Title: a.T("Capacity"), Columns: a.Headings("Node", "State", "VMs", "Memory", "vCPUs")}
	info := ui.ReadPart(a, &p, ui.Service.PlacementShow, &apipb.PlacementShowRequest{})
	if info == nil {
		return p
	}
	cpus := a.T("no limit")
	if info.CpuPercent > 0 {
		cpus = ui.Percent(float64(info.CpuPercent))
	}
	p.Buttons = []ui.Opener{a.Opener("placement", a.T("Change"))}
	p.Facts = []ui.PanelFact{
		{Name: a.T("Memory for VMs"), Value: ui.TextCell(ui.Percent(float64(info.MemoryPercent)))},
		{Name: a.T("CPUs for VMs"), Value: ui.TextCell(cpus)},
		{Name: a.T("Nodes in reserve"), Value: ui.NumberCell(info.Reserve)},
		{Name: a.T("Refuse starts that use the reserve"), Value: ui.TextCell(a.YesIf(info.Refuse))},
	}
	for _, n := range info.Nodes {
		given := ui.NumberCell(n.CpusGiven)
		if n.Cpus > 0 {
			given.Text = fmt.Sprint(n.CpusGiven, " / ", n.Cpus)
		}
		p.Rows = append(p.Rows, ui.PanelRow{ID: n.Node, Cells: []ui.PanelCell{
			a.NameCell(n.Node), a.StateCell(n.State, message.Text{}), ui.NumberCell(n.Machines),
			ui.UsageCell(int64(n.MemoryGivenMib)<<20, int64(n.MemoryMib)<<20), given,
		}})
	}
	return p
}

func rulesPanel(a ui.Request) ui.Panel {
	p := ui.Panel{
		ID: "rules", Title: a.T("Placement rules"), Columns: a.Headings("Rule", "Kind", "VMs", "State"),
		Buttons: []ui.Opener{a.Opener("rule", a.T("Add a rule"))}, Empty: a.T("A rule keeps VMs on different nodes, or on the same one."),
	}
	for _, r := range a.Status.Rules {
		kind, state := ui.TextCell(ruleKindText(a.Page, r.Kind)), ui.TextCell(a.T("is kept"))
		if r.Strict {
			kind.Detail = a.T("strict")
		}
		if r.Broken != "" {
			state = ui.PanelCell{Sign: "risk", Text: a.T("is broken"), Reason: r.CodedBroken.Text(r.Broken)}
		}
		p.Rows = append(p.Rows, ui.PanelRow{
			ID: r.Name, Cells: []ui.PanelCell{ui.TextCell(r.Name), kind, ui.TextCell(a.SomeOf(r.Groups)), state},
			Buttons: []ui.Opener{a.Opener("rule", a.T("Change"), "rule", r.Name), a.Opener("rule-remove", a.T("Remove"), "rule", r.Name)},
		})
	}
	return p
}

func ruleKindText(p *ui.Page, kind string) string {
	if kind == "together" {
		return p.T("on the same node")
	}
	return p.T("on different nodes")
}

// balanceLevels are the levels of load balancing, with their meanings.
var balanceLevels = []struct {
	name  string
	means i18n.Phrase
}{
	{"off", i18n.Say("no VM is migrated because of load")},
	{"rules", i18n.Say("only by your rules")},
	{"low", i18n.Say("if a node is above 80 % for ten minutes")},
	{"medium", i18n.Say("if a node is above 70 % for five minutes")},
	{"high", i18n.Say("if a node is 5 % above the average for three minutes")},
}

func balancePanel(a ui.Request) ui.Panel {
	p := ui.Panel{ID: "balance", Title: a.T("Load balancing"), Columns: a.Headings("Node", "Load", "CPUs", "Memory", "Classes")}
	info := ui.ReadPart(a, &p, ui.Service.BalanceShow, &apipb.BalanceShowRequest{})
	if info == nil {
		return p
	}
	level := ui.TextCell(a.Word(info.Level))
	for _, l := range balanceLevels {
		if l.name == info.Level {
			level.Detail = l.means.In(a.Lang)
		}
	}
	p.Buttons = []ui.Opener{a.Opener("balance-run", a.T("Balance now")), a.Opener("balance", a.T("Change"))}
	p.Facts = []ui.PanelFact{
		{Name: a.T("Level"), Value: level}, {Name: a.T("Hours (UTC)"), Value: ui.TextCell(a.Word(cmp.Or(info.Hours, "any")))},
	}
	for _, rule := range info.Rules {
		p.Facts = append(p.Facts, ui.PanelFact{Name: a.T("Rule"), Value: ui.TextCell(rule)})
	}
	for _, n := range info.Nodes {
		cells := []ui.PanelCell{a.NameCell(n.Node), ui.TextCell(a.T("is unreachable")), {}, {}, ui.TextCell(strings.Join(n.Classes, ", "))}
		used := n.Load.GetUsed()
		if n.Known {
			cells[1] = ui.PanelCell{Text: ui.Percent(float64(n.Loaded) / 10), Gauge: new(min(100, n.Loaded/10))}
			cells[2] = ui.TextCell(fmt.Sprintf("%.1f / %d", float64(used.GetCpuMilli())/1000, n.Cpus))
			cells[3] = ui.TextCell(ui.UsageCell(used.GetMemoryMib()<<20, int64(n.MemoryMib)<<20).Text)
		}
		p.Rows = append(p.Rows, ui.PanelRow{ID: n.Node, Cells: cells})
	}
	p.Notes = []string{
		a.T("To try settings on a recording of the load:") + " `clusterctl balance show --record FILE`, `clusterctl balance test FILE`",
	}
	return p
}
