package nodes

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

// fencingPage shows how the power of each node can be cut.
func fencingPage(a ui.Request) error {
	p := ui.Panel{
		ID: "agents", Title: a.T("Fence agents"), Columns: a.Headings("Node", "Fence agent", "Cuts the power", "Afterwards"),
	}
	all, agents := ui.ReadPart(a, &p, ui.Service.FenceList, &apipb.FenceListRequest{}).GetNodes(), 0
	for _, f := range all {
		row := ui.PanelRow{ID: f.Node, Cells: []ui.PanelCell{a.NameCell(f.Node), ui.TextCell(a.T("none")), {}, {}}}
		if f.Agent != "" {
			agents++
			var options []string
			for _, name := range slices.Sorted(maps.Keys(f.Options)) {
				options = append(options, name+"="+f.Options[name])
			}
			row.Cells[1] = ui.PanelCell{Text: f.Agent, Detail: strings.Join(options, " ")}
			row.Cells[2], row.Cells[3] = ui.TextCell(a.T("if other fencing fails")), ui.TextCell(a.T("is switched on again"))
			if f.Always {
				row.Cells[2].Text = a.T("whenever the node fails")
			}
			if f.StayOff {
				row.Cells[3].Text = a.T("stays off")
			}
			row.Buttons = []ui.Opener{a.Opener("fence", a.T("Change"), "node", f.Node), a.Opener("fence-remove", a.T("Remove"), "node", f.Node)}
		} else {
			row.Buttons = []ui.Opener{a.Opener("fence-agent", a.T("Choose the agent"), "node", f.Node)}
		}
		row.Buttons = append(row.Buttons, a.Opener("fence-now", a.T("Fence now"), "node", f.Node))
		p.Rows = append(p.Rows, row)
	}
	a.Health = ui.Health{
		Sign: "node", Title: a.T("%d of %d nodes have a fence agent.", agents, len(a.Status.Nodes)),
		Texts: []string{a.T("The cluster cuts a failed node off from the storage. A fence agent can also cut its power.")},
	}
	a.RetractIfUnread(p)
	if agents > 0 {
		a.OfferButtons(a.Opener("fence-test", a.T("Test the agents")))
	}
	a.ShowPanels(p)
	return nil
}

func fenceAgentOf(a ui.Request, node string) (*apipb.FenceInfo, error) {
	res, err := ui.ReadNow(a, ui.Service.FenceList, &apipb.FenceListRequest{})
	for _, f := range res.GetNodes() {
		if f.Node == node && f.Agent != "" {
			return f, nil
		}
	}
	return nil, cmp.Or(err, i18n.Fault("the node %q has no fence agent", node))
}

