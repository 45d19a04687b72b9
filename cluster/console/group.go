package console

import (
	"cmp"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

type groupsView struct{ Groups []*apipb.GroupInfo }

// groups are the services and applications that are not machines.
func groups(a asked) error {
	v := &groupsView{}
	a.Health = health{Sign: "well"}
	for _, g := range a.Status.Groups {
		if g.Type == cluster.TypeVM {
			continue
		}
		v.Groups = append(v.Groups, g)
		if sign := signOf(g.State); sign == "bad" || sign != "" && a.Health.Sign == "well" {
			a.Health.Sign = sign
		}
	}
	a.Health.Title = a.T("%d services", len(v.Groups))
	a.View = v
	return nil
}

type groupView struct {
	*apipb.GroupInfo
	Why    *apipb.ExplainResponse
	Events []*apipb.Event
}

func group(a asked) error {
	g := groupNamed(a.Status, a.q.Get("name"))
	if g == nil {
		return none("group", a.q.Get("name"))
	}
	v := &groupView{GroupInfo: g}
	why, err := a.api.Explain(a.ctx, connect.NewRequest(&apipb.ExplainRequest{Group: g.Name}))
	if err != nil {
		return err
	}
	v.Why = why.Msg
	a.Health = health{Sign: cmp.Or(signOf(g.State), "well"), Title: strings.TrimSuffix(g.Name+": "+g.State+", "+g.Owner, ", ") + "."}
	if g.State == "online" {
		a.Health.Title = a.T("%s runs on %s.", g.Name, g.Owner)
	}
	if g.Detail != "" {
		a.Health.Texts = []string{sentence(g.Detail)}
	}
	for _, n := range a.Status.Nodes {
		if n.State == "up" && n.Name != g.Owner && len(a.Health.Acts) < 4 {
			a.Health.Acts = append(a.Health.Acts, act{Name: "give", On: g.Name, To: n.Name, Says: a.T("Move to %s", n.Name), First: len(a.Health.Acts) == 0})
		}
	}
	switch {
	case g.Type == cluster.TypeCluster:
	case g.State == "offline":
		a.Health.Acts = []act{{Name: "group-start", On: g.Name, Says: a.T("Start"), First: true}}
	case g.State == "online":
		a.Health.Acts = append(a.Health.Acts, act{Name: "group-stop", On: g.Name, Says: a.T("Stop")})
	}
	v.Events, err = a.latest(func(e *apipb.Event) bool { return e.Subject == g.Name })
	v.Events = v.Events[:min(maxHistory, len(v.Events))]
	a.View = v
	return err
}
