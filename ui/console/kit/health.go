package kit

import (
	"slices"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
)

// Health is the banner at the top of a page: the current status and the recommended actions.
type Health struct {
	Sign  string // well, busy, risk or bad; or an icon, if the title is no verdict
	Title string
	Texts []string
	Acts  []Button
	Forms []Opener
	// Remedies do what the commands in Texts do.
	Remedies []Opener
	More     []*apipb.ProblemInfo
	// About links to the page of the object with the worst problem.
	About Link
	// Unlisted is the number of further problems that are not shown.
	Unlisted int
}

// Opener is a link to a wizard.
type Opener struct{ Path, Says string }

// maxProblems is how many problems are listed below the worst one. The loss of a rack causes hundreds.
const maxProblems = 6

// Worst returns the banner for the problems of the given kinds, or for all problems. If there are none, its
// title is healthy.
func (p Page) Worst(well string, kinds ...string) Health {
	all := slices.DeleteFunc(slices.Clone(p.Status.Problems), func(x *apipb.ProblemInfo) bool {
		return len(kinds) > 0 && !slices.Contains(kinds, x.Kind) && !p.concernsAll(x)
	})
	if len(all) == 0 {
		return Health{Sign: "well", Title: well}
	}
	if all[0].Acknowledged != nil { // they come last
		listed := all[:min(maxProblems, len(all))]
		return Health{Sign: "risk", Title: p.T("All problems are acknowledged."), More: listed, Unlisted: len(all) - len(listed)}
	}
	first, more := all[0], all[1:]
	h := Health{Sign: "risk", Title: i18n.Sentence(p.ReportedText(first.CodedText.Text(first.Text)))}
	h.Advise(p.ProblemAdvice(first))
	h.More, h.Unlisted = more[:min(maxProblems, len(more))], max(0, len(more)-maxProblems)
	if path := p.PageOf(first.Subject); path != "" && path != p.Path {
		h.About = Link{path, first.Subject}
	}
	if first.Severity == answer.Critical {
		h.Sign = "bad"
	}
	return h
}

// WorstOrHeading is Worst for a title that is no verdict, such as a count. Without problems it has an icon, and no green tick.
func (p Page) WorstOrHeading(icon, title string, kinds ...string) Health {
	h := p.Worst(title, kinds...)
	if h.Sign == "well" {
		h.Sign = icon
	}
	return h
}

// RetractIfUnread replaces a title that was derived from a panel whose data could not be read. A title about a problem stays.
func (p *Page) RetractIfUnread(source Panel) {
	if len(source.Faults) > 0 && p.Health.Sign != "risk" && p.Health.Sign != "bad" {
		p.Health.Sign = "unknown"
		p.Health.Title = p.T("The current state cannot be read.")
	}
}

// Verdict returns the banner for the whole cluster.
func (p Page) Verdict() Health {
	switch {
	case p.Status.Verdict == "unconfirmed":
		h := Health{Sign: "busy", Title: p.T("No new problem is known, but not everything is confirmed yet.")}
		for _, notice := range p.Status.Unconfirmed[:min(maxProblems, len(p.Status.Unconfirmed))] {
			h.Texts = append(h.Texts, i18n.Sentence(p.ReportedText(notice.CodedText.Text(notice.Text))))
		}
		return h
	case len(p.Status.Setup) > 0:
		return p.Worst(p.T("Everything is healthy, but the setup is not complete."))
	}
	return p.Worst(p.T("Everything is healthy. Nothing to do."))
}

// NoticeButtons returns the buttons for the command that a notice names.
func (p Page) NoticeButtons(notice *apipb.NoticeInfo) []Opener {
	return p.remedyButtons(notice.CodedText.Text(notice.Text).Message(), "")
}

// Advise puts the advice for the banner's problem or event into it.
func (h *Health) Advise(a Advice) {
	if a.Means != "" {
		h.Texts = []string{a.Means, a.Remedy}
	}
	h.Remedies = a.Buttons
}

// Openers returns the banner's links to wizards and pages, the remedies first.
func (h Health) Openers() []Opener {
	others := slices.DeleteFunc(slices.Clone(h.Forms), func(form Opener) bool {
		return slices.ContainsFunc(h.Remedies, func(remedy Opener) bool { return remedy.Path == form.Path })
	})
	return slices.Concat(h.Remedies, others)
}

// concernsAll reports whether a problem must be shown on every page.
func (p Page) concernsAll(x *apipb.ProblemInfo) bool { return x.Kind == "quorum" && p.Status.Stale }

// Explain adds the problems of the page's subject to its banner, with their impact and remedy.
func (p *Page) Explain(subject string, kinds ...string) {
	if p.Status.Stale {
		p.Health = Health{
			Sign: "bad", Title: p.T("The state of %s is not known.", subject), Texts: []string{p.T("Last known: %s", p.Health.Title)},
		}
	}
	for _, x := range p.Status.Problems {
		if x.Subject == subject && slices.Contains(kinds, x.Kind) || p.concernsAll(x) {
			p.Health.More = append(p.Health.More, x)
		}
	}
}
