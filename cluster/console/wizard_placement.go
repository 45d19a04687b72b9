package console

import (
	"cmp"
	"fmt"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

var setPlacement = wizard{
	title: "Capacity", intro: "How much of each node the VMs may use, and how much is kept free for a node failure.",
	atOnce: true, back: backTo("/placement"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		info, err := readNow(a, service.PlacementShow, &apipb.PlacementShowRequest{})
		cpus := field{Name: "cpus", Label: "CPUs for VMs", Hint: "400% allows four vCPUs for each CPU. Empty: no limit.", Kind: "text"}
		if info.GetCpuPercent() > 0 {
			cpus.Value = fmt.Sprint(info.CpuPercent, "%")
		}
		return []field{
			{
				Name: "memory", Label: "Memory for VMs", Hint: "90% leaves a tenth to the node itself.", Kind: "text", Must: true,
				Value: fmt.Sprint(info.GetMemoryPercent(), "%"),
			},
			cpus,
			{
				Name: "reserve", Label: "Nodes in reserve", Hint: "The cluster warns if not all VMs could start after that many nodes failed.",
				Kind: "number", Must: true, Value: fmt.Sprint(info.GetReserve()),
			},
			tick(field{Name: "refuse", Label: "Refuse starts that use the reserve"}, info.GetRefuse()),
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		memory, err := sharePercent(in.get("memory"))
		cpus, limit := uint32(0), "unlimited"
		if err == nil && in.get("cpus") != "" {
			cpus, err = sharePercent(in.get("cpus"))
			limit = fmt.Sprint(cpus, "%")
		}
		r := &apipb.PlacementSetRequest{
			MemoryPercent: &memory, CpuPercent: &cpus, Reserve: new(uint32(in.number("reserve"))), Refuse: new(in.ticked("refuse")),
		}
		return plan{
			Title: a.T("Change the settings?"),
			Command: clusterctl("placement set").with("--memory", fmt.Sprint(memory, "%")).with("--processors", limit).
				with("--reserve", fmt.Sprint(*r.Reserve)).withSwitch("--refuse-starts", *r.Refuse).String(),
			run: calling(service.PlacementSet, r, settingsChanged),
		}, err
	},
}

var settingsChanged = say("The settings were changed.")

// sharePercent reads a share of a node. It needs the percent sign, because 4 could mean four vCPUs for each CPU.
func sharePercent(text string) (uint32, error) {
	n, err := quantity.Percent(text)
	if err != nil || n == 0 || !strings.Contains(text, "%") {
		return 0, fault("%q is not a percentage: write it as in 90%%", text)
	}
	return n, nil
}

// setRule changes the rule that the field "rule" names, or else adds one.
var setRule = wizard{
	title: "Placement rule", intro: "The cluster follows the rule whenever it chooses a node for one of these VMs or services.",
	atOnce: true, back: backTo("/placement"),
	fields: func(a viewRequest, in input) ([]field, error) {
		name, old := subjectField(in, "rule"), itemNamed(a.Status.Rules, in.get("rule"))
		if name.Value == "" {
			name = field{Name: "name", Label: "Name", Kind: "text", Must: true}
		} else if old == nil {
			return nil, fault("there is no rule %q", name.Value)
		}
		return []field{
			name,
			choose(field{Name: "kind", Label: "Kind", Value: old.GetKind()},
				option{Value: "apart", Text: a.ruleKindText("apart")}, option{Value: "together", Text: a.ruleKindText("together")}),
			{Name: "groups", Label: "VMs and services", Kind: "several", Options: groupOptions(a.Status, ""), Values: old.GetGroups()},
			tick(field{Name: "strict", Label: "Strict: a VM stays off rather than break the rule"}, old.GetStrict()),
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.RuleInfo{
			Name: cmp.Or(in.get("rule"), in.get("name")), Kind: cmp.Or(in.get("kind"), "apart"), Strict: in.ticked("strict"),
			Groups: in.all("groups"),
		}
		if in.get("rule") == "" && itemNamed(a.Status.Rules, r.Name) != nil {
			return plan{}, fault("the name %q is taken: choose another one", r.Name)
		}
		if len(r.Groups) < 2 {
			return plan{}, fault("select at least two VMs or services")
		}
		return plan{
			Title:   a.T("Save the rule %s?", r.Name),
			Command: clusterctl("rule set", append([]string{r.Name, "--" + r.Kind}, r.Groups...)...).when(r.Strict, "--strict").String(),
			run:     calling(service.RuleSet, &apipb.RuleSetRequest{Rule: r}, say("The rule %s was saved.", r.Name)),
		}, nil
	},
}

// groupOptions offers the VMs and services, except one.
func groupOptions(s *apipb.StatusResponse, except string) (out []option) {
	for _, g := range s.Groups {
		if g.Type != cluster.TypeCluster && g.Name != except {
			out = append(out, option{Value: g.Name, Text: g.Name})
		}
	}
	return out
}

var removeRule = wizard{
	title: "Remove a rule", intro: "Its VMs stay where they are.", back: backTo("/placement"), fields: carrying("rule"),
	prepare: func(a viewRequest, in input) (plan, error) {
		r := itemNamed(a.Status.Rules, in.get("rule"))
		if r == nil {
			return plan{}, fault("there is no rule %q", in.get("rule"))
		}
		return plan{
			Title: a.T("Remove the rule %s?", r.Name), Facts: []fact{{a.T("VMs"), a.someOf(r.Groups)}},
			Command: clusterctl("rule remove", r.Name).String(),
			run:     calling(service.RuleRemove, &apipb.RuleRemoveRequest{Name: r.Name}, say("%s was removed.", r.Name)),
		}, nil
	},
}

var setBalance = wizard{
	title: "Load balancing", intro: "The cluster live-migrates VMs away from nodes with a high load.",
	atOnce: true, back: backTo("/placement"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		info, err := readNow(a, service.BalanceShow, &apipb.BalanceShowRequest{})
		var levels []option
		for _, l := range balanceLevels {
			levels = append(levels, option{Value: l.name, Text: a.Word(l.name), Hint: l.means.in(a.Lang)})
		}
		return []field{
			choose(field{Name: "level", Label: "Level", Value: info.GetLevel()}, levels...),
			{
				Name: "hours", Label: "Hours (UTC)", Hint: "When VMs may be migrated, as in 22-6,12-13. Empty: at any time.", Kind: "text",
				Value: strings.TrimSuffix(info.GetHours(), "any"),
			},
			{
				Name: "rules", Label: "Rules", Kind: "lines", Value: strings.Join(info.GetRules(), "\n"),
				Hint: "One on each line. In this example, big is a class of nodes: `hot: when sql* processor over 80% for 5m move to big`",
			},
			// The API reports the level's default as if it were set, so the current value cannot be the field's default.
			durationField(field{
				Name: "after", Label: "How long a load must last", Hint: "Empty: as it is. 0: the default of the level.", Advanced: true,
			}, 0),
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.BalanceSetRequest{
			Level: new(in.get("level")), Hours: new(cmp.Or(in.get("hours"), "any")), Rules: new(strings.Join(in.lines("rules"), "\n")),
		}
		line := clusterctl("balance set").with("--level", *r.Level).with("--hours", *r.Hours)
		if in.get("after") != "" {
			r.AfterMs = new(in.millis("after"))
			line = line.with("--after", durationValue(*r.AfterMs))
		}
		p := plan{
			Title: a.T("Change the settings?"), Command: line.with("--rules", "none").String(), run: calling(service.BalanceSet, r, settingsChanged),
		}
		if *r.Rules != "" {
			p.Command = "echo " + shell.Quote(*r.Rules) + " | " + line.with("--rules", "-").String()
		}
		return p, nil
	},
}

var runBalance = wizard{
	title: "Balance now", intro: "The cluster measures the load again when you confirm, so the migrations may differ.",
	operators: true, back: backTo("/placement"),
	prepare: func(a viewRequest, _ input) (plan, error) {
		res, err := readNow(a, service.BalanceRun, &apipb.BalanceRunRequest{})
		if len(res.GetMoves()) == 0 {
			return plan{}, cmp.Or(err, fault("no migration would improve the balance"))
		}
		moves := func(res *apipb.BalanceRunResponse) (out []fact) {
			for _, m := range res.Moves {
				text := m.From + " → " + m.To + ": " + a.reportedText(m.Why)
				if m.Refused != "" {
					text = a.T("not started: %s", reported(m.Refused))
				}
				out = append(out, fact{m.Group, text})
			}
			return out
		}
		return plan{
			Title: a.T("Migrate these VMs?"), Facts: moves(res), Command: command("balance run --apply"),
			run: reporting(service.BalanceRun, &apipb.BalanceRunRequest{Apply: true}, func(res *apipb.BalanceRunResponse) outcome {
				return outcome{Text: say("Migrations requested: %d.", len(res.Moves)), Facts: moves(res), Next: []link{{"/migrations", "Migrations"}}}
			}),
		}, nil
	},
}
