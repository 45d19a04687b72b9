package console

import (
	"crypto/rand"
	"net/http"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

// createCluster is the wizard for servers that are in no cluster. Nobody can sign in there, so it makes no
// API calls and only shows the commands for root.
var createCluster = ui.Wizard{
	Title: "Create a cluster", Intro: "This server is in no cluster. To join an existing cluster, add the server from that cluster.",
	Fields: func(ui.Request, ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			{Name: "name", Label: "Name", Hint: "Letters, digits and hyphens.", Kind: "text", Must: true},
			{
				Name: "address", Label: "Address", Hint: "A free address in the clients' network. It moves to another node if its node fails.",
				Kind: "text",
			},
			{
				Name: "nodes", Label: "Other servers", Hint: "One per line: what `clusterctl node enroll` printed there, " +
					"or plain names if all servers have the same enrolment key.", Kind: "lines",
			},
			{Name: "portal", Label: "Portal of the SAN", Hint: "Its LUNs become witness and volumes.", Kind: "text"},
		}, nil
	},
	OnlyRoot: true,
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		name := in.Get("name")
		if err := cluster.CheckName("cluster", name); err != nil {
			return ui.Plan{}, err
		}
		servers := ui.Command{}.With("--node", a.Node).WithEach("--node", in.Lines("nodes")).With("--portal", in.Get("portal"))
		return ui.Plan{
			Title: a.T("Run this as root on %s", a.Node), Facts: []ui.Fact{
				{Name: a.T("First"), Text: a.T("the servers are tested, and nothing is changed")}, {
					Name: a.T("Then"), Text: a.T("the cluster is created, and the witness disk is written to"),
				}, {Name: a.T("Finally"), Text: a.T("you reload this page, and sign in")},
			},
			Command: ui.Clusterctl("validate").And(servers).
				Then(ui.Clusterctl("create").With("--name", name).With("--ip", in.Get("address")).And(servers)),
		}, nil
	},
}

func (c *Console) createPage(w http.ResponseWriter, r *http.Request) {
	if c.Cluster.ConsoleSecret() != nil {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	if err := r.ParseForm(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	in := ui.Input(r.Form)
	v := &ui.WizardView{Form: rand.Text(), Intro: createCluster.Intro, OnlyRoot: true}
	p := ui.Page{
		Lang: i18n.LanguageOf(r), Node: c.Node, Path: "/create", Still: true, View: v,
		Status: &apipb.StatusResponse{Cluster: &apipb.ClusterInfo{Name: c.Node}},
	}
	p.Health.Title = p.T(createCluster.Title)
	if err := createCluster.Step(ui.Request{Ctx: r.Context(), Query: r.Form, Page: &p}, v, in,
		r.Method == http.MethodPost && in.Get("step") != "change"); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	c.server.Render(w, "create.html", p)
}
