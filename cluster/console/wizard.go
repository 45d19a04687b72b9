package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"quorate/cluster/access"
	"quorate/internal/shell"
)

// wizard is a multi-step form. It collects input, shows the plan, and then executes it.
type wizard struct {
	title, intro string
	// operators allows operators to use the wizard, not only administrators.
	operators bool
	// byTag also allows users who have the role only for the VMs with some tag.
	byTag  bool
	fields func(a viewRequest, in input) ([]field, error)
	// check returns the plan, or the reason why it is not possible. It changes nothing.
	check func(a viewRequest, in input) (plan, error)
	// do executes the plan and reports its progress. If do is nil, only root on a node may run the command.
	do func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error)
}

// field is an input of a wizard.
type field struct {
	Name, Label, Hint, Value string
	Kind                     string // text, lines, choice, several, tick, or hidden (an object's state when the form was rendered)
	Options                  []option
	Must                     bool
}

type option struct{ Value, Text, Hint string }

// plan describes the action that the user is asked to confirm.
type plan struct {
	Title   string
	PointMs int64 // time of the restore point concerned, or 0
	Facts   []fact
	Warning string
	Command string
}

type fact struct{ Name, Text string }

// input holds the submitted form values.
type input url.Values

func (in input) get(name string) string { return strings.TrimSpace(url.Values(in).Get(name)) }

func (in input) all(name string) []string { return url.Values(in)[name] }

// wizardView is a step of a wizard.
type wizardView struct {
	Name, Form string // Form is a unique ID that makes the submission idempotent
	Intro      string
	Fields     []field
	Fault      string
	Plan       *plan
	OnlyRoot   bool
	Given      []given // for the next step
}

type given struct{ Name, Value string }

// Selected reports whether an option is selected.
func (f field) Selected(value string) bool { return f.Value == value }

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
	v := &wizardView{Name: name, Form: cmp.Or(in.get("form"), rand.Text()), Intro: z.intro, OnlyRoot: z.do == nil}
	p.View = v
	step := in.get("step")
	confirmed := r.Method == http.MethodPost && step == "do" && z.do != nil
	if j := c.jobs.of(u, v.Form); confirmed && j != nil {
		toJob(w, r, j)
		return
	}
	// Check the confirmed plan again. This detects that another node executed it before failing.
	if err := c.ask(r, z, &p, v, in, r.Method == http.MethodPost && step != "change"); err != nil {
		c.renderError(w, p, err)
		return
	}
	if confirmed && v.Plan != nil {
		again := url.Values{"do": {name}}
		for _, g := range v.Given {
			again.Add(g.Name, g.Value)
		}
		j, err := c.begin(&job{id: v.Form, title: z.title, command: v.Plan.Command, again: "/wizard?" + again.Encode()}, u,
			func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
				return z.do(ctx, api, in, tell)
			})
		if err == nil {
			toJob(w, r, j)
			return
		}
		v.Fault = sentence(plain(p.Lang, err))
	}
	if j := c.jobs.of(u, v.Form); confirmed && j != nil { // the other request of a double click has started the job meanwhile
		toJob(w, r, j)
		return
	}
	c.render(w, "wizard.html", p)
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
	p := a.page
	if v.Fields, err = z.fields(a, in); err != nil {
		return err
	}
	for i := range v.Fields {
		if f := &v.Fields[i]; in.all(f.Name) != nil && f.Kind != "hidden" {
			f.Value = in.get(f.Name)
		} else if (answered || in.get("step") == "change") && f.Kind == "tick" {
			f.Value = ""
		}
	}
	for _, f := range v.Fields {
		for _, value := range in.all(f.Name) {
			v.Given = append(v.Given, given{f.Name, value})
		}
	}
	if !answered {
		return nil
	}
	for _, f := range v.Fields {
		if f.Must && f.Value == "" {
			v.Fault = p.T("%s: this field is required.", p.T(f.Label))
			return nil
		}
		// The cluster may have changed since the option was chosen.
		if f.Kind == "choice" && in.get(f.Name) != "" && !slices.ContainsFunc(f.Options, func(o option) bool { return o.Value == f.Value }) {
			v.Fault = p.T("%s: %s cannot be chosen now.", p.T(f.Label), f.Value)
			return nil
		}
	}
	plan, err := z.check(a, in)
	if err != nil {
		v.Fault = sentence(plain(p.Lang, err))
		return nil
	}
	v.Plan = &plan
	return nil
}

// choose turns a field into a choice among options, with the first as the default.
func choose(f field, options ...option) field {
	f.Kind, f.Options = "choice", options
	if f.Value == "" && len(options) > 0 {
		f.Value = options[0].Value
	}
	return f
}

// names makes options of names.
func names(all []string) (out []option) {
	for _, name := range all {
		out = append(out, option{Value: name, Text: name})
	}
	return out
}

// Chosen reports whether an option of a multiple-choice field was selected.
func (v *wizardView) Chosen(name, value string) bool {
	return slices.ContainsFunc(v.Given, func(g given) bool { return g.Name == name && g.Value == value })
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
