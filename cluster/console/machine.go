package console

import (
	"cmp"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

type machinesView struct {
	Find     string
	Machines []*apipb.GroupInfo
	All      int
}

// maxListed is how many machines are listed. A search finds the others.
const maxListed = 500

func machines(a asked) error {
	v := &machinesView{Find: strings.TrimSpace(a.q.Get("find"))}
	wanted := strings.ToLower(v.Find)
	for _, n := range a.Status.Nodes {
		if strings.EqualFold(n.Name, v.Find) {
			wanted = strings.ToLower(n.Name)
		}
	}
	for _, g := range a.Status.Groups {
		if g.Type != cluster.TypeVM {
			continue
		}
		v.All++
		if text := strings.ToLower(strings.Join([]string{g.Name, g.Owner, g.State, g.Volume}, "\n")); strings.Contains(text, wanted) {
			v.Machines = append(v.Machines, g)
		}
	}
	a.Health = health{Sign: "well", Title: a.T("%d machines", v.All)}
	if v.Find != "" {
		a.Health.Title = a.T("%d of %d machines", len(v.Machines), v.All)
	}
	v.Machines = v.Machines[:min(maxListed, len(v.Machines))]
	a.offer("machine", "import", "protect")
	a.View = v
	return nil
}

type machineView struct {
	*apipb.VmShowResponse
	Why    *apipb.ExplainResponse
	Events []*apipb.Event
	Move   *moveView
	Charts []chart
}

// maxHistory is how many events the page of a machine or a group has.
const maxHistory = 20

func machine(a asked) error {
	name := a.q.Get("name")
	res, err := a.api.VmShow(a.ctx, connect.NewRequest(&apipb.VmShowRequest{Name: name}))
	if err != nil {
		return err
	}
	v := &machineView{VmShowResponse: res.Msg}
	g := v.Group
	if g == nil {
		a.Health = health{Sign: "well", Title: a.T("%s is not highly available.", name)}
		a.offer("protect&name="+escape(name), "delete&name="+escape(name))
		a.View = v
		return nil
	}
	why, err := a.api.Explain(a.ctx, connect.NewRequest(&apipb.ExplainRequest{Group: name}))
	if err != nil {
		return err
	}
	v.Why = why.Msg
	a.Health = machineHealth(a.page, g, v.Why)
	if g.State != "online" {
		a.offer("delete&name=" + escape(name))
	}
	if len(a.Status.Volumes) > 1 {
		a.offer("move&name=" + escape(name))
	}
	v.Events, err = a.latest(func(e *apipb.Event) bool { return e.Subject == g.Name })
	v.Events = v.Events[:min(maxHistory, len(v.Events))]
	if err == nil && g.MigratingTo != "" {
		v.Move, err = moveOf(a, g.Name)
	}
	v.Charts = a.console.records.charts(a.page, "vm/"+g.Name, uint64(g.Cpus), g.MemoryMib)
	a.View = v
	return err
}

func machineHealth(p *page, g *apipb.GroupInfo, why *apipb.ExplainResponse) health {
	h := health{Sign: cmp.Or(signOf(g.State), "well")}
	switch {
	case g.MigratingTo != "":
		h.Sign, h.Title = "busy", p.T("%s moves to %s.", g.Name, g.MigratingTo)
		h.Texts = []string{p.T("It runs on meanwhile, on %s.", g.Owner)}
		h.Acts = []act{{Name: "cancel", On: g.Name, Says: p.T("Cancel")}}
	case g.State == "online":
		h.Title = p.T("%s runs on %s.", g.Name, g.Owner)
		for _, n := range p.Status.Nodes {
			if n.State == "up" && n.Name != g.Owner && len(h.Acts) < 4 {
				h.Acts = append(h.Acts, act{Name: "migrate", On: g.Name, To: n.Name, Says: p.T("Live migrate to %s", n.Name), First: len(h.Acts) == 0})
			}
		}
		h.Acts = append(h.Acts, act{Name: "stop", On: g.Name, Says: p.T("Shut down")}, act{Name: "save", On: g.Name, Says: p.T("Save")}, act{Name: "off", On: g.Name, Says: p.T("Switch off")})
	case g.State == "offline" || g.State == "saved":
		h.Title = p.T("%s is off.", g.Name)
		if why.Best != "" {
			h.Texts = []string{p.T("It would start on %s.", why.Best)}
		}
		h.Acts = []act{{Name: "start", On: g.Name, Says: p.T("Start"), First: true}}
	default:
		h.Title = fmt.Sprintf("%s: %s.", g.Name, g.State)
	}
	if g.Detail != "" && g.State != "online" {
		h.Texts = append(h.Texts, sentence(g.Detail))
	}
	return h
}
