package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/internal/shell"
)

// wizard is a multi-step form. It collects input, shows the plan, and then executes it.
type wizard struct {
	title, intro string
	// operators allows operators to use the wizard, not only administrators.
	operators bool
	// byTag also allows users who have the role only for the VMs with some tag.
	byTag bool
	// atOnce applies a harmless change without a confirmation. The plan is shown only on request.
	atOnce bool
	// cancellable means that the job can be ended at any time without leaving anything behind. Other jobs are
	// cancelled through their tasks in the cluster.
	cancellable bool
	// back returns the page to which Cancel leads, and which shows the result of a quick job. It is optional.
	back func(in input) string
	// from is the page to which Cancel leads if there is no back.
	from   string
	fields func(a viewRequest, in input) ([]field, error)
	// check returns the plan, or the reason why it is not possible. It changes nothing.
	check func(a viewRequest, in input) (plan, error)
	// do executes the plan and reports its progress. Without do and prepare, only root on a node may run the command.
	do func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error)
	// prepare replaces check and do: the plan that it returns has its run set. Such a wizard begins with the plan if
	// it has no questions.
	prepare func(a viewRequest, in input) (plan, error)
}

// plan describes the action that the user is asked to confirm.
type plan struct {
	Title   string
	PointMs int64 // time of the restore point concerned, or 0
	Facts   []fact
	Warning string
	Command string
	run     work // see wizard.prepare
}

type fact struct{ Name, Text string }

// work is what a job does. It reports its progress with tell.
type work func(ctx context.Context, api service, tell func(phrase)) (outcome, error)

// calling returns work that makes one API call, such as service.VmStart, and then reports done.
func calling[Q, R any](
	call func(service, context.Context, *connect.Request[Q]) (*connect.Response[R], error), request *Q, done phrase,
) work {
	return func(ctx context.Context, api service, _ func(phrase)) (outcome, error) {
		_, err := call(api, ctx, connect.NewRequest(request))
		return outcome{Text: done}, err
	}
}

// backTo is a wizard.back that always leads to one page.
func backTo(path string) func(input) string { return func(input) string { return path } }

// backToNamed is a wizard.back that leads to the page of the object in the field "name".
func backToNamed(path string) func(input) string {
	return func(in input) string { return path + "?name=" + escape(in.get("name")) }
}

// wizardView is a step of a wizard.
type wizardView struct {
	Name, Form string // Form is a unique ID that makes the submission idempotent
	Intro      string
	Fields     []field
	Advanced   []field
	Secrets    []field
	// Unfolded opens the advanced part, because the user has changed something in it.
	Unfolded bool
	Fault    string
	Plan     *plan
	OnlyRoot bool
	AtOnce   bool
	// OnlyPlan means that the wizard has no questions.
	OnlyPlan bool
	Back     string
	Cancel   string
	Given    []given // for the next step
}

type given struct{ Name, Value string }

// may reports whether the user may use the wizard.
func (z wizard) may(u user) bool {
	role := u.role
	if z.byTag {
		role = u.caller().HighestRole()
	}
	return role == access.Administrator || z.operators && role == access.Operator
}

