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

// wizard is a form for what needs several answers. It asks, says what will be done, and then does it.
type wizard struct {
	title, intro string
	// operators tells that operators may use it, not only administrators.
	operators bool
	fields    func(a asked, in input) ([]field, error)
	// check returns what would be done, or why it cannot be. It changes nothing.
	check func(a asked, in input) (plan, error)
	// do does it, and tells what it is about. nil: only root on a node may do it, by the command.
	do func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error)
}

// field is a question.
type field struct {
	Name, Label, Hint, Value string
	Kind                     string // text, lines, choice, several or tick
	Options                  []option
	Must                     bool
}

type option struct{ Value, Text, Hint string }

// plan is what will be done.
type plan struct {
	Title   string
	Facts   []fact
	Warning string
	Command string
}

type fact struct{ Name, Text string }

// input are the answers.
type input url.Values

func (in input) get(name string) string { return strings.TrimSpace(url.Values(in).Get(name)) }

func (in input) all(name string) []string { return url.Values(in)[name] }

// wizardView is a step of a wizard.
type wizardView struct {
	Name, Form string // Form is a name of what the browser sends, by which it is done once
	Intro      string
	Fields     []field
	Fault      string
	Plan       *plan
	OnlyRoot   bool
	Given      []given // for the next step
}

type given struct{ Name, Value string }

// Selected tells whether an option was chosen.
func (f field) Selected(value string) bool { return f.Value == value }

// may tells whether a user can do what a wizard does.
func (z wizard) may(u user) bool {
	return u.role == access.Administrator || z.operators && u.role == access.Operator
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
	// What was confirmed is checked again. If another node has done it before it failed, that is found here.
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
	if j := c.jobs.of(u, v.Form); confirmed && j != nil { // the other request of a double click has begun it meanwhile
		toJob(w, r, j)
		return
	}
	c.render(w, "wizard.html", p)
}

// errRole is for users who typed the address of a form that they are not shown.
var errRole = fault("your role does not allow this: ask root on a node, who gives roles with `clusterctl user add`")

// ask makes the step of a wizard: what will be done if the answers can be used, and else the questions.
func (c *Console) ask(r *http.Request, z wizard, p *page, v *wizardView, in input, answered bool) error {
	ctx, cancel := context.WithTimeout(r.Context(), viewTime)
	defer cancel()
	a, err := c.asked(ctx, p, r.Form)
	if err == nil && !z.may(p.User) {
		err = errRole
	}
	if err != nil {
		return err
	}
	p.Health = health{Sign: "well", Title: p.T(z.title)}
	return z.step(a, v, in, answered)
}

// step makes the questions, and what will be done if they are answered.
func (z wizard) step(a asked, v *wizardView, in input, answered bool) (err error) {
	p := a.page
	if v.Fields, err = z.fields(a, in); err != nil {
		return err
	}
	for i := range v.Fields {
		if f := &v.Fields[i]; in.all(f.Name) != nil {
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
			v.Fault = p.T("%s: this is needed.", p.T(f.Label))
			return nil
		}
		// The cluster may have changed since it was chosen.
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

// choose makes the options of a field, and chooses the first one.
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

// Chosen tells whether one of several options was chosen.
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

// command writes what does the same in a terminal.
func command(words ...string) string { return "clusterctl " + strings.Join(words, " ") }
