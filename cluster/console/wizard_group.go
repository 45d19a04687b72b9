package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

// serviceNamed returns a group of resources.
func serviceNamed(s *apipb.StatusResponse, name string) (*apipb.GroupInfo, error) {
	if g := groupNamed(s, name); g != nil && !isMachine(g) && g.Type != cluster.TypeCluster {
		return g, nil
	}
	return nil, fault("there is no service %q", name)
}

var createGroup = wizard{
	title: "New service", intro: "A service is a group of resources, such as an address, a disk and a program, that fail over together.",
	atOnce: true,
	back: func(in input) string {
		if in.get("step") == "do" {
			return backToNamed("/group")(in)
		}
		return "/groups"
	},
	fields: func(a viewRequest, _ input) ([]field, error) {
		nodes := append([]option{{Text: a.T("the best node")}}, names(upNodesExcept(a.Status, ""))...)
		return []field{{Name: "name", Label: "Name", Kind: "text", Must: true}, choose(field{Name: "node", Label: "Node"}, nodes...)}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.GroupCreateRequest{Name: in.get("name"), Node: in.get("node")}
		return plan{
			Title: a.T("Create %s?", r.Name), Command: clusterctl("group create", r.Name).with("--node", r.Node).String(),
			run: calling(service.GroupCreate, r, say("%s was created. Add its resources, and start it.", r.Name)),
		}, nil
	},
}

var removeGroup = wizard{
	title: "Remove a service", intro: "Its resources are removed with it.", back: backTo("/groups"), fields: carrying("name"),
	prepare: func(a viewRequest, in input) (plan, error) {
		g, err := serviceNamed(a.Status, in.get("name"))
		if err != nil {
			return plan{}, err
		}
		var resources []string
		for _, r := range g.Resources {
			resources = append(resources, r.Name)
		}
		return plan{
			Title: a.T("Remove %s?", g.Name), Facts: []fact{{a.T("Resources"), a.someOf(resources)}},
			Command: clusterctl("group remove", g.Name).String(),
			run:     calling(service.VmRemove, &apipb.VmRemoveRequest{Name: g.Name}, say("%s was removed.", g.Name)),
		}, nil
	},
}

var setGroupPolicy = wizard{
	title: "Failover policy", intro: "Where the service runs, and what happens when it or its node fails.",
	atOnce: true, back: backToNamed("/group"), prepare: prepareGroupPolicy,
	fields: func(a viewRequest, in input) ([]field, error) {
		g, err := serviceNamed(a.Status, in.get("name"))
		p := g.GetPolicy()
		return []field{
			subjectField(in, "name"),
			choose(field{Name: "priority", Label: "Priority", Value: p.GetPriority()}, a.priorityOptions()...),
			{
				Name: "preferred", Label: "Preferred nodes", Hint: "Separated by commas, the most preferred first.", Kind: "text",
				Value: strings.Join(p.GetPreferred(), ", "),
			},
			{
				Name: "possible", Label: "Possible nodes", Hint: "If you select none, it may run on all.", Kind: "several",
				Options: nodeOptions(a.Status), Values: p.GetPossible(),
			},
			{
				Name: "failback", Label: "Failback", Hint: "`never`, `at-once`, or hours of the day in UTC, as in `22-6`.", Kind: "text", Must: true,
				Value: p.GetFailback(), Options: names([]string{"never", "at-once"}),
			},
			{
				Name: "failovers", Label: "Failovers in a period", Hint: "0: no limit.", Kind: "number", Advanced: true,
				Value: fmt.Sprint(p.GetMaxFailovers()),
			},
			durationField(field{Name: "period", Label: "Period", Advanced: true}, p.GetFailoverPeriodMs()),
			{
				Name: "after", Label: "Starts after", Kind: "several", Options: groupOptions(a.Status, g.GetName()), Values: p.GetAfter(),
				Advanced: true,
			},
			durationField(field{Name: "delay", Label: "Delay after their start", Advanced: true}, p.GetAfterDelayMs()),
		}, err
	},
}

func (p page) priorityOptions() []option {
	return []option{
		{Value: "high", Text: p.T("high")},
		{Value: "medium", Text: p.T("medium")},
		{Value: "low", Text: p.T("low")},
		{Value: "no-auto-start", Text: p.T("no automatic start")},
	}
}

// prepareGroupPolicy sends only what the user has changed, so that defaults stay defaults.
func prepareGroupPolicy(a viewRequest, in input) (plan, error) {
	g, err := serviceNamed(a.Status, in.get("name"))
	if err != nil {
		return plan{}, err
	}
	old, r, flags := g.Policy, &apipb.GroupSetRequest{Name: g.Name}, commandLine{}
	sameSet := func(x, y []string) bool {
		return slices.Equal(slices.Sorted(slices.Values(x)), slices.Sorted(slices.Values(y)))
	}
	if value := in.get("priority"); value != old.GetPriority() {
		r.Priority, flags = &value, flags.with("--priority", value)
	}
	if nodes := in.list("preferred"); !slices.Equal(nodes, old.GetPreferred()) {
		r.Preferred, flags = &apipb.NodeNames{Names: nodes}, flags.withList("--preferred", nodes, "none")
	}
	if nodes := in.all("possible"); !sameSet(nodes, old.GetPossible()) {
		r.Possible, flags = &apipb.NodeNames{Names: nodes}, flags.withList("--possible", nodes, "any")
	}
	if value := in.get("failback"); value != old.GetFailback() {
		r.Failback, flags = &value, flags.with("--failback", value)
	}
	if n := uint32(in.number("failovers")); n != old.GetMaxFailovers() {
		r.MaxFailovers, flags = &n, flags.when(n == 0, "--failovers unlimited").when(n > 0, "--failovers", fmt.Sprint(n))
	}
	if ms := cmp.Or(in.millis("period"), old.GetFailoverPeriodMs()); ms != old.GetFailoverPeriodMs() {
		r.FailoverPeriodMs, flags = &ms, flags.with("--failover-period", durationValue(ms))
	}
	if groups := in.all("after"); !sameSet(groups, old.GetAfter()) {
		r.After, flags = &apipb.GroupNames{Names: groups}, flags.withList("--after", groups, "none")
	}
	if ms := in.millis("delay"); ms != old.GetAfterDelayMs() {
		r.AfterDelayMs, flags = &ms, flags.with("--after-delay", durationValue(ms))
	}
	if len(flags) == 0 {
		return plan{}, errNoChange
	}
	return plan{
		Title: a.T("Change %s?", g.Name), Command: clusterctl("group set", g.Name).when(true, flags...).String(),
		run: calling(service.GroupSet, r, say("%s was changed.", g.Name)),
	}, nil
}
