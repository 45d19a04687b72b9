package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// groupRow is a VM or service in a list, with its most common actions.
type groupRow struct {
	*apipb.GroupInfo
	Acts []act
}

type machinesView struct {
	list[*apipb.GroupInfo]
	Node     string // if set, only this node's VMs are listed
	Off      bool   // list only VMs that are off
	Machines []groupRow
	Others   []link // nodes and services that also match the search
}

// maxOthers limits the nodes and services shown by a search for VMs.
const maxOthers = 10

// wordsOf returns the search terms of a VM or service.
func (p page) wordsOf(g *apipb.GroupInfo) []string {
	words := []string{g.Name, g.Owner, g.State, p.Word(g.State), g.Volume}
	for _, r := range g.Resources {
		words = append(words, r.Name)
	}
	return words
}

func machines(a viewRequest) error {
	v := &machinesView{Node: a.q.Get("node"), Off: a.q.Has("off")}
	all := slices.DeleteFunc(slices.Clone(a.Status.Groups), func(g *apipb.GroupInfo) bool {
		return !isMachine(g) || v.Node != "" && !strings.EqualFold(g.Owner, v.Node) || v.Off && !isOff(g)
	})
	v.list = listed(a, all, a.wordsOf)
	for _, g := range v.Rows {
		row := groupRow{GroupInfo: g}
		switch {
		case isOff(g):
			row.Acts = []act{groupAct(g, "start", a.T("Start"))}
		case g.State == "online" && g.MigratingTo == "" && len(a.Status.Nodes) > 1:
			row.Acts = []act{groupAct(g, "migrate", a.T("Live migrate"))}
		}
		v.Machines = append(v.Machines, row)
	}
	a.Health = a.worst(a.T("%d VMs", v.All), "machine")
	if v.Find != "" {
		a.Health = health{Sign: "well", Title: a.T("%d of %d VMs", v.Found, v.All)}
		v.Others = othersNamed(a.Status, v.Find)
	}
	a.offer("machine", "import", "protect")
	a.View = v
	return nil
}

// othersNamed returns the nodes and services whose names contain text.
func othersNamed(s *apipb.StatusResponse, text string) (out []link) {
	has := func(name string) bool { return strings.Contains(strings.ToLower(name), strings.ToLower(text)) }
	for _, n := range s.Nodes {
		if has(n.Name) {
			out = append(out, link{"/node?name=" + escape(n.Name), n.Name})
		}
	}
	for _, g := range s.Groups {
		if !isMachine(g) && has(g.Name) {
			out = append(out, link{"/group?name=" + escape(g.Name), g.Name})
		}
	}
	return out[:min(maxOthers, len(out))]
}

type machineView struct {
	*apipb.VmShowResponse
	Why    *apipb.ExplainResponse
	Events []*apipb.Event
	Move   *moveView
	Charts []chart
	// Checkpoints and Backups are nil without quorum.
	Checkpoints *checkpointsView
	Backups     *backupsView
	Replica     *apipb.ReplicaInfo // nil if the VM is not replicated
}

// LagSeconds returns the replica's lag in seconds.
func (v *machineView) LagSeconds() int64 { return v.Replica.GetLagMs() / 1000 }

func machine(a viewRequest) (err error) {
	name := a.q.Get("name")
	v := &machineView{VmShowResponse: &apipb.VmShowResponse{Group: groupNamed(a.Status, name)}}
	a.View = v
	if v.Group == nil || !a.Status.Stale { // without quorum, the VM's volume cannot be read
		res, err := a.api.VmShow(a.ctx, connect.NewRequest(&apipb.VmShowRequest{Name: name}))
		if err != nil && v.Group == nil {
			return err
		}
		if err == nil {
			v.VmShowResponse = res.Msg
		}
	}
	g := v.Group
	if g == nil {
		a.Health = health{Sign: "well", Title: a.T("%s is not highly available.", name)}
		a.offer("protect&name="+escape(name), "delete&name="+escape(name))
		return nil
	}
	if v.Why, err = a.why(g.Name); err != nil {
		return err
	}
	a.Health = machineHealth(a.page, g, v.Why)
	a.explain(g.Name, "machine")
	if isOff(g) {
		a.offer("delete&name=" + escape(g.Name))
	}
	if len(a.Status.Volumes) > 1 && g.MigratingTo == "" {
		a.offer("move&name=" + escape(g.Name))
	}
	v.Events, err = a.history(g.Name)
	if err == nil && g.MigratingTo != "" && !a.Status.Stale {
		v.Move, err = moveOf(a, g.Name)
	}
	v.Charts = a.console.records.charts(a.page, "vm/"+g.Name, uint64(g.Cpus), g.MemoryMib)
	if !a.Status.Stale {
		v.Checkpoints, v.Backups = checkpointsOf(a, g), backupsOf(a, g)
	}
	if i := slices.IndexFunc(a.Status.Replicas, func(r *apipb.ReplicaInfo) bool { return r.Machine == g.Name }); i >= 0 {
		v.Replica = a.Status.Replicas[i]
	}
	return err
}

// maxNamed is the number of target nodes up to which each gets its own button. With more, the user chooses
// from a list.
const maxNamed = 2

// moves returns the buttons that migrate a VM or move a group: to the best node, and to a named node.
func moves(p *page, g *apipb.GroupInfo, name, best, named string) (out []act) {
	targets := upNodesExcept(p.Status, g.Owner)
	if len(targets) > 1 {
		out = append(out, groupAct(g, name, best))
	}
	if len(targets) > maxNamed {
		a := groupAct(g, name, strings.TrimSpace(fmt.Sprintf(named, "")))
		a.Choices, targets = targets, nil
		out = append(out, a)
	}
	for _, node := range targets {
		a := groupAct(g, name, fmt.Sprintf(named, node))
		a.To = node
		out = append(out, a)
	}
	if len(out) > 0 {
		out[0].First = true
	}
	return out
}

func machineHealth(p *page, g *apipb.GroupInfo, why *apipb.ExplainResponse) health {
	h := health{Sign: cmp.Or(signOf(g.State), "well")}
	start, off := groupAct(g, "start", p.T("Start")), groupAct(g, "off", p.T("Switch off"))
	start.First, off.Loses = true, p.T("This cuts the power of %s. Data that it has not written to its disks is lost.", g.Name)
	switch {
	case g.MigratingTo != "":
		h.Sign, h.Title = "busy", p.T("%s moves to %s.", g.Name, g.MigratingTo)
		h.Texts = []string{p.T("It keeps running on %s meanwhile.", g.Owner)}
		h.Acts = []act{groupAct(g, "cancel", p.T("Cancel the migration"))}
	case g.State == "online":
		h.Title = p.T("%s runs on %s.", g.Name, g.Owner)
		h.Acts = moves(p, g, "migrate", p.T("Live migrate to the best node"), p.T("Live migrate to %s"))
		h.Acts = append(h.Acts, groupAct(g, "stop", p.T("Shut down")), groupAct(g, "save", p.T("Save")), off)
	case isOff(g):
		h.Title = p.T("%s is off.", g.Name)
		if g.State == "saved" {
			h.Title = p.T("%s is off, and its memory is saved.", g.Name)
		}
		if best := why.GetBest(); best != "" {
			h.Texts = []string{p.T("It would start on %s.", best)}
		}
		h.Acts = []act{start}
	default:
		h.Title = fmt.Sprintf("%s: %s.", g.Name, p.Word(g.State))
		h.Acts = []act{off}
	}
	if g.Detail != "" && g.State != "online" {
		h.Texts = append(h.Texts, sentence(g.Detail))
	}
	return h
}
