package kit

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"quorate/ui/console/i18n"
)

type jobView struct {
	Step, Command string
	Again         string // URL of the wizard, set after a failure
	AsOwner       string // the same, with an owner's confirmation
	ID, Back      string
	Cancel        []Opener
	Remedies      []Opener
	Outcome
}

// jobPage renders the progress of a job and finally its result.
func jobPage(a Request) error {
	j := a.Server.Jobs.Of(a.User, a.Query.Get("id"))
	if j == nil || errors.Is(j.Failure(), errSubmitted) {
		return showSubmission(a, a.Query.Get("id"))
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	v := &jobView{ID: j.ID, Command: j.command.String(), Back: cmp.Or(j.back, "/"), Cancel: a.jobButtons(j)}
	if j.end != nil {
		v.Outcome = *j.end
	}
	if (j.asRoot || v.Secret) && j.session != a.User.Session {
		v.Outcome = Outcome{}
	}
	a.View = v
	switch {
	case j.end == nil:
		v.Step = j.step.In(a.Lang)
		a.Health = Health{Sign: "busy", Title: a.T(j.Title), Texts: []string{a.T("The task continues even if you leave this page.")}}
	case j.err != nil:
		v.Outcome, v.Again, v.Remedies = Outcome{}, j.again, a.errorButtons(j.err)
		if j.mayRepeatAsOwner(a.User, j.err) {
			v.AsOwner = j.again + "&" + asOwner + "=yes"
		}
		a.Health = Health{Sign: "bad", Title: a.T("%s: failed.", a.T(j.Title)), Texts: []string{a.formError(j.err, j.fields)}}
	default:
		v.explainFailures(a, j.fields)
		a.Health = Health{Sign: "well", Title: j.end.Text.In(a.Lang)}
		if len(j.end.Warnings) > 0 {
			a.Health.Sign = "risk"
		}
		if j.end.Partial {
			a.Health.Sign = "bad"
		}
		if r := j.end.Report; r != nil && r.Errors+r.Warnings > 0 {
			a.Health.Sign = "risk"
			if r.Errors > 0 {
				a.Health.Sign = "bad"
			}
		}
	}
	return nil
}

// explainFailures words the errors of single operations like that of a whole job, with buttons instead of commands.
func (v *jobView) explainFailures(a Request, fields []Field) {
	v.Facts = slices.Clone(v.Facts)
	for i, err := range v.Failures {
		if err == nil {
			continue
		}
		v.Facts[i].Text = a.T("This has failed: %s", a.formError(err, fields))
		for _, button := range a.errorButtons(err) {
			if !slices.Contains(v.Remedies, button) {
				v.Remedies = append(v.Remedies, button)
			}
		}
	}
}

// jobButtons returns the button that cancels a job, if that is possible.
func (p Page) jobButtons(j *job) []Opener {
	if !j.cancellable || j.Ended() {
		return nil
	}
	return []Opener{{"/wizard?do=job-cancel&job=" + Escape(j.ID), p.T("Cancel")}}
}

var cancelJob = Wizard{
	Title: "Cancel a task", Intro: "It ends without a result.", Operators: true, ByTag: true, Back: BackTo("/tasks"), Fields: Carrying("job"),
	Prepare: func(a Request, in Input) (Plan, error) {
		j := a.Server.Jobs.Of(a.User, in.Get("job"))
		if j == nil || a.jobButtons(j) == nil {
			return Plan{}, i18n.Fault("this node runs no such task of yours that can be cancelled")
		}
		return Plan{
			Title: a.T("Cancel this task?"), Facts: []Fact{{a.T("Form"), a.T(j.Title)}}, Command: j.command.Also(Command{"^C"}),
			Previews: []Work{},
			Run: func(context.Context, Service, func(i18n.Phrase)) (Outcome, error) {
				j.cancel()
				<-j.Done
				return Outcome{Text: i18n.Say("The task was cancelled.")}, nil
			},
		}, nil
	},
}
