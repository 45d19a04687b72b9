package kit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
)

// Wizard is a multi-step form. It collects input, shows the plan, and then executes it.
type Wizard struct {
	Title, Intro string
	// Operators allows operators to use the wizard, not only administrators.
	Operators bool
	// ByTag also allows users who have the role only for the VMs with some tag.
	ByTag bool
	// AtOnce applies a harmless change without a confirmation. The plan is shown only on request.
	AtOnce bool
	// Edits means that the fields begin with the cluster's current settings. See mergeChanges.
	Edits bool
	// Cancellable means that the job can be ended at any time without leaving anything behind. Other jobs are
	// cancelled through their tasks in the cluster.
	Cancellable bool
	// Back returns the page to which Cancel leads, and which shows the result of a quick job. It is optional.
	Back func(in Input) string
	// ShowsJob shows the page of the job, even if it was quick, instead of going back.
	ShowsJob bool
	Fields   func(a Request, in Input) ([]Field, error)
	// Prepare returns the plan, or the reason why it is not possible. It changes nothing. A wizard that has no questions
	// begins with its plan.
	Prepare func(a Request, in Input) (Plan, error)
	// AsRoot is Plan.AsRoot for all of its plans.
	AsRoot bool
}

// Plan describes the action that the user is asked to confirm.
type Plan struct {
	Title string
	// Summary says in a sentence what the plan does. It is optional.
	Summary string
	PointMs int64 // time of the restore point concerned, or 0
	Facts   []Fact
	// Warning is only for what the cluster cannot know, and for calls without a preview. The plan shows the cluster's own answer.
	Warning string
	Lists   []PlanList
	// MustBeSeen shows the plan, with its warning, also in a form that is applied at once.
	MustBeSeen bool
	// AsRoot means that the work needs root. An owner confirms it with the credentials, and an administrator gets only the command.
	AsRoot  bool
	Command Command
	Run     Work
	// Previews replaces Run in the preview, which ends a work at its first change. It has the steps that matter, each of which must be
	// possible now. An empty list is for a work that a preview would really do: one that changes something without the API, or a test
	// whose calls only read.
	Previews []Work

	effects []*apipb.EffectInfo
}

// PlanList is a list of warnings in English below the facts of a plan. An empty list is not shown.
type PlanList struct {
	Title string
	Items []string
	// Folded shows only the title until the user opens it.
	Folded bool
}

// Fact is a text with its name, in a plan or a result.
type Fact struct{ Name, Text string }

// Work is what a job does. It reports its progress with tell.
type Work func(ctx context.Context, api Service, tell func(i18n.Phrase)) (Outcome, error)

// BackTo is a wizard.back that always leads to one page.
func BackTo(path string) func(Input) string { return func(Input) string { return path } }

// BackToNamed is a wizard.back that leads to the page of the object in the field "name".
func BackToNamed(path string) func(Input) string {
	return func(in Input) string { return path + "?name=" + Escape(in.Get("name")) }
}

// WizardView is a step of a wizard.
type WizardView struct {
	Name, Form string // Form is a unique ID that makes the submission idempotent
	Intro      string
	Fields     []Field
	Advanced   []Field
	Secrets    []Field
	// Unfolded opens the advanced part, because the user has changed something in it.
	Unfolded bool
	Fault    string
	// Remedies open the forms that the fault recommends.
	Remedies []Opener
	// Changed means that the plan has other consequences than the user has confirmed.
	Changed bool
	Marked  int // the number of fields with an error
	Plan    *Plan
	// OnlyRoot means that this user cannot execute the plan.
	OnlyRoot bool
	AtOnce   bool
	// OnlyPlan means that the wizard has no questions.
	OnlyPlan bool
	Cancel   string
	Given    []given // for the next step
}

type given struct{ Name, Value string }

// may reports whether the user may use the wizard.
func (z Wizard) may(u User) bool {
	role := u.Role
	if z.ByTag {
		role = u.Caller().HighestRole()
	}
	return role == access.Administrator || z.Operators && role == access.Operator
}

