package console

import (
	"cmp"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

type groupsView struct {
	list[*apipb.GroupInfo]
	Groups []groupRow
}

// groups renders the list of groups that are not VMs.
func groups(a viewRequest) error {
	v := &groupsView{list: listed(a, slices.DeleteFunc(slices.Clone(a.Status.Groups), isMachine), a.wordsOf)}
	for _, g := range v.Rows {
		row := groupRow{GroupInfo: g}
		switch {
		case g.State == "offline" && g.Type != cluster.TypeCluster:
			row.Acts = []act{groupAct(g, "group-start", a.T("Start"))}
		case g.State == "online" && g.MigratingTo == "" && g.Type != cluster.TypeCluster && len(a.Status.Nodes) > 1:
			row.Acts = []act{groupAct(g, "give", a.T("Move"))}
		}
		v.Groups = append(v.Groups, row)
	}
	a.Health = a.worst(a.T("%d services", v.All), "group")
	a.View = v
	return nil
}

type groupView struct {
	*apipb.GroupInfo
	Why    *apipb.ExplainResponse
	Events []*apipb.Event
}

func group(a viewRequest) (err error) {
	g := groupNamed(a.Status, a.q.Get("name"))
	if g == nil {
		return fault("there is no service %q", a.q.Get("name"))
	}
	v := &groupView{GroupInfo: g}
	if v.Why, err = a.why(g.Name); err != nil {
		return err
	}
	a.Health = health{Sign: cmp.Or(signOf(g.State), "well"), Title: strings.TrimSuffix(g.Name+": "+a.Word(g.State)+", "+g.Owner, ", ") + "."}
	if g.State == "online" {
		a.Health.Title = a.T("%s runs on %s.", g.Name, g.Owner)
	}
	if g.Detail != "" {
		a.Health.Texts = []string{sentence(g.Detail)}
	}
	switch {
	case g.Type == cluster.TypeCluster: // the cluster's own group cannot be stopped or moved
	case g.MigratingTo != "":
		a.Health.Sign, a.Health.Title = "busy", a.T("%s moves to %s.", g.Name, g.MigratingTo)
	case g.State == "offline":
		a.Health.Title = a.T("%s is off.", g.Name)
		a.Health.Acts = []act{groupAct(g, "group-start", a.T("Start"))}
		a.Health.Acts[0].First = true
	default:
		a.Health.Acts = append(moves(a.page, g, "give", a.T("Move to the best node"), a.T("Move to %s")), groupAct(g, "group-stop", a.T("Stop")))
	}
	a.explain(g.Name, "group")
	v.Events, err = a.history(g.Name)
	a.View = v
	return err
}
