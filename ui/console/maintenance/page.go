package maintenance

import (
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/servers"
)

// maintenancePage has the actions that affect the whole cluster: disarming, a shutdown, and rolling updates.
func maintenancePage(a kit.Request) error {
	a.Health = a.Worst(a.T("No maintenance is in progress."), "disarmed", "shutdown", "update", "maintenance")
	update, state := updatePanel(a)
	switch {
	case a.Health.Sign != "well":
	case state == "stopped":
		a.Health = kit.Health{Sign: "risk", Title: a.T("An update has stopped.")}
	case state == "goes on" || a.Status.Update != nil:
		a.Health = kit.Health{Sign: "busy", Title: a.T("An update is in progress.")}
	}
	a.Offer("drain", "validate")
	a.ShowPanels(disarmPanel(a), shutdownPanel(a), update, failurePanel(a))
	return nil
}

func disarmPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "disarm", Title: a.T("Automatic actions")}
	if d := a.Status.Disarmed; d != nil {
		p.Buttons = []kit.Opener{a.Opener("arm", a.T("Arm the cluster")), a.Opener("disarm", a.T("Change the time"))}
		p.Facts = []kit.PanelFact{
			{Name: a.T("Disarmed since"), Value: kit.PanelCell{AtMs: d.SinceMs}},
			{Name: a.T("Left"), Value: kit.TextCell(a.SpanText(d.LeftMs))},
			{Name: a.T("Reason"), Value: kit.TextCell(d.Why)},
		}
		return p
	}
	p.Buttons = []kit.Opener{a.Opener("disarm", a.T("Disarm the cluster"))}
	p.Empty = a.T("The cluster is armed: it restarts, migrates and fences by itself. Disarm it while you work on switches or on the SAN.")
	return p
}

func shutdownPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "shutdown", Title: a.T("Shutdown of the cluster")}
	if s := a.Status.Shutdown; s != nil {
		p.Buttons = []kit.Opener{a.Opener("shutdown-cancel", a.T("Start everything again"))}
		p.Facts = []kit.PanelFact{
			{Name: a.T("Started"), Value: kit.PanelCell{AtMs: s.SinceMs}},
			{Name: a.T("Reason"), Value: kit.TextCell(s.Why)},
			{Name: a.T("Still running"), Value: kit.TextCell(a.SomeOf(s.Running))},
			{Name: a.T("Saved"), Value: kit.TextCell(a.SomeOf(s.Saved))},
			{Name: a.T("Stopped"), Value: kit.TextCell(a.SomeOf(s.Stopped))},
			{Name: a.T("Nodes that have not restarted"), Value: kit.TextCell(a.SomeOf(s.Awaited))},
		}
		return p
	}
	p.Buttons = []kit.Opener{a.Opener("shutdown", a.T("Shut the cluster down"))}
	p.Notes = []string{a.T("Before a power failure, the cluster saves or stops all VMs. They start again when the servers have restarted.")}
	if res := kit.ReadPart(a, &p, kit.Service.ShutdownPlan, &apipb.ShutdownPlanRequest{}); res != nil {
		for _, f := range shutdownFacts(a.Page, res) {
			p.Facts = append(p.Facts, kit.PanelFact{Name: f.Name, Value: kit.TextCell(f.Text)})
		}
	}
	return p
}

func shutdownFacts(p *kit.Page, res *apipb.ShutdownPlanResponse) []kit.Fact {
	facts := []kit.Fact{{Name: p.T("Expected duration"), Text: p.T("%s, at most %s", p.SpanText(res.EstimateMs), p.SpanText(res.LongestMs))}}
	for i, wave := range res.Waves {
		if len(wave.Saved) > 0 {
			facts = append(facts, kit.Fact{Name: p.T("Step %d saves", i+1), Text: p.SomeOf(wave.Saved)})
		}
		if len(wave.Stopped) > 0 {
			facts = append(facts, kit.Fact{Name: p.T("Step %d stops", i+1), Text: p.SomeOf(wave.Stopped)})
		}
	}
	return facts
}

// updateWords describes the states of an update and the steps of its nodes.
var updateWords = map[string]i18n.Phrase{
	"goes on": i18n.Say("in progress"), "stopped": i18n.Say("has stopped"), "waits": i18n.Say("waits"), "drain": i18n.Say("is being drained"),
	"command": i18n.Say("runs the command"), "well": i18n.Say("has yet to become healthy"), "return": i18n.Say("gets its VMs back"),
}

func updateWord(p *kit.Page, word string) string {
	if text, is := updateWords[word]; is {
		return text.In(p.Lang)
	}
	return p.Word(word)
}

// updatePanel shows the latest update, and also returns its state.
func updatePanel(a kit.Request) (p kit.Panel, state string) {
	p = kit.Panel{
		ID: "update", Title: a.T("Rolling update"), Columns: a.Headings("Node", "State", "Time"),
		Empty:   a.T("An update drains one node after another, and runs a command on it."),
		Buttons: []kit.Opener{a.Opener("update-command", a.T("Run a command"))},
	}
	u := kit.ReadPart(a, &p, kit.Service.UpdateShow, &apipb.UpdateShowRequest{})
	if u.GetId() != 0 {
		describeUpdate(a, &p, u)
	}
	return p, u.GetState()
}

// NetworkChangePanel shows the latest update, if that has applied a network plan.
func NetworkChangePanel(a kit.Request) (p kit.Panel, found bool) {
	p = kit.Panel{ID: "update", Columns: a.Headings("Node", "State", "Time")}
	u := kit.ReadPart(a, &p, kit.Service.UpdateShow, &apipb.UpdateShowRequest{})
	if u.GetNetworks() {
		describeUpdate(a, &p, u)
	}
	return p, u.GetNetworks()
}