func (s *Server) wizardPage(w http.ResponseWriter, r *http.Request, u User) {
	if err := parseForm(w, r, u); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	name, in := r.Form.Get("do"), Input(r.Form)
	z, is := s.Wizards[name]
	if !is {
		s.servePage(w, r, u) // it says that there is no such page
		return
	}
	p := Page{Lang: i18n.LanguageOf(r), Node: s.Node, User: u, Path: "/wizard", Still: true}
	v := &WizardView{Name: name, Form: cmp.Or(in.Get("form"), rand.Text()), Intro: z.Intro, AtOnce: z.AtOnce}
	p.View = v
	if z.Back != nil {
		v.Cancel = z.Back(in)
	}
	p.section = v.Cancel
	step := in.Get("step")
	confirmed := r.Method == http.MethodPost && step == "do"
	j := s.Jobs.Of(u, v.Form)
	if !confirmed || j == nil {
		err := s.ask(r, z, &p, v, in, r.Method == http.MethodPost && step != "change")
		j = s.Jobs.Of(u, v.Form) // the other request of a double click may have started the job meanwhile
		// The effects of the same form on another node may be why it is refused here.
		if confirmed && j == nil && (err != nil || v.Fault != "") && s.submittedElsewhere(r.Context(), u, v.Form) != nil {
			http.Redirect(w, r, jobPath(v.Form), http.StatusSeeOther)
			return
		}
		if err != nil {
			s.RenderError(w, p, err)
			return
		}
	}
	if failed := s.Jobs.Of(u, in.Get("failed")); failed != nil && failed.Failure() != nil && v.Plan == nil && v.Fault == "" {
		v.Refuse(&p, failed.Failure())
	}
	if confirmed && j == nil && v.Plan != nil && v.Fault == "" && !v.OnlyRoot && v.wasSeen(in) {
		var err error
		if j, err = s.beginPlan(r, z, v, u); err != nil {
			v.Refuse(&p, err)
		}
	}
	if confirmed && j != nil {
		j.awaitBriefly(r.Context())
		err := j.Failure()
		if err == nil || !v.AtOnce || v.Plan == nil || errors.Is(err, errSubmitted) || j.mayRepeatAsOwner(u, err) {
			s.toJob(w, r, j)
			return
		}
		v.Refuse(&p, err)
		v.Form = rand.Text() // the corrected form is a new submission
	}
	if v.AtOnce && v.Fault != "" && !v.OnlyPlan {
		v.Plan = nil
	}
	s.Render(w, "wizard.html", p)
}

// beginPlan starts the job of a confirmed plan.
func (s *Server) beginPlan(r *http.Request, z Wizard, v *WizardView, u User) (*job, error) {
	work := v.Plan.Run
	if v.Plan.AsRoot {
		var err error
		if work, err = s.confirm(r, u, work); err != nil {
			if j := s.Jobs.Of(u, v.Form); j != nil { // the other request of a double click has used the code
				return j, nil
			}
			return nil, err
		}
	}
	again := url.Values{"do": {v.Name}, "failed": {v.Form}}
	for _, g := range v.Given {
		again.Add(g.Name, g.Value)
	}
	j := &job{
		ID: v.Form, Title: z.Title, command: v.Plan.Command, again: "/wizard?" + again.Encode(), fields: v.allFields(),
		cancellable: z.Cancellable, asRoot: v.Plan.AsRoot,
	}
	if !z.ShowsJob {
		j.back = v.Cancel
	}
	return s.begin(j, u, work)
}

// ErrRole is returned to users who open the URL of a wizard that their role does not allow.
var ErrRole = i18n.Fault("your role does not allow this: ask root on a node, who gives roles with `clusterctl user add`")

// ask builds the current step of a wizard: the plan if the input is valid, and otherwise the form.
func (s *Server) ask(r *http.Request, z Wizard, p *Page, v *WizardView, in Input, answered bool) error {
	ctx, cancel := context.WithTimeout(r.Context(), ViewTime)
	defer cancel()
	a, err := s.NewViewRequest(ctx, p, r.Form)
	if err == nil && !z.may(p.User) {
		err = ErrRole
	}
	if err != nil {
		return err
	}
	p.Health = Health{Sign: "well", Title: p.T(z.Title)}
	return z.Step(a, v, in, answered)
}

