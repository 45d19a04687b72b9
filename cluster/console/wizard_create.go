package console

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

// createCluster is the wizard for servers that are in no cluster. Nobody can sign in there, so it makes no
// API calls and only shows the commands for root.
var createCluster = wizard{
	title: "Create a cluster", intro: "This server is in no cluster. To join an existing cluster, add the server from that cluster.",
	fields: func(viewRequest, input) ([]field, error) {
		return []field{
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
	check: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		if err := cluster.CheckName("cluster", name); err != nil {
			return plan{}, err
		}
		var servers string
		for _, line := range strings.Split(in.get("nodes"), "\n") {
			if line = strings.TrimSpace(line); line != "" {
				servers += " --node " + shell.Quote(line)
			}
		}
		if portal := in.get("portal"); portal != "" {
			servers += " --portal " + shell.Quote(portal)
		}
		address := ""
		if ip := in.get("address"); ip != "" {
			address = " --ip " + shell.Quote(ip)
		}
		here := " --node " + shell.Quote(a.Node)
		return plan{
			Title: a.T("Run this as root on %s", a.Node), Facts: []fact{
				{a.T("First"), a.T("the servers are tested, and nothing is changed")}, {
					a.T("Then"), a.T("the cluster is created, and the witness disk is written to"),
				}, {a.T("Finally"), a.T("you reload this page, and sign in")},
			},
			Command: fmt.Sprintf("clusterctl validate%s%s\nclusterctl create --name %s%s%s%s",
				here, servers, shell.Quote(name), address, here, servers),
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
	in := input(r.Form)
	v := &wizardView{Form: rand.Text(), Intro: createCluster.intro, OnlyRoot: true}
	p := page{
		Lang: langOf(r), Node: c.Node, Path: "/create", Still: true, View: v,
		Status: &apipb.StatusResponse{Cluster: &apipb.ClusterInfo{Name: c.Node}},
	}
	p.Health.Title = p.T(createCluster.title)
	if err := createCluster.step(viewRequest{ctx: r.Context(), q: r.Form, console: c, page: &p}, v, in,
		r.Method == http.MethodPost && in.get("step") != "change"); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	c.render(w, "create.html", p)
}