func networkChangeState(a kit.Request, u *apipb.UpdateInfo) kit.PanelCell {
	why := u.CodedWhy.Text(u.Why)
	isUndone := !slices.ContainsFunc(u.Nodes, func(n *apipb.UpdateNodeInfo) bool { return n.Step != "done" })
	switch {
	case u.State == "done":
		return kit.TextCell(a.T("tested and kept"))
	case u.Why == "":
		return kit.PanelCell{Text: updateWord(a.Page, u.State), Reason: u.CodedWaits.Text(u.Waits)}
	case u.State == "goes on":
		return kit.PanelCell{Sign: "risk", Text: a.T("is being undone"), Reason: why}
	case isUndone:
		return kit.PanelCell{Sign: "risk", Text: a.T("was undone"), Reason: why}
	}
	return kit.PanelCell{Sign: "risk", Text: updateWord(a.Page, u.State), Reason: why}
}

func describeUpdate(a kit.Request, p *kit.Panel, u *apipb.UpdateInfo) {
	state := kit.PanelCell{Text: updateWord(a.Page, u.State), Reason: message.Concat(u.CodedWhy.Text(u.Why), u.CodedWaits.Text(u.Waits))}
	if u.State == "stopped" {
		state.Sign, state.Reason = "risk", u.CodedWhy.Text(u.Why)
	}
	if u.Networks {
		p.Title, state = a.T("Change of the networks"), networkChangeState(a, u)
	}
	if u.State == "stopped" || u.State == "goes on" {
		p.Buttons = []kit.Opener{a.Opener("update-cancel", a.T("Cancel the update"))}
	}
	if u.State == "stopped" {
		p.Buttons = append(p.Buttons, a.Opener("update-resume", a.T("Continue the update")))
	}
	p.Facts = []kit.PanelFact{
		{Name: a.T("State"), Value: state},
		{Name: a.T("Command"), Value: kit.TextCell(u.Command)},
		{Name: a.T("System image"), Value: servers.ImageCell(u.Image)},
		{Name: a.T("Started"), Value: kit.PanelCell{AtMs: u.SinceMs}},
	}
	for _, n := range u.Nodes {
		p.Rows = append(p.Rows, kit.PanelRow{ID: n.Node, Cells: []kit.PanelCell{a.NameCell(n.Node), stepCell(a, u, n), {AtMs: n.SinceMs}}})
	}
}

func stepCell(a kit.Request, u *apipb.UpdateInfo, n *apipb.UpdateNodeInfo) kit.PanelCell {
	switch {
	case u.Image != nil && n.Step == "command" && u.State == "goes on":
		return kit.TextCell(a.T("tries the image"))
	case u.Image != nil && n.Step == "command":
		return kit.TextCell(a.T("was not updated"))
	case u.Networks && n.Step == "command":
		return kit.TextCell(a.T("changing its networks"))
	case u.Networks && u.Why != "" && n.Step == "done":
		return kit.TextCell(a.T("has its previous networks"))
	case n.Exit != 0:
		return kit.PanelCell{Sign: "risk", Text: a.T("the command has failed"), Detail: a.T("exit status %d", n.Exit) + ": " + n.Output}
	}
	return kit.TextCell(updateWord(a.Page, n.Step))
}

func failurePanel(a kit.Request) kit.Panel {
	return kit.Panel{
		ID: "failure", Title: a.T("What if several nodes failed?"), Empty: a.T("See where everything would run. Nothing is changed."),
		Links: []kit.Link{{Path: "/what-if", Text: a.T("Choose the nodes")}, {Path: "/what-if#outage", Text: a.T("Choose the networks")}},
	}
}

type whatIfView struct {
	Nodes   kit.Field
	Plan    *apipb.PlanResponse
	Command string
	// Networks, Outage and OutageCommand are the same for an outage of networks.
	Networks      kit.Field
	Outage        *apipb.PlanResponse
	OutageCommand string
}

// allNetworks is the choice of all networks. The others are subnets.
const allNetworks = "all"

// addOutage adds the choice of networks, and the effect of an outage of the chosen ones.
func (v *whatIfView) addOutage(a kit.Request) error {
	chosen := a.Query["network"]
	v.Networks = kit.Field{Name: "network", Kind: "several", Values: chosen}
	v.Networks.Options = []kit.Option{{Value: allNetworks, Text: a.T("All networks")}}
	for _, n := range a.Status.Networks {
		v.Networks.Options = append(v.Networks.Options, kit.Option{Value: n.Subnet, Text: n.Name})
	}
	if len(chosen) == 0 || a.Status.Stale {
		return nil
	}
	r := &apipb.PlanRequest{AllNetworks: slices.Contains(chosen, allNetworks)}
	if !r.AllNetworks {
		r.Networks = chosen
	}
	v.OutageCommand = kit.Clusterctl("plan").WithEach("--network", r.Networks).When(r.AllNetworks, "--all-networks").String()
	var err error
	v.Outage, err = kit.ReadWithin(a, kit.PanelTime, kit.Service.Plan, r)
	return err
}

// whatIfPage shows the effect of the failure of the chosen nodes or networks.
func whatIfPage(a kit.Request) error {
	lost := a.Query["node"]
	v := &whatIfView{Nodes: kit.Field{Name: "node", Kind: "several", Options: kit.NodeOptions(a.Status), Values: lost}}
	a.Health, a.View = kit.Health{Sign: "node", Title: a.T("What if several nodes failed?")}, v
	if len(lost) > 0 && !a.Status.Stale {
		v.Plan, v.Command = servers.FailurePlan(a, lost...), kit.Clusterctl("plan").WithEach("--kill", lost).String()
	}
	return v.addOutage(a)
}
