package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// serviceNamed returns a group of resources.
func serviceNamed(s *apipb.StatusResponse, name string) (*apipb.GroupInfo, error) {
	if g := kit.GroupNamed(s, name); g != nil && !kit.IsMachine(g) && g.Type != cluster.TypeCluster {
		return g, nil
	}
	return nil, i18n.Fault("there is no service %q", name)
}

var createGroup = kit.Wizard{
	Title: "New service", Intro: "A service is a group of resources, such as an address, a disk and a program, that fail over together.",
	AtOnce: true,
	Back: func(in kit.Input) string {
		if in.Get("step") == "do" {
			return kit.BackToNamed("/group")(in)
		}
		return "/groups"
	},
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		nodes := append([]kit.Option{{Text: a.T("the best node")}}, kit.NameOptions(kit.UpNodesExcept(a.Status, ""))...)
		return []kit.Field{{Name: "name", Label: "Name", Kind: "text", Must: true}, kit.Choose(kit.Field{Name: "node", Label: "Node"}, nodes...)},
			nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.GroupCreateRequest{Name: in.Get("name"), Node: in.Get("node")}
		return kit.Plan{
			Title: a.T("Create %s?", r.Name), Command: kit.Clusterctl("group create", r.Name).With("--node", r.Node),
			Run: kit.Calling(kit.Service.GroupCreate, r, i18n.Say("%s was created. Add its resources, and start it.", r.Name)),
		}, nil
	},
}

var removeGroup = kit.Wizard{
	Title: "Remove a service", Intro: "Its resources are removed with it.", Back: kit.BackTo("/groups"), Fields: kit.Carrying("name"),
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		g, err := serviceNamed(a.Status, in.Get("name"))
		if err != nil {
			return kit.Plan{}, err
		}
		var resources []string
		for _, r := range g.Resources {
			resources = append(resources, r.Name)
		}
		return kit.Plan{
			Title: a.T("Remove %s?", g.Name), Facts: []kit.Fact{{Name: a.T("Resources"), Text: a.SomeOf(resources)}},
			Command: kit.Clusterctl("group remove", g.Name),
			Run:     kit.Calling(kit.Service.VmRemove, &apipb.VmRemoveRequest{Name: g.Name}, i18n.Say("%s was removed.", g.Name)),
		}, nil
	},
}

var setGroupPolicy = kit.Wizard{
	Title: "Failover policy", Intro: "Where the service runs, and what happens when it or its node fails.",
	AtOnce: true, Edits: true, Back: kit.BackToNamed("/group"), Prepare: prepareGroupPolicy,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		g, err := serviceNamed(a.Status, in.Get("name"))
		p := g.GetPolicy()
		return []kit.Field{
			kit.SubjectField(in, "name"),
			kit.Choose(kit.Field{Name: "priority", Label: "Priority", Value: p.GetPriority()}, a.PriorityOptions()...),
			{
				Name: "preferred", Label: "Preferred nodes", Hint: "In the order of your choice.", Kind: "text", Picker: "names",
				Options: kit.NodeOptions(a.Status), Value: strings.Join(p.GetPreferred(), ", "),
			},
			{
				Name: "possible", Label: "Possible nodes", Hint: "If you select none, it may run on all.", Kind: "several",
				Options: kit.NodeOptions(a.Status), Values: p.GetPossible(),
			},
			a.FailbackField(p.GetFailback()),
			{
				Name: "failovers", Label: "Failovers in a period", Hint: "0: no limit.", Kind: "number", Advanced: true,
				Value: fmt.Sprint(p.GetMaxFailovers()),
			},
			kit.DurationField(kit.Field{Name: "period", Flag: "failover-period", Label: "Period", Advanced: true}, p.GetFailoverPeriodMs()),
			{
				Name: "after", Label: "Starts after", Kind: "several", Options: kit.GroupOptions(a.Status, g.GetName()), Values: p.GetAfter(),
				Advanced: true,
			},
			kit.DurationField(kit.Field{Name: "delay", Flag: "after-delay", Label: "Delay after their start", Advanced: true}, p.GetAfterDelayMs()),
		}, err
	},
}

// prepareGroupPolicy sends only what the user has changed, so that defaults stay defaults.
func prepareGroupPolicy(a kit.Request, in kit.Input) (kit.Plan, error) {
	g, err := serviceNamed(a.Status, in.Get("name"))
	if err != nil {
		return kit.Plan{}, err
	}
	old := g.Policy
	r := &apipb.GroupSetRequest{Name: g.Name}
	flags := kit.Command{}
	if value := in.Get("priority"); value != old.GetPriority() {
		r.Priority, flags = &value, flags.With("--priority", value)
	}
	if nodes := in.List("preferred"); !slices.Equal(nodes, old.GetPreferred()) {
		r.Preferred, flags = &apipb.NodeNames{Names: nodes}, flags.WithList("--preferred", nodes, "none")
	}
	if nodes := in.All("possible"); !kit.SameNames(nodes, old.GetPossible()) {
		r.Possible, flags = &apipb.NodeNames{Names: nodes}, flags.WithList("--possible", nodes, "any")
	}
	if value := in.Get("failback"); value != old.GetFailback() {
		r.Failback, flags = &value, flags.With("--failback", value)
	}
	if n := uint32(in.Number("failovers")); n != old.GetMaxFailovers() {
		r.MaxFailovers, flags = &n, flags.When(n == 0, "--failovers unlimited").When(n > 0, "--failovers", fmt.Sprint(n))
	}
	if ms := cmp.Or(in.Millis("period"), old.GetFailoverPeriodMs()); ms != old.GetFailoverPeriodMs() {
		r.FailoverPeriodMs, flags = &ms, flags.With("--failover-period", kit.DurationValue(ms))
	}
	if groups := in.All("after"); !kit.SameNames(groups, old.GetAfter()) {
		r.After, flags = &apipb.GroupNames{Names: groups}, flags.WithList("--after", groups, "none")
	}
	if ms := in.Millis("delay"); ms != old.GetAfterDelayMs() {
		r.AfterDelayMs, flags = &ms, flags.With("--after-delay", kit.DurationValue(ms))
	}
	if len(flags) == 0 {
		return kit.Plan{}, kit.ErrNoChange
	}
	return kit.Plan{
		Title: a.T("Change %s?", g.Name), Command: kit.Clusterctl("group set", g.Name).And(flags),
		Run: kit.Calling(kit.Service.GroupSet, r, i18n.Say("%s was changed.", g.Name)),
	}, nil
}
