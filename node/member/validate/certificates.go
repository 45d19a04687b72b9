package validate

import (
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
)

// checkCertificates reports which Secure Boot certificates new VMs get on each node, and warns if Microsoft's of 2023
// are not among them. Nodes without such a firmware are the subject of checkPrograms.
func (r *run) checkCertificates(found surveys) {
	var asked, texts []string
	nodesOf, warn := map[string][]string{}, false
	for _, n := range r.nodes {
		c := found.of[n].GetCertificates()
		if c == nil {
			continue
		}
		text := "has " + strings.Join(slices.Concat(c.Db, c.Kek), ", ")
		switch {
		case c.Fault != "":
			text, warn = "cannot be read: "+c.Fault, true
		case len(c.Missing) > 0:
			text, warn = fmt.Sprintf("lacks %s; it %s", strings.Join(c.Missing, ", "), text), true
		}
		if nodesOf[text] == nil {
			texts = append(texts, text)
		}
		asked, nodesOf[text] = append(asked, n.Name), append(nodesOf[text], n.Name)
	}
	if len(asked) == 0 {
		return
	}
	for i, text := range texts {
		texts[i] = fmt.Sprintf("the template for new VMs on %s %s", strings.Join(nodesOf[text], ", "), text)
	}
	c := &apipb.Check{
		Category: System, Name: "Secure Boot certificates", Subject: strings.Join(asked, ", "),
		Advice: "VMs with Secure Boot refuse boot loaders that are signed only under Microsoft's certificates of 2023. " +
			"Install a newer template on every node: see \"Secure Boot certificates\" in windows.md.",
	}
	var faults []string
	if warn {
		faults = texts
	}
	c.Result, c.Text = grade(Warning, faults, strings.Join(texts, "; "))
	r.add(c)
}
