package networks

import (
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/host/network/netplan"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/maintenance"
)

var applyPlan = kit.Wizard{
	Title: "Network plan", Back: kit.BackTo(planPath), Edits: true, AsRoot: true,
	Intro: "One node after another is drained, changed, and tested by the others. If one fails, all return to their present networks.",
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		info, err := readPlan(a)
		if err != nil {
			return nil, err
		}
		if in.Ticked("undone") && info.Undone != nil {
			info.Plan = info.Undone
		}
		force := maintenance.ForceField(a)
		force.Advanced = true
		return append(PlanFields(a.Page, info), force, kit.Carried(in, "undone")), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		service := a.Server.NetworkPlanClient(a.User)
		checked, err := CheckPlan(a.Ctx, service, in, nil)
		if err != nil {
			return kit.Plan{}, err
		}
		return kit.Plan{
			Title: a.T("Apply and test this plan?"), Warning: checked.Warning(a.Page), Facts: checked.facts(a.Page), Command: checked.command(),
			Run: kit.ReportingOn(service, kit.NetworkPlanService.NetworkPlanApply, checked.Request,
				func(res *apipb.NetworkPlanResponse) kit.Outcome {
					if res.Update == nil {
						return kit.Outcome{Text: i18n.Say("The servers already have these networks.")}
					}
					return kit.Outcome{Text: i18n.Say("The change of the networks has begun.")}
				}),
		}, nil
	},
}

func (c CheckedPlan) facts(p *kit.Page) (facts []kit.Fact) {
	for _, n := range c.Plan.GetNetworks() {
		parts := []string{strings.Join(n.Nics, " + "), bondTitles[n.Bond], n.Bridge, "MTU " + netplan.Get(n, "mtu")}
		if n.Vlan != 0 {
			parts = append(parts, "VLAN "+netplan.Get(n, "vlan"))
		}
		facts = append(facts, kit.Fact{Name: titleOf(p, n.Name), Text: kit.JoinNonEmpty(append(parts, addressesIn(c.Plan, n)...)...)})
	}
	return append(facts, kit.Fact{Name: p.T("Nodes that change"), Text: strings.Join(c.Changed, ", ")})
}

func (c CheckedPlan) command() kit.Command {
	command := kit.Clusterctl("network plan apply")
	for _, n := range c.Request.Plan.Networks {
		command = command.With("--network", netplan.NetworkLine(n))
	}
	for _, s := range c.Request.Plan.Servers {
		command = command.With("--server", netplan.ServerLine(s))
	}
	if c.Request.LimitMs != 0 {
		command = command.With("--limit", kit.DurationValue(c.Request.LimitMs))
	}
	return command.With("--force", c.Request.Force)
}

var detectCabling = kit.Wizard{
	Title: "Detect the cabling", Intro: "The servers switch on their unused NICs, and listen to the switches for up to 35 s.",
	Back: kit.BackTo(planPath),
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		return kit.Plan{
			Title: a.T("Detect the cabling"), Command: kit.Clusterctl("network plan show").WithFlag("--detect"),
			Run: kit.ReportingOn(a.Server.NetworkPlanClient(a.User), kit.NetworkPlanService.NetworkPlanDetect, &apipb.NetworkPlanShowRequest{},
				func(*apipb.NetworkPlanInfo) kit.Outcome {
					return kit.Outcome{Text: i18n.Say("The cabling was detected.")}
				}),
		}, nil
	},
}

var removePlan = kit.Wizard{
	Title: "Remove the plan", Intro: "The networks do not change. Their files are then yours, in `/etc/systemd/network` of each server.",
	Back: kit.BackTo(planPath), AsRoot: true,
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		return kit.Plan{
			Title: a.T("Remove the plan"), Command: kit.Clusterctl("network plan remove"),
			Run: kit.ReportingOn(a.Server.NetworkPlanClient(a.User), kit.NetworkPlanService.NetworkPlanRemove, &apipb.NetworkPlanShowRequest{},
				func(*apipb.NetworkPlanResponse) kit.Outcome {
					return kit.Outcome{Text: i18n.Say("The plan was removed.")}
				}),
		}, nil
	},
}
