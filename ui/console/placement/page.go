package placement

import (
	"cmp"
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// placementPage shows the capacity of the nodes, the rules that keep VMs together or apart, and the load balancing.
func placementPage(a kit.Request) error {
	a.Health = a.WorstOrHeading("vms", a.T("Where VMs run"), "reserve", "capacity", "failover")
	a.ShowPanels(capacityPanel(a), quotasPanel(a), rulesPanel(a), balancePanel(a))
	return nil
}

func capacityPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "capacity", Title: a.T("Capacity"), Columns: a.Headings("Node", "State", "VMs", "Memory", "vCPUs")}
	info := kit.ReadPart(a, &p, kit.Service.PlacementShow, &apipb.PlacementShowRequest{})
	if info == nil {
		return p
	}
	cpus := a.T("no limit")
	if info.CpuPercent > 0 {
		cpus = kit.Percent(float64(info.CpuPercent))
	}
	p.Buttons = []kit.Opener{a.Opener("placement", a.T("Change"))}
	p.Facts = []kit.PanelFact{
		{Name: a.T("Memory for VMs"), Value: kit.TextCell(kit.Percent(float64(info.MemoryPercent)))},
		{Name: a.T("CPUs for VMs"), Value: kit.TextCell(cpus)},
		{Name: a.T("Nodes in reserve"), Value: kit.NumberCell(info.Reserve)},
		{Name: a.T("Refuse starts that use the reserve"), Value: kit.TextCell(a.YesIf(info.Refuse))},
	}
	for _, n := range info.Nodes {
		given := kit.NumberCell(n.CpusGiven)
		if n.Cpus > 0 {
			given.Text = fmt.Sprint(n.CpusGiven, " / ", n.Cpus)
		}
		p.Rows = append(p.Rows, kit.PanelRow{ID: n.Node, Cells: []kit.PanelCell{
			a.NameCell(n.Node), a.StateCell(n.State, message.Text{}), kit.NumberCell(n.Machines),
			kit.UsageCell(int64(n.MemoryGivenMib)<<20, int64(n.MemoryMib)<<20), given,
		}})
	}
	return p
}

func rulesPanel(a kit.Request) kit.Panel {
	p := kit.Panel{
		ID: "rules", Title: a.T("Placement rules"), Columns: a.Headings("Rule", "Kind", "VMs", "State"),
		Buttons: []kit.Opener{a.Opener("rule", a.T("Add a rule"))}, Empty: a.T("A rule keeps VMs on different nodes, or on the same one."),
	}
	for _, r := range a.Status.Rules {
		kind, state := kit.TextCell(ruleKindText(a.Page, r.Kind)), kit.TextCell(a.T("is kept"))
		if r.Strict {
			kind.Detail = a.T("strict")
		}
		if r.Broken != "" {
			state = kit.PanelCell{Sign: "risk", Text: a.T("is broken"), Reason: r.CodedBroken.Text(r.Broken)}
		}
		p.Rows = append(p.Rows, kit.PanelRow{
			ID: r.Name, Cells: []kit.PanelCell{kit.TextCell(r.Name), kind, kit.TextCell(a.SomeOf(r.Groups)), state},
			Buttons: []kit.Opener{a.Opener("rule", a.T("Change"), "rule", r.Name), a.Opener("rule-remove", a.T("Remove"), "rule", r.Name)},
		})
	}
	return p
}

func ruleKindText(p *kit.Page, kind string) string {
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

func balancePanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "balance", Title: a.T("Load balancing"), Columns: a.Headings("Node", "Load", "CPUs", "Memory", "Classes")}
	info := kit.ReadPart(a, &p, kit.Service.BalanceShow, &apipb.BalanceShowRequest{})
	if info == nil {
		return p
	}
	level := kit.TextCell(a.Word(info.Level))
	for _, l := range balanceLevels {
		if l.name == info.Level {
			level.Detail = l.means.In(a.Lang)
		}
	}
	p.Buttons = []kit.Opener{a.Opener("balance-run", a.T("Balance now")), a.Opener("balance", a.T("Change"))}
	p.Facts = []kit.PanelFact{
		{Name: a.T("Level"), Value: level}, {Name: a.T("Hours (UTC)"), Value: kit.TextCell(a.Word(cmp.Or(info.Hours, "any")))},
	}
	for _, rule := range info.Rules {
		p.Facts = append(p.Facts, kit.PanelFact{Name: a.T("Rule"), Value: kit.TextCell(rule)})
	}
	for _, n := range info.Nodes {
		cells := []kit.PanelCell{a.NameCell(n.Node), kit.TextCell(a.T("is unreachable")), {}, {}, kit.TextCell(strings.Join(n.Classes, ", "))}
		used := n.Load.GetUsed()
		if n.Known {
			cells[1] = kit.PanelCell{Text: kit.Percent(float64(n.Loaded) / 10), Gauge: new(min(100, n.Loaded/10))}
			cells[2] = kit.TextCell(fmt.Sprintf("%.1f / %d", float64(used.GetCpuMilli())/1000, n.Cpus))
			cells[3] = kit.TextCell(kit.UsageCell(used.GetMemoryMib()<<20, int64(n.MemoryMib)<<20).Text)
		}
		p.Rows = append(p.Rows, kit.PanelRow{ID: n.Node, Cells: cells})
	}
	p.Notes = []string{
		a.T("To try settings on a recording of the load:") + " `clusterctl balance show --record FILE`, `clusterctl balance test FILE`",
	}
	return p
}