func (c *Console) wizardPage(w http.ResponseWriter, r *http.Request, u user) {
	if err := r.ParseForm(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	name, in := r.Form.Get("do"), input(r.Form)
	z, is := wizards()[name]
	if !is {
		http.NotFound(w, r)
		return
	}
	p := page{Lang: langOf(r), Node: c.Node, User: u, Path: "/wizard", Still: true}
	v := &wizardView{
		Name: name, Form: cmp.Or(in.get("form"), rand.Text()), Intro: z.intro, OnlyRoot: z.do == nil && z.prepare == nil, AtOnce: z.atOnce,
	}
	if p.View, v.Cancel = v, z.from; z.back != nil {
		v.Back = z.back(in)
		v.Cancel = v.Back
	}
	p.section = v.Cancel
	step := in.get("step")
	confirmed := r.Method == http.MethodPost && step == "do" && !v.OnlyRoot
	j := c.jobs.of(u, v.Form)
	if !confirmed || j == nil {
		// Check the confirmed plan again. This detects that another node executed it before failing.
		if err := c.ask(r, z, &p, v, in, r.Method == http.MethodPost && step != "change"); err != nil {
			c.renderError(w, p, err)
			return
		}
		j = c.jobs.of(u, v.Form) // the other request of a double click may have started the job meanwhile
	}
	if confirmed && j == nil && v.Plan != nil && v.Fault == "" {
		var err error
		if j, err = c.beginPlan(z, v, in, u); err != nil {
			v.Fault = sentence(plain(p.Lang, err))
		}
	}
	if confirmed && j != nil {
		j.awaitBriefly(r.Context())
		err := j.failure()
		if err == nil || !z.atOnce || v.Plan == nil {
			c.toJob(w, r, j)
			return
		}
		v.Fault, v.Form = sentence(plain(p.Lang, err)), rand.Text() // the corrected form is a new submission
	}
	if z.atOnce && v.Fault != "" && !v.OnlyPlan {
		v.Plan = nil
	}
	c.render(w, "wizard.html", p)
}

// beginPlan starts the job of a confirmed plan.
func (c *Console) beginPlan(z wizard, v *wizardView, in input, u user) (*job, error) {
	again := url.Values{"do": {v.Name}}
	for _, g := range v.Given {
		again.Add(g.Name, g.Value)
	}
	run := v.Plan.run
	if run == nil {
		run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
			return z.do(ctx, api, in, tell)
		}
	}
	return c.begin(&job{
		id: v.Form, title: z.title, command: v.Plan.Command, again: "/wizard?" + again.Encode(), back: v.Back, cancellable: z.cancellable,
	}, u, run)
}

// errRole is returned to users who open the URL of a wizard that their role does not allow.
var errRole = fault("your role does not allow this: ask root on a node, who gives roles with `clusterctl user add`")

// ask builds the current step of a wizard: the plan if the input is valid, and otherwise the form.
func (c *Console) ask(r *http.Request, z wizard, p *page, v *wizardView, in input, answered bool) error {
	ctx, cancel := context.WithTimeout(r.Context(), viewTime)
	defer cancel()
	a, err := c.newViewRequest(ctx, p, r.Form)
	if err == nil && !z.may(p.User) {
		err = errRole
	}
	if err != nil {
		return err
	}
	p.Health = health{Sign: "well", Title: p.T(z.title)}
	return z.step(a, v, in, answered)
}

// step builds the form fields and, if the form was submitted, the plan.
func (z wizard) step(a viewRequest, v *wizardView, in input, answered bool) (err error) {
	var fields []field
	if z.fields != nil {
		if fields, err = z.fields(a, in); err != nil {
			return err
		}
	}
	v.OnlyPlan = z.prepare != nil && !slices.ContainsFunc(fields, func(f field) bool { return f.Kind != "hidden" && !f.isSecret() })
	if v.OnlyPlan && !answered {
		for _, f := range fields {
			url.Values(in).Set(f.Name, f.Value)
		}
	}
	v.arrange(fields, in, answered || in.get("step") == "change")
	if !answered && !v.OnlyPlan {
		return nil
	}
	if v.Fault = firstRefusal(a.page, slices.Concat(v.Fields, v.Advanced), in); v.Fault != "" {
		return nil
	}
	check := z.check
	if z.prepare != nil {
		check = z.prepare
	}
	plan, err := check(a, in)
	if err != nil {
		v.Fault = sentence(plain(a.Lang, err))
		return nil
	}
	if v.Plan = &plan; answered && in.get("step") == "do" {
		v.Fault = firstRefusal(a.page, v.Secrets, in)
	}
	return nil
}

// arrange fills the fields with the input, and sorts them into the parts of the form.
func (v *wizardView) arrange(fields []field, in input, submitted bool) {
	for _, f := range fields {
		if f.isSecret() {
			f.Value = ""
			v.Secrets = append(v.Secrets, f)
			continue
		}
		before := f
		if f.fill(in, submitted); f.Advanced {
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

func firstRefusal(p *page, fields []field, in input) string {
	for _, f := range fields {
		if text := f.refusal(p, in); text != "" {
			return text
		}
	}
	return ""
}

// yesOrNo says whether a box was ticked.
func (p page) yesOrNo(value string) string {
	if value == "" {
		return p.T("no")
	}
	return p.T("yes")
}

// flagged returns the flags whose values are not empty. It takes each flag with its value.
func flagged(pairs ...string) (words []string) {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			words = append(words, pair[0], shell.Quote(pair[1]))
		}
	}
	return words
}

// command returns a clusterctl command line.
func command(words ...string) string { return "clusterctl " + strings.Join(words, " ") }
