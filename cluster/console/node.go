package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

type nodesView struct {
	Columns []column
	Wall    []card
}

func nodes(a asked) error {
	up := 0
	for _, n := range a.Status.Nodes {
		if n.State == "up" {
			up++
		}
	}
	a.Health = health{Sign: "well", Title: a.T("%d of %d nodes are up.", up, len(a.Status.Nodes))}
	if up < len(a.Status.Nodes) {
		a.Health.Sign = "risk"
	}
	a.offer("drain", "node", "validate")
	if len(a.Status.Nodes) > maxColumns {
		a.View = &nodesView{Wall: wall(a.Status)}
	} else {
		a.View = &nodesView{Columns: columns(a.Status)}
	}
	return nil
}

type nodeView struct {
	*apipb.NodeInfo
	Groups []*apipb.GroupInfo
	Plan   *apipb.PlanResponse
	Charts []chart
}

func node(a asked) error {
	name := a.q.Get("name")
	i := slices.IndexFunc(a.Status.Nodes, func(n *apipb.NodeInfo) bool { return strings.EqualFold(n.Name, name) })
	if i < 0 {
		return none("node", name)
	}
	n := a.Status.Nodes[i]
	v := &nodeView{NodeInfo: n}
	for _, g := range a.Status.Groups {
		if g.Owner == n.Name {
			v.Groups = append(v.Groups, g)
		}
	}
	a.Health = health{Sign: cmp.Or(signOf(n.State), "well"), Title: fmt.Sprintf("%s: %s.", n.Name, n.State)}
	if n.Reason != "" {
		a.Health.Texts = []string{sentence(n.Reason)}
	}
	switch n.State {
	case "up":
		a.Health.Title = a.T("%s is up; %d machines and groups run here.", n.Name, len(v.Groups))
		a.offer("drain&node=" + escape(n.Name))
	case "draining", "drained":
		a.Health.Acts = []act{{Name: "resume", On: n.Name, Says: a.T("Resume"), First: n.State == "drained"}}
	}
	if n.State == "up" {
		plan, err := a.api.Plan(a.ctx, connect.NewRequest(&apipb.PlanRequest{Lost: []string{n.Name}}))
		if err != nil {
			return err
		}
		v.Plan = plan.Msg
	}
	v.Charts = a.console.records.charts(a.page, "node/"+n.Name, n.Cpus, n.MemoryMib)
	a.View = v
	return nil
}
