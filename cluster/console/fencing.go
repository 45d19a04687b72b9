package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
)

// fencingPage shows how the power of each node can be cut.
func fencingPage(a viewRequest) error {
	p := panel{
		ID: "agents", Title: a.T("Fence agents"), Columns: a.headings("Node", "Fence agent", "Cuts the power", "Afterwards"),
		RootOnly: []fact{{a.T("Choose the agent of a node:"), "clusterctl fence set NODE fence_ipmilan --option ip=ADDRESS"}},
	}
	all, agents := readPart(a, &p, service.FenceList, &apipb.FenceListRequest{}).GetNodes(), 0
	for _, f := range all {
		row := panelRow{ID: f.Node, Cells: []panelCell{a.nameCell(f.Node), textCell(a.T("none")), {}, {}}}
		if f.Agent != "" {
			agents++
			var options []string
			for _, name := range slices.Sorted(maps.Keys(f.Options)) {
				options = append(options, name+"="+f.Options[name])
			}
			row.Cells[1] = panelCell{Text: f.Agent, Detail: strings.Join(options, " ")}
			row.Cells[2], row.Cells[3] = textCell(a.T("if other fencing fails")), textCell(a.T("is switched on again"))
			if f.Always {
				row.Cells[2].Text = a.T("whenever the node fails")
			}
			if f.StayOff {
				row.Cells[3].Text = a.T("stays off")
			}
			row.Buttons = []form{a.opener("fence", a.T("Change"), "node", f.Node), a.opener("fence-remove", a.T("Remove"), "node", f.Node)}
		}
		row.Buttons = append(row.Buttons, a.opener("fence-now", a.T("Fence now"), "node", f.Node))
		p.Rows = append(p.Rows, row)
	}
	a.Health = health{
		Sign: "well", Title: a.T("%d of %d nodes have a fence agent.", agents, len(a.Status.Nodes)),
		Texts: []string{a.T("The cluster cuts a failed node off from the storage. A fence agent can also cut its power.")},
	}
	if agents > 0 {
		a.offerButtons(a.opener("fence-test", a.T("Test the agents")))
	}
	a.showPanels(p)
	return nil
}

func fenceAgentOf(a viewRequest, node string) (*apipb.FenceInfo, error) {
	res, err := readNow(a, service.FenceList, &apipb.FenceListRequest{})
	for _, f := range res.GetNodes() {
		if f.Node == node && f.Agent != "" {
			return f, nil
		}
	}
	return nil, cmp.Or(err, fault("the node %q has no fence agent", node))
}

var setFence = wizard{
	title: "Fence agent", intro: "Only root on a node can choose the agent and its options, with `clusterctl fence set`.",
	atOnce: true, back: backTo("/fencing"),
	fields: func(a viewRequest, in input) ([]field, error) {
		f, err := fenceAgentOf(a, in.get("node"))
		return []field{
			subjectField(in, "node"),
			tick(field{Name: "always", Label: "Cut the power whenever the node fails, not only if other fencing fails"}, f.GetAlways()),
			tick(field{Name: "stay-off", Label: "Do not switch the node on again"}, f.GetStayOff()),
			durationField(field{Name: "timeout", Label: "Timeout", Hint: "Of one run, as in 3m. Empty: that of the agent."}, f.GetTimeoutMs()),
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		f, err := fenceAgentOf(a, in.get("node"))
		if err != nil {
			return plan{}, err
		}
		r := &apipb.FenceSetRequest{
			Node: f.Node, Agent: f.Agent, Always: new(in.ticked("always")), StayOff: new(in.ticked("stay-off")),
			TimeoutMs: new(in.millis("timeout")),
		}
		return plan{
			Title: a.T("Change the settings?"),
			Command: clusterctl("fence set", f.Node, f.Agent).withSwitch("--always", *r.Always).withSwitch("--stay-off", *r.StayOff).
				with("--agent-timeout", durationValue(*r.TimeoutMs)).String(),
			run: calling(service.FenceSet, r, settingsChanged),
		}, nil
	},
}

var removeFence = wizard{
	title: "Remove a fence agent", intro: "Only root on a node can set it again.", back: backTo("/fencing"), fields: carrying("node"),
	prepare: func(a viewRequest, in input) (plan, error) {
		node := in.get("node")
		_, err := fenceAgentOf(a, node)
		return plan{
			Title: a.T("Remove the fence agent of %s?", node), Command: clusterctl("fence remove", node).String(),
			run: calling(service.FenceSet, &apipb.FenceSetRequest{Node: node}, say("%s has no fence agent now.", node)),
		}, err
	},
}

var testFences = wizard{
	title: "Test the agents", intro: "Every node that is up asks each agent for the power state. No power is cut.",
	operators: true, back: backTo("/fencing"),
	prepare: func(a viewRequest, _ input) (plan, error) {
		return plan{
			Title: a.T("Test the fence agents?"), Command: command("fence test"),
			run: reporting(service.FenceTest, &apipb.FenceTestRequest{}, func(res *apipb.FenceTestResponse) outcome {
				end := outcome{Text: say("All fence agents respond.")}
				for _, r := range res.Results {
					state := a.T("the power is off")
					if r.Error != "" {
						state, end.Text, end.Partial = r.Error, say("Not all fence agents respond."), true
					} else if r.On {
						state = a.T("the power is on")
					}
					end.Facts = append(end.Facts, fact{r.From + " → " + r.Node, state})
				}
				return end
			}),
		}, nil
	},
}

var fenceNow = wizard{
	title: "Fence now", intro: "The cluster treats the node as failed, even if it is healthy. For maintenance, drain it instead.",
	back: backTo("/fencing"),
	fields: func(a viewRequest, in input) ([]field, error) {
		return []field{
			subjectField(in, "node"),
			{Name: "was", Kind: "hidden", Value: ofNode(a.Status, in.get("node"))},
			{Name: "confirm", Label: "Type the name of the node", Kind: "text", Must: true},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		n := nodeNamed(a.Status, in.get("node"))
		if n == nil {
			return plan{}, fault("there is no node %q", in.get("node"))
		}
		if nodeState(n) != in.get("was") { // a repeated request must not fence the node again after it has returned
			return plan{}, fault("%s has changed since the button was shown, so nothing more was done.", n.Name)
		}
		return plan{
			Title: a.T("Fence %s?", n.Name), Warning: a.T("The VMs on %s stop as in a power failure, and start on other nodes.", n.Name),
			Facts: []fact{{a.T("Runs here"), a.someOf(n.Groups)}}, Command: clusterctl("fence now", n.Name).String(),
			run: calling(service.FenceNow, &apipb.FenceNowRequest{Node: n.Name}, say("%s is being fenced.", n.Name)),
		}, typedName(in, n.Name)
	},
}
