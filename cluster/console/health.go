package console

import (
	"slices"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
)

// health is the banner at the top of a page: the current status and the recommended actions.
type health struct {
	Sign  string // well, busy, risk or bad
	Title string
	Texts []string
	Acts  []act
	Forms []form
	More  []*apipb.ProblemInfo
	// About links to the page of the object with the worst problem.
	About link
	// Unlisted is the number of further problems that are not shown.
	Unlisted int
}

// form is a link to a wizard.
type form struct{ Path, Says string }

// maxProblems is how many problems are listed below the worst one. The loss of a rack causes hundreds.
const maxProblems = 6

// worst returns the banner for the problems of the given kinds, or for all problems. If there are none, its
// title is healthy.
func (p page) worst(well string, kinds ...string) health {
	all := slices.DeleteFunc(slices.Clone(p.Status.Problems), func(x *apipb.ProblemInfo) bool {
		return len(kinds) > 0 && !slices.Contains(kinds, x.Kind) && !p.concernsAll(x)
	})
	if len(all) == 0 {
		return health{Sign: "well", Title: well}
	}
	first, more := all[0], all[1:]
	h := health{Sign: "risk", Title: sentence(p.reportedText(first.Text))}
	h.Texts = []string{p.reportedText(first.Means), p.reportedText(first.Remedy)}
	h.More, h.Unlisted = more[:min(maxProblems, len(more))], max(0, len(more)-maxProblems)
	if path := p.pageOf(first.Subject); path != "" && path != p.Path {
		h.About = link{path, first.Subject}
	}
	if first.Severity == answer.Critical {
		h.Sign = "bad"
	}
	return h
}

// concernsAll reports whether a problem must be shown on every page.
func (p page) concernsAll(x *apipb.ProblemInfo) bool { return x.Kind == "quorum" && p.Status.Stale }

// explain adds the problems of the page's subject to its banner, with their impact and remedy.
func (p *page) explain(subject string, kinds ...string) {
	if p.Status.Stale {
		p.Health = health{
			Sign: "bad", Title: p.T("The state of %s is not known.", subject), Texts: []string{p.T("Last known: %s", p.Health.Title)},
		}
	}
	for _, x := range p.Status.Problems {
		if x.Subject == subject && slices.Contains(kinds, x.Kind) || p.concernsAll(x) {
			p.Health.More = append(p.Health.More, x)
		}
	}
}
