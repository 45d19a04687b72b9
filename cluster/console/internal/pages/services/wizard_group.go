package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

// serviceNamed returns a group of resources.
func serviceNamed(s *apipb.StatusResponse, name string) (*apipb.GroupInfo, error) {
	if g := ui.GroupNamed(s, name); g != nil && !ui.IsMachine(g) && g.Type != cluster.TypeCluster {
		return g, nil
	}
	return nil, i18n.Fault("there is no service %q", name)
}

var createGroup = ui.Wizard{
	Title: "New service", Intro: "A service is a group of resources, such as an address, a disk and a program, that fail over together.",
	AtOnce: true,
	Back: func(in ui.Input) string {
		if in.Get("step") == "do" {
			return ui.BackToNamed("/group")(in)
		}
		return "/groups"
	},
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		nodes := append([]ui.Option{{Text: a.T("the best node")}}, ui.NameOptions(ui.UpNodesExcept(a.Status, ""))...)
		return []ui.Field{{Name: "name", Label: "Name", Kind: "text", Must: true}, ui.Choose(ui.Field{Name: "node", Label: "Node"}, nodes...)},
			nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.GroupCreateRequest{Name: in.Get("name"), Node: in.Get("node")}
		return ui.Plan{
			Title: a.T("Create %s?", r.Name), Command: ui.Clusterctl("group create", r.Name).With("--node", r.Node),
			Run: ui.Calling(ui.Service.GroupCreate, r, i18n.Say("%s was created. Add its resources, and start it.", r.Name)),
		}, nil
	},
}

var removeGroup = ui.Wizard{
	Title: "Remove a service", Intro: "Its resources are removed with it.", Back: ui.BackTo("/groups"), Fields: ui.Carrying("name"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		g, err := serviceNamed(a.Status, in.Get("name"))
		if err != nil {
			return ui.Plan{}, err
		}
		var resources []string
		for _, r := range g.Resources {
			resources = append(resources, r.Name)
		}
		return ui.Plan{
			Title: a.T("Remove %s?", g.Name), Facts: []ui.Fact{{Name: a.T("Resources"), Text: a.SomeOf(resources)}},
			Command: ui.Clusterctl("group remove", g.Name),
			Run:     ui.Calling(ui.Service.VmRemove, &apipb.VmRemoveRequest{Name: g.Name}, i18n.Say("%s was removed.", g.Name)),
		}, nil
	},
}

var setGroupPolicy = ui.Wizard{
	Title: "Failover policy", Intro: "Where the service runs, and what happens when it or its node fails.",
	AtOnce: true, Edits: true, Back: ui.BackToNamed("/group"), Prepare: prepareGroupPolicy,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		g, err := serviceNamed(a.Status, in.Get("name"))
		p := g.GetPolicy()
		return []ui.Field{
			ui.SubjectField(in, "name"),
			ui.Choose(ui.Field{Name: "priority", Label: "Priority", Value: p.GetPriority()}, a.PriorityOptions()...),
			{
				Name: "preferred", Label: "Preferred nodes", Hint: "In the order of your choice.", Kind: "text", Picker: "names",
				Options: ui.NodeOptions(a.Status), Value: strings.Join(p.GetPreferred(), ", "),
			},
			{
				Name: "possible", Label: "Possible nodes", Hint: "If you select none, it may run on all.", Kind: "several",
				Options: ui.NodeOptions(a.Status), Values: p.GetPossible(),
			},
			a.FailbackField(p.GetFailback()),
			{
				Name: "failovers", Label: "Failovers in a period", Hint: "0: no limit.", Kind: "number", Advanced: true,
				Value: fmt.Sprint(p.GetMaxFailovers()),
			},
			ui.DurationField(ui.Field{Name: "period", Flag: "failover-period", Label: "Period", Advanced: true}, p.GetFailoverPeriodMs()),
			{
				Name: "after", Label: "Starts after", Kind: "several", Options: ui.GroupOptions(a.Status, g.GetName()), Values: p.GetAfter(),
				Advanced: true,
			},
			ui.DurationField(ui.Field{Name: "delay", Flag: "after-delay", Label: "Delay after their start", Advanced: true}, p.GetAfterDelayMs()),
		}, err
	},
}

// prepareGroupPolicy sends only what the user has changed, so that defaults stay defaults.
func prepareGroupPolicy(a ui.Request, in ui.Input) (ui.Plan, error) {
	g, err := serviceNamed(a.Status, in.Get("name"))
	if err != nil {
		return ui.Plan{}, err
	}
	old := g.Policy
	r := &apipb.GroupSetRequest{Name: g.Name}
	flags := ui.Command{}
	if value := in.Get("priority"); value != old.GetPriority() {
		r.Priority, flags = &value, flags.With("--priority", value)
	}
	if nodes := in.List("preferred"); !slices.Equal(nodes, old.GetPreferred()) {
		r.Preferred, flags = &apipb.NodeNames{Names: nodes}, flags.WithList("--preferred", nodes, "none")
	}
	if nodes := in.All("possible"); !ui.SameNames(nodes, old.GetPossible()) {
		r.Possible, flags = &apipb.NodeNames{Names: nodes}, flags.WithList("--possible", nodes, "any")
	}
	if value := in.Get("failback"); value != old.GetFailback() {
		r.Failback, flags = &value, flags.With("--failback", value)
	}
	if n := uint32(in.Number("failovers")); n != old.GetMaxFailovers() {
		r.MaxFailovers, flags = &n, flags.When(n == 0, "--failovers unlimited").When(n > 0, "--failovers", fmt.Sprint(n))
	}
	if ms := cmp.Or(in.Millis("period"), old.GetFailoverPeriodMs()); ms != old.GetFailoverPeriodMs() {
		r.FailoverPeriodMs, flags = &ms, flags.With("--failover-period", ui.DurationValue(ms))
	}
	if groups := in.All("after"); !ui.SameNames(groups, old.GetAfter()) {
		r.After, flags = &apipb.GroupNames{Names: groups}, flags.WithList("--after", groups, "none")
	}
	if ms := in.Millis("delay"); ms != old.GetAfterDelayMs() {
		r.AfterDelayMs, flags = &ms, flags.With("--after-delay", ui.DurationValue(ms))
	}
	if len(flags) == 0 {
		return ui.Plan{}, ui.ErrNoChange
	}
	return ui.Plan{
		Title: a.T("Change %s?", g.Name), Command: ui.Clusterctl("group set", g.Name).And(flags),
		Run: ui.Calling(ui.Service.GroupSet, r, i18n.Say("%s was changed.", g.Name)),
	}, nil
}