// Step builds the form fields and, if the form was submitted, the plan.
func (z Wizard) Step(a Request, v *WizardView, in Input, answered bool) (err error) {
	var fields []Field
	if z.Fields != nil {
		if fields, err = z.Fields(a, in); err != nil {
			return err
		}
	}
	if in.Ticked(asOwner) {
		fields = append(fields, Carried(in, asOwner))
	}
	v.OnlyPlan = !slices.ContainsFunc(fields, func(f Field) bool { return f.Kind != "hidden" && !f.IsSecret() })
	if v.OnlyPlan && !answered {
		for _, f := range fields {
			url.Values(in).Set(f.Name, f.Value)
		}
	}
	var conflicts map[string]string
	if z.Edits {
		fields, conflicts = mergeChanges(a.Page, fields, in)
	}
	v.arrange(fields, in, answered || in.Get("step") == "change")
	if v.Fault = v.markEach(func(f Field) string { return conflicts[f.Name] }, v.Fields, v.Advanced); v.Fault != "" {
		return nil
	}
	if !answered && !v.OnlyPlan {
		return nil
	}
	if v.Fault = v.check(a.Page, in, v.Fields, v.Advanced); v.Fault != "" {
		return nil
	}
	plan, err := z.Prepare(a, in)
	if err != nil {
		v.refuseAll(a.Page, err)
		return nil
	}
	v.Plan = &plan
	if z.AsRoot || plan.AsRoot || in.Ticked(asOwner) {
		v.requireRoot(a.User)
	}
	if answered && in.Get("step") == "do" && !v.OnlyRoot && (!plan.AsRoot || in.Ticked("seen")) {
		v.Fault = v.check(a.Page, in, v.Secrets)
	}
	if v.Fault != "" || v.OnlyRoot {
		return nil
	}
	lacksSecrets := slices.ContainsFunc(fields, Field.IsSecret) && in.Get("step") != "do" // they may be what the refusal is about
	if err := plan.askCluster(a); err != nil && !lacksSecrets {
		v.Refuse(a.Page, err)
		v.Plan = nil
	}
	return nil
}

// arrange fills the fields with the input, and sorts them into the parts of the form.
func (v *WizardView) arrange(fields []Field, in Input, submitted bool) {
	for _, f := range fields {
		if f.IsSecret() {
			f.Value = ""
			v.Secrets = append(v.Secrets, f)
			continue
		}
		before := f
		f.fill(in, submitted)
		if f.Advanced {
			v.Advanced = append(v.Advanced, f)
			v.Unfolded = v.Unfolded || f.Value != before.Value || !slices.Equal(f.Values, before.Values)
		} else {
			v.Fields = append(v.Fields, f)
		}
		values := in[f.Name]
		if values == nil && (f.Kind == "tick" || f.Kind == "several") && submitted && (before.Value != "" || before.Values != nil) {
			values = []string{""} // otherwise the link back from a failed job would restore the default
		}
		for _, value := range values {
			v.Given = append(v.Given, given{f.Name, value})
		}
	}
}

// check puts the error of each invalid field beside it, and returns the first one.
func (v *WizardView) check(p *Page, in Input, parts ...[]Field) string {
	return v.markEach(func(f Field) string { return f.refusal(p, in) }, parts...)
}

// markEach marks the fields that have a fault, and returns the first one.
func (v *WizardView) markEach(faultOf func(Field) string, parts ...[]Field) (first string) {
	for _, fields := range parts {
		for i := range fields {
			if text := faultOf(fields[i]); text != "" {
				v.mark(&fields[i], text)
				first = cmp.Or(first, text)
			}
		}
	}
	return first
}

// ErrNoChange refuses a form in which the user has changed nothing.
var ErrNoChange = i18n.Fault("no setting was changed")

// ErrNothingToApply is ErrNoChange for the settings of a VM.
var ErrNothingToApply = i18n.Fault("there is nothing to apply: no setting was changed")

// SettingsChanged is the result of a form that has no more to say.
var SettingsChanged = i18n.Say("The settings were changed.")

// confirmField is the name of the field that TypedName reads.
const confirmField = "confirm"

// TypedName confirms an irreversible action: it fails unless the user typed the object's name.
func TypedName(in Input, name string) error {
	if !strings.EqualFold(in.Get(confirmField), name) {
		return AtField(confirmField, i18n.Fault("type %s to confirm, not %q", name, in.Get(confirmField)))
	}
	return nil
}
