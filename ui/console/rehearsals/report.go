package rehearsals

import (
	"strconv"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/report"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// reportView is the data of rehearsal.html.
type reportView struct {
	kit.List[*apipb.RehearsedVm]
	ID    uint64
	Cards []card
	About kit.Panel
}

// card shows one VM.
type card struct {
	*apipb.RehearsedVm
	Result kit.PanelCell
	Facts  []kit.PanelFact
	End    []kit.Opener
}

// results has the sign and the text for each state of a VM. Only a response from inside the guest counts as good.
var results = map[string]struct {
	sign string
	text i18n.Phrase
}{
	report.Waiting:     {"off", i18n.Say("It waits for its turn.")},
	report.Watching:    {"busy", i18n.Say("It runs and is being watched.")},
	report.Responded:   {"well", i18n.Say("Its guest agent responded.")},
	report.Ran:         {"", i18n.Say("It ran. No guest agent responded, so only its screen shows whether it has booted.")},
	report.Stopped:     {"risk", i18n.Say("The guest switched itself off.")},
	report.Failed:      {"bad", i18n.Say("Its rehearsal failed.")},
	report.Interrupted: {"risk", i18n.Say("Its rehearsal was interrupted.")},
	report.Skipped:     {"off", i18n.Say("It was not started.")},
}

func reportPage(a kit.Request) error {
	r, err := readReport(a, Subject(a.Query))
	if err != nil {
		return err
	}
	a.Health = reportHealth(a.Page, r)
	a.OfferButtons(nextStep(a, r))
	view := &reportView{ID: r.Id, About: aboutPanel(a.Page, r)}
	view.List = kit.Listed(a, r.Vms, func(v *apipb.RehearsedVm) []string {
		return []string{v.Name, v.State, results[v.State].text.In(a.Lang)}
	})
	for _, v := range view.Rows {
		result := results[v.State]
		c := card{RehearsedVm: v, Facts: vmFacts(a.Page, v)}
		c.Result = kit.PanelCell{Sign: result.sign, Text: result.text.In(a.Lang), Reason: v.CodedReason.Text(v.Reason)}
		if v.Running {
			c.End = []kit.Opener{a.Opener("rehearsal-end", a.T("Switch off"), "id", a.Query.Get("id"), "number", strconv.Itoa(int(v.Number)))}
		}
		view.Cards = append(view.Cards, c)
	}
	a.View = view
	return nil
}

func reportHealth(p *kit.Page, r *apipb.Rehearsal) kit.Health {
	h := kit.Health{Sign: "vms", Title: p.T("Rehearsal %d has ended.", r.Id)}
	switch {
	case r.Unavailable:
		h = kit.Health{Sign: "risk", Title: p.T("The report of rehearsal %d cannot be read.", r.Id)}
	case r.State == report.Running:
		h = kit.Health{Sign: "busy", Title: p.T("Rehearsal %d is in progress.", r.Id)}
		h.Texts = []string{p.T("VMs with a result: %d of %d.", r.Finished, r.Total)}
	case r.State != report.Done:
		h = kit.Health{Sign: "risk", Title: p.T("Rehearsal %d was interrupted.", r.Id)}
	case r.Failed > 0:
		h.Sign = "risk"
	}
	if r.Reason != "" {
		h.Texts = append(h.Texts, i18n.Sentence(p.ReportedText(r.CodedReason.Text(r.Reason))))
	}
	if r.Failed > 0 {
		h.Texts = append(h.Texts, p.T("VMs that failed or stopped: %d.", r.Failed))
	}
	return h
}

// nextStep returns the button that ends a rehearsal, or removes one that has ended.
func nextStep(a kit.Request, r *apipb.Rehearsal) kit.Opener {
	id := strconv.FormatUint(r.Id, 10)
	switch {
	case r.Unavailable:
		return kit.Opener{}
	case r.State == report.Running:
		return a.Opener("rehearsal-end", a.T("End the rehearsal"), "id", id)
	default:
		return a.Opener("rehearsal-remove", a.T("Remove the report"), "id", id)
	}
}

// seconds returns a time in whole seconds, or "" if there is none.
func seconds(p *kit.Page, ms int64) string {
	if ms <= 0 {
		return ""
	}
	return p.SpanText(max(1, (ms+500)/1000) * 1000)
}

func networkText(p *kit.Page, isolated bool) string {
	if isolated {
		return p.T("isolated: the VMs reach only each other")
	}
	return p.T("none: the NICs have no link")
}

func textFact(name, text string) kit.PanelFact {
	return kit.PanelFact{Name: name, Value: kit.TextCell(text)}
}

func aboutPanel(p *kit.Page, r *apipb.Rehearsal) kit.Panel {
	about := kit.Panel{ID: "about", Title: p.T("Rehearsal"), Facts: []kit.PanelFact{
		{Name: p.T("Started"), Value: kit.PanelCell{AtMs: r.BegunMs}},
		textFact(p.T("Duration"), seconds(p, r.EndedMs-r.BegunMs)),
		textFact(p.T("Node"), r.Node),
		textFact(p.T("Requested by"), r.By),
	}}
	if !r.Unavailable {
		about.Facts = append(about.Facts, textFact(p.T("Network"), networkText(p, r.IsolatedNetwork)))
	}
	return about
}

func vmFacts(p *kit.Page, v *apipb.RehearsedVm) []kit.PanelFact {
	facts := []kit.PanelFact{
		textFact(p.T("Responded after"), seconds(p, v.AgentAfterMs)),
		textFact(p.T("Host name"), v.HostName),
		textFact(p.T("System"), v.System),
		textFact(p.T("Addresses"), strings.Join(v.Addresses, ", ")),
		textFact(p.T("Watched for"), seconds(p, v.WatchedMs)),
		{Name: p.T("Runs until"), Value: kit.PanelCell{AtMs: v.KeptUntilMs}},
	}
	if v.ReadBytes > 0 {
		facts = append(facts, textFact(p.T("Disks"), p.T("%s read, %s written", message.SizeText(v.ReadBytes), message.SizeText(v.WrittenBytes))))
	}
	if v.MemoryMib > 0 {
		facts = append(facts,
			textFact(p.T("Hardware"), p.T("%s, %d vCPU, %d NIC", message.SizeText(v.MemoryMib<<20), v.Cpus, v.Nics)),
			textFact(p.T("Firmware"), report.Firmware(v.Firmware, v.SecureBoot, v.Tpm)))
	}
	if v.StateDiscarded {
		facts = append(facts, textFact(p.T("Warning"), p.T("It is suspended at its source, and boots as after a power failure.")))
	}
	return facts
}
