package console

import (
	"fmt"

	"quorate/cluster/api/apipb"
)

// maintenancePage has the actions that affect the whole cluster: disarming, a shutdown, and rolling updates.
func maintenancePage(a viewRequest) error {
	a.Health = a.worst(a.T("No maintenance is in progress."), "disarmed", "shutdown", "update")
	if a.Health.Sign == "well" && a.Status.Update != nil {
		a.Health = health{Sign: "busy", Title: a.T("An update is in progress.")}
	}
	a.offer("drain", "validate")
	a.showPanels(a.disarmPanel(), a.shutdownPanel(), a.updatePanel(), a.failurePanel())
	return nil
}

func (a viewRequest) disarmPanel() panel {
	p := panel{ID: "disarm", Title: a.T("Automatic actions")}
	if d := a.Status.Disarmed; d != nil {
		p.Buttons = []form{a.opener("arm", a.T("Arm the cluster")), a.opener("disarm", a.T("Change the time"))}
		p.Facts = []panelFact{
			{a.T("Disarmed since"), panelCell{AtMs: d.SinceMs}}, {a.T("Left"), textCell(a.spanText(d.LeftMs))}, {a.T("Reason"), textCell(d.Why)},
		}
		return p
	}
	p.Buttons = []form{a.opener("disarm", a.T("Disarm the cluster"))}
	p.Empty = a.T("The cluster is armed: it restarts, migrates and fences by itself. Disarm it while you work on switches or on the SAN.")
	return p
}

func (a viewRequest) shutdownPanel() panel {
	p := panel{ID: "shutdown", Title: a.T("Shutdown of the cluster")}
	if s := a.Status.Shutdown; s != nil {
		p.Buttons = []form{a.opener("shutdown-cancel", a.T("Start everything again"))}
		p.Facts = []panelFact{
			{a.T("Started"), panelCell{AtMs: s.SinceMs}},
			{a.T("Reason"), textCell(s.Why)},
			{a.T("Still running"), textCell(a.someOf(s.Running))},
			{a.T("Saved"), textCell(a.someOf(s.Saved))},
			{a.T("Stopped"), textCell(a.someOf(s.Stopped))},
			{a.T("Nodes that have not restarted"), textCell(a.someOf(s.Awaited))},
		}
		return p
	}
	p.Buttons = []form{a.opener("shutdown", a.T("Shut the cluster down"))}
	p.Notes = []string{a.T("Before a power failure, the cluster saves or stops all VMs. They start again when the servers have restarted.")}
	if res := readPart(a, &p, service.ShutdownPlan, &apipb.ShutdownPlanRequest{}); res != nil {
		for _, f := range a.shutdownFacts(res) {
			p.Facts = append(p.Facts, panelFact{f.Name, textCell(f.Text)})
		}
	}
	return p
}

func (p page) shutdownFacts(res *apipb.ShutdownPlanResponse) []fact {
	facts := []fact{{p.T("Expected duration"), p.T("%s, at most %s", p.spanText(res.EstimateMs), p.spanText(res.LongestMs))}}
	for i, wave := range res.Waves {
		if len(wave.Saved) > 0 {
			facts = append(facts, fact{p.T("Step %d saves", i+1), p.someOf(wave.Saved)})
		}
		if len(wave.Stopped) > 0 {
			facts = append(facts, fact{p.T("Step %d stops", i+1), p.someOf(wave.Stopped)})
		}
	}
	return facts
}

// updateWords describes the states of an update and the steps of its nodes.
var updateWords = map[string]phrase{
	"goes on": say("in progress"), "stopped": say("has stopped"), "waits": say("waits"), "drain": say("is being drained"),
	"command": say("runs the command"), "well": say("has yet to become healthy"), "return": say("gets its VMs back"),
}

func (p page) updateWord(word string) string {
	if text, is := updateWords[word]; is {
		return text.in(p.Lang)
	}
	return p.Word(word)
}

func (a viewRequest) updatePanel() panel {
	p := panel{
		ID: "update", Title: a.T("Rolling update"), Columns: a.headings("Node", "State", "Time"),
		Empty:    a.T("An update drains one node after another, and runs a command on it."),
		RootOnly: []fact{{a.T("Start an update:"), "clusterctl update run 'apt-get -y upgrade'"}},
	}
	u := readPart(a, &p, service.UpdateShow, &apipb.UpdateShowRequest{})
	if u.GetId() == 0 {
		return p
	}
	state := panelCell{Text: a.updateWord(u.State), Reason: u.Why + u.Waits}
	if u.State == "stopped" {
		state.Sign, state.Reason = "risk", u.Why
		p.RootOnly = []fact{{a.T("Continue the update:"), "clusterctl update run --resume"}}
	}
	if u.State == "stopped" || u.State == "goes on" {
		p.Buttons = []form{a.opener("update-cancel", a.T("Cancel the update"))}
	}
	p.Facts = []panelFact{{a.T("State"), state}, {a.T("Command"), textCell(u.Command)}, {a.T("Started"), panelCell{AtMs: u.SinceMs}}}
	for _, n := range u.Nodes {
		step := textCell(a.updateWord(n.Step))
		if n.Exit != 0 {
			step.Sign, step.Detail = "risk", fmt.Sprint(a.T("exit status %d", n.Exit), ": ", n.Output)
		}
		p.Rows = append(p.Rows, panelRow{ID: n.Node, Cells: []panelCell{a.nameCell(n.Node), step, {AtMs: n.SinceMs}}})
	}
	return p
}

func (a viewRequest) failurePanel() panel {
	return panel{
		ID: "failure", Title: a.T("What if several nodes failed?"), Empty: a.T("See where everything would run. Nothing is changed."),
		Links: []link{{"/what-if", a.T("Choose the nodes")}},
	}
}

type whatIfView struct {
	Nodes   field
	Plan    *apipb.PlanResponse
	Command string
}

// whatIfPage shows the effect of the failure of the chosen nodes.
func whatIfPage(a viewRequest) error {
	lost := a.q["node"]
	v := &whatIfView{Nodes: field{Name: "node", Kind: "several", Options: nodeOptions(a.Status), Values: lost}}
	a.Health, a.View = health{Sign: "well", Title: a.T("What if several nodes failed?")}, v
	if len(lost) > 0 && !a.Status.Stale {
		v.Plan, v.Command = a.failurePlan(lost...), clusterctl("plan").withEach("--kill", lost).String()
	}
	return nil
}

// failurePlan returns where everything would go if nodes failed. An error replaces the effect on the quorum.
func (a viewRequest) failurePlan(lost ...string) *apipb.PlanResponse {
	res, err := readWithin(a, panelTime, service.Plan, &apipb.PlanRequest{Lost: lost})
	if err != nil { // for example, no node would be left
		return &apipb.PlanResponse{Quorum: sentence(plain(a.Lang, err))}
	}
	return res
}