var setFence = ui.Wizard{
	Title: "Fence agent", Intro: "When the cluster uses the agent.",
	AtOnce: true, Edits: true, Back: ui.BackTo("/fencing"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		f, err := fenceAgentOf(a, in.Get("node"))
		return []ui.Field{
			ui.SubjectField(in, "node"),
			ui.Tick(ui.Field{Name: "always", Label: "Cut the power whenever the node fails, not only if other fencing fails"}, f.GetAlways()),
			ui.Tick(ui.Field{Name: "stay-off", Label: "Do not switch the node on again"}, f.GetStayOff()),
			ui.DurationField(ui.Field{
				Name: "timeout", Flag: "agent-timeout", Label: "Timeout",
				Hint: "Of one run. Empty: that of the agent.",
			}, f.GetTimeoutMs()),
			{Label: "Device", Kind: "links", Options: []ui.Option{
				{Value: "/wizard?do=fence-agent&node=" + ui.Escape(f.GetNode()), Text: a.T("Change the agent, its address or its password") + "…"},
			}},
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		f, err := fenceAgentOf(a, in.Get("node"))
		if err != nil {
			return ui.Plan{}, err
		}
		r := &apipb.FenceSetRequest{
			Node: f.Node, Agent: f.Agent, Always: new(in.Ticked("always")), StayOff: new(in.Ticked("stay-off")),
			TimeoutMs: new(in.Millis("timeout")),
		}
		return ui.Plan{
			Title: a.T("Change the settings?"),
			Command: ui.Clusterctl("fence set", f.Node, f.Agent).WithSwitch("--always", *r.Always).WithSwitch("--stay-off", *r.StayOff).
				With("--agent-timeout", ui.DurationValue(*r.TimeoutMs)),
			Run: ui.Calling(ui.Service.FenceSet, r, ui.SettingsChanged),
		}, nil
	},
}

var chooseFenceAgent = ui.Wizard{
	Title: "Choose a fence agent", Intro: "It switches the server off and on, through its management controller or a power strip.",
	Back: ui.BackTo("/fencing"), AsRoot: true,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		old, _ := fenceAgentOf(a, in.Get("node")) // it may have none
		return []ui.Field{
			ui.SubjectField(in, "node"),
			{
				Name: "agent", Label: "Fence agent", Kind: "text", Must: true, Value: cmp.Or(old.GetAgent(), "fence_ipmilanplus"),
				Hint:    "fence_ipmilanplus works with iDRAC, iLO and most other controllers.",
				Options: ui.NameOptions([]string{"fence_ipmilanplus", "fence_redfish", "fence_idrac", "fence_ilo5", "fence_apc_snmp"}),
			},
			{Name: "ip", Flag: "option", Label: "Address of the device", Kind: "text", Value: old.GetOptions()["ip"]},
			{Name: "username", Flag: "option", Label: "User name", Kind: "text", Value: old.GetOptions()["username"]},
			{Name: "options", Flag: "option", Label: "Further options", Hint: "One per line, as in plug=3.", Kind: "lines", Advanced: true},
			{Name: "password", Label: "Password of the device", Hint: "Empty: as it is.", Kind: "secret"},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		options, err := in.Pairs("options")
		if err != nil {
			return ui.Plan{}, err
		}
		for _, name := range []string{"ip", "username"} {
			if in.Get(name) != "" {
				options[name] = in.Get(name)
			}
		}
		r := &apipb.FenceSetRequest{Node: in.Get("node"), Agent: in.Get("agent"), Options: options}
		command := ui.Clusterctl("fence set", r.Node, r.Agent)
		for _, name := range slices.Sorted(maps.Keys(options)) {
			command = command.With("--option", name+"="+options[name])
		}
		if password := in.Secret("password"); password != "" {
			r.Options["password"], command = password, command.With("--option", "password=VALUE")
		}
		return ui.Plan{
			Title: a.T("Use %s?", r.Agent), Command: command,
			Run: ui.Reporting(ui.Service.FenceSet, r, func(*apipb.FenceInfo) ui.Outcome {
				test := ui.Link{Path: "/wizard?do=fence-test", Text: "Test the agents"}
				return ui.Outcome{Text: ui.SettingsChanged, Next: []ui.Link{test}}
			}),
		}, nil
	},
}

var removeFence = ui.Wizard{
	Title: "Remove a fence agent", Intro: "Only an owner can set it again.", Back: ui.BackTo("/fencing"), Fields: ui.Carrying("node"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		node := in.Get("node")
		_, err := fenceAgentOf(a, node)
		return ui.Plan{
			Title: a.T("Remove the fence agent of %s?", node), Command: ui.Clusterctl("fence remove", node),
			Run: ui.Calling(ui.Service.FenceSet, &apipb.FenceSetRequest{Node: node}, i18n.Say("%s has no fence agent now.", node)),
		}, err
	},
}

var testFences = ui.Wizard{
	Title: "Test the agents", Intro: "Every node that is up asks each agent for the power state. No power is cut.",
	Operators: true, Back: ui.BackTo("/fencing"),
	Prepare: func(a ui.Request, _ ui.Input) (ui.Plan, error) {
		return ui.Plan{
			Title: a.T("Test the fence agents?"), Command: ui.Clusterctl("fence test"),
			Run: ui.Reporting(ui.Service.FenceTest, &apipb.FenceTestRequest{}, func(res *apipb.FenceTestResponse) ui.Outcome {
				end := ui.Outcome{Text: i18n.Say("All fence agents respond.")}
				for _, r := range res.Results {
					state := a.T("the power is off")
					if r.Error != "" {
						state = r.Error
						end.Text = i18n.Say("Not all fence agents respond.")
						end.Partial = true
					} else if r.On {
						state = a.T("the power is on")
					}
					end.Facts = append(end.Facts, ui.Fact{Name: r.From + " → " + r.Node, Text: state})
				}
				return end
			}),
		}, nil
	},
}

var fenceNow = ui.Wizard{
	Title: "Fence now", Intro: "The cluster treats the node as failed, even if it is healthy. For maintenance, drain it instead.",
	Back: ui.BackTo("/fencing"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			ui.SubjectField(in, "node"),
			{Name: "was", Kind: "hidden", Value: ui.OfNode(a.Status, in.Get("node"))},
			{Name: "confirm", Label: "Type the name of the node", Kind: "text", Must: true},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		n := ui.NodeNamed(a.Status, in.Get("node"))
		if n == nil {
			return ui.Plan{}, i18n.Fault("there is no node %q", in.Get("node"))
		}
		if ui.NodeState(n) != in.Get("was") { // a repeated request must not fence the node again after it has returned
			return ui.Plan{}, i18n.Fault("%s has changed since the button was shown, so nothing more was done.", n.Name)
		}
		return ui.Plan{
			Title: a.T("Fence %s?", n.Name), Warning: a.T("The VMs on %s stop as in a power failure, and start on other nodes.", n.Name),
			Facts: []ui.Fact{{Name: a.T("Runs here"), Text: a.SomeOf(n.Groups)}}, Command: ui.Clusterctl("fence now", n.Name),
			Run: ui.Calling(ui.Service.FenceNow, &apipb.FenceNowRequest{Node: n.Name}, i18n.Say("%s is being fenced.", n.Name)),
		}, ui.TypedName(in, n.Name)
	},
}
