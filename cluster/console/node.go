package console

import (
	"cmp"
	"fmt"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

// nodeProblems are the kinds of the problems of a node.
var nodeProblems = []string{"node", "capacity", "version", "watchdog", "disk", "kvm"}

// nodeRow is a node in the list, with the totals of its VMs.
type nodeRow struct {
	*apipb.NodeInfo
	Machines int
	Used     uint64 // MiB
}

// Percent returns the share of the node's memory that is assigned to VMs.
func (n *nodeRow) Percent() uint64 { return min(100, 100*n.Used/max(1, n.MemoryMib)) }

func nodes(a viewRequest) error {
	rows := make([]*nodeRow, len(a.Status.Nodes))
	byName := map[string]*nodeRow{}
	for i, n := range a.Status.Nodes {
		rows[i] = &nodeRow{NodeInfo: n}
		byName[n.Name] = rows[i]
	}
	for _, g := range a.Status.Groups {
		if row := byName[g.Owner]; row != nil && isMachine(g) && !isOff(g) {
			row.Machines, row.Used = row.Machines+1, row.Used+g.MemoryMib
		}
	}
	up := len(upNodesExcept(a.Status, ""))
	a.Health = a.worst(a.T("%d of %d nodes are up.", up, len(rows)), nodeProblems...)
	if up < len(rows) && a.Health.Sign == "well" {
		a.Health.Sign = "risk"
	}
	a.offer("drain", "node", "validate")
	a.View = listed(a, rows, func(n *nodeRow) []string { return []string{n.Name, n.State, a.Word(n.State), n.Address, n.Site} })
	return nil
}

type nodeView struct {
	*apipb.NodeInfo
	Groups []*apipb.GroupInfo
	More   int // groups that are not listed
	Plan   *apipb.PlanResponse
	Charts []chart
	Events []*apipb.Event
}

// PlanCommand returns the command that shows the effect of the node's failure.
func (v *nodeView) PlanCommand() string { return command("plan --kill", shell.Quote(v.Name)) }

// EvictCommand returns the command that removes the node from the cluster.
func (v *nodeView) EvictCommand() string { return command("node evict", shell.Quote(v.Name)) }

// maxOnNode limits the VMs and groups listed on a node's page.
const maxOnNode = 20

func node(a viewRequest) (err error) {
	n := nodeNamed(a.Status, a.q.Get("name"))
	if n == nil {
		return fault("there is no node %q", a.q.Get("name"))
	}
	v := &nodeView{NodeInfo: n}
	for _, g := range a.Status.Groups {
		if g.Owner == n.Name && !isOff(g) {
			v.Groups = append(v.Groups, g)
		}
	}
	v.Groups, v.More = v.Groups[:min(maxOnNode, len(v.Groups))], max(0, len(v.Groups)-maxOnNode)
	a.Health = health{Sign: cmp.Or(signOf(n.State), "well"), Title: fmt.Sprintf("%s: %s.", n.Name, a.Word(n.State))}
	if n.Reason != "" {
		a.Health.Texts = []string{sentence(a.reportedText(n.Reason))}
	}
	switch n.State {
	case "up":
		a.Health.Title = a.T("%s is up.", n.Name)
		a.offer("drain&node=" + escape(n.Name))
	case "draining", "drained":
		a.offer("resume&node=" + escape(n.Name))
	case "quarantined":
		a.Health.Acts = []act{{Name: "clear", On: n.Name, Was: nodeState(n), Says: a.T("End the quarantine")}}
	}
	a.offerButtons(a.opener("node-set", a.T("Change"), "name", n.Name))
	a.explain(n.Name, nodeProblems...)
	if n.State != "down" && n.State != "fencing" && !a.Status.Stale {
		v.Plan = a.failurePlan(n.Name)
	}
	v.Charts = a.console.records.charts(a.page, "node/"+n.Name, n.Cpus, n.MemoryMib)
	v.Events, err = a.history(n.Name)
	a.View = v
	return err
}
