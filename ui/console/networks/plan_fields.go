package networks

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/host/network/netplan"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/ui/console/kit"
)

// settingFields has the field of each setting of a network. Its name is that of netplan.Faults.
var settingFields = map[string]kit.Field{
	"nics": {Label: "NICs", Hint: "Tick none to leave this network out.", Kind: "several"},
	"bond": {
		Label: "Bond", Hint: "For several NICs. LACP must be configured on the switch too.", Kind: "choice",
		Options: []kit.Option{{Text: bondTitles[netplan.ActiveBackup]}, {Value: netplan.LACP, Text: bondTitles[netplan.LACP]}},
	},
	"subnet":  {Label: "Subnet", Hint: "As in 192.168.10.0/24.", Kind: "text"},
	"gateway": {Label: "Gateway", Kind: "text"},
	"vlan":    {Label: "VLAN", Hint: "Empty: untagged.", Kind: "text"},
	"bridge":  {Label: "Bridge", Kind: "text"},
	"vlans":   {Label: "VLANs to test", Hint: "As in 10,20-29. Those of the VM networks are always tested.", Kind: "text"},
	"mtu":     {Label: "MTU", Kind: "text", Options: []kit.Option{{Value: "1500"}, {Value: "9000"}}},
}

// PlanFields ask for a plan. They begin with the current one, or else with the proposal.
func PlanFields(p *kit.Page, info *apipb.NetworkPlanInfo) (fields []kit.Field) {
	plan := cmp.Or(info.Plan, info.Proposal)
	exceptions := []kit.Field{{
		Kind: "heading", Label: "Exceptions", Advanced: true,
		Hint: "A server keeps its address in a subnet, or gets the last number of its management address.",
	}}
	nics, offersNew := nicOptions(p, info.Servers, plan), map[string]bool{}
	for _, name := range netplan.Names {
		n, use := netplan.Named(plan.GetNetworks(), name), netplan.UseOf(name)
		if n == nil && offersNew[use] {
			continue
		}
		offersNew[use] = offersNew[use] || n == nil
		isFolded := n == nil && name != netplan.Storage
		fields = append(fields, kit.Field{Kind: "heading", Label: titleOf(p, name), Advanced: isFolded})
		for _, setting := range netplan.Settings(name) {
			f := settingFields[setting]
			f.Name, f.Advanced = name+"-"+setting, isFolded
			f.Flag = f.Name // a fault is about this part of --network
			if name == netplan.Management && setting == "nics" {
				f.Hint = p.T("Networks with the same NICs share their bond.")
			}
			if setting == "nics" {
				f.Options, f.Values = nics, n.GetNics()
			} else if value := netplan.Get(n, setting); value != netplan.ActiveBackup {
				f.Value = value
			}
			fields = append(fields, f)
		}
		for _, s := range info.Servers {
			if use != netplan.VMs && s.ManagedBy == "" {
				field := name + "-at-" + s.Name
				exceptions = append(exceptions,
					kit.Field{Name: field, Flag: field, Label: p.T("%s: address of %s", titleOf(p, name), s.Name), Kind: "text", Advanced: true})
			}
		}
	}
	return slices.Concat(fields, exceptions, []kit.Field{
		{
			Name: "server", Label: "Other NICs", Kind: "lines", Advanced: true,
			Hint: "A line for each server that is cabled differently. With `s2 eno3=ens1f0`, s2 uses ens1f0 in place of eno3.",
		},
		{
			Name: "limit", Label: "Time for the tests", Kind: "duration", Advanced: true,
			Hint: "Empty: 90 s. A switch with STP needs 30 s before it forwards frames.",
		},
	})
}

// nicOptions offers the NICs of all servers, each described as the first server has it.
func nicOptions(p *kit.Page, servers []*netplan.Survey, plan *netplan.Plan) (options []kit.Option) {
	offer := func(name, hint string) {
		if !(kit.Field{Options: options}).Offers(name) {
			options = append(options, kit.Option{Value: name, Text: name, Hint: hint})
		}
	}
	for _, s := range servers {
		for _, nic := range s.Nics {
			if s.ManagedBy == "" {
				offer(nic.Name, kit.JoinNonEmpty(linkCell(p, nic).Text, nic.Port.GetSwitch()))
			}
		}
	}
	for _, n := range plan.GetNetworks() { // an update of a driver may have renamed them
		for _, name := range n.Nics {
			offer(name, "")
		}
	}
	return options
}

// planOf returns what was typed into PlanFields.
func planOf(in kit.Input) (*netplan.Plan, kit.Refusals) {
	plan := &netplan.Plan{}
	var refusals kit.Refusals
	for _, line := range in.Lines("server") {
		if s, err := netplan.ParseServer(line); err != nil {
			refusals = append(refusals, message.ErrorAbout("server", err))
		} else {
			plan.Servers = append(plan.Servers, s)
		}
	}
	for _, name := range netplan.Names {
		if in.All(name+"-nics") == nil && name != netplan.Management {
			continue
		}
		n := &netplan.Network{Name: name}
		for _, setting := range netplan.Settings(name) {
			field := name + "-" + setting
			if err := netplan.Set(n, setting, strings.TrimSpace(strings.Join(in.All(field), ","))); err != nil {
				refusals = append(refusals, message.ErrorAbout(field, err))
			}
		}
		plan.Networks = append(plan.Networks, n)
		addAddresses(plan, name, in)
	}
	slices.SortFunc(plan.Servers, func(a, b *netplan.Server) int { return cmp.Compare(a.Name, b.Name) })
	return plan, refusals
}

func addAddresses(plan *netplan.Plan, network string, in kit.Input) {
	for field := range in {
		name, isAddress := strings.CutPrefix(field, network+"-at-")
		if !isAddress || in.Get(field) == "" {
			continue
		}
		if netplan.Named(plan.Servers, name) == nil {
			plan.Servers = append(plan.Servers, &netplan.Server{Name: name, Addresses: map[string]string{}})
		}
		netplan.Named(plan.Servers, name).Addresses[network] = strings.Join(strings.Fields(in.Get(field)), "")
	}
}

// CheckedPlan is a plan that the servers can try.
type CheckedPlan struct {
	Request *apipb.NetworkPlanRequest
	*apipb.NetworkPlanResponse
	// leftOut are the networks that have a subnet in the form, and no NIC.
	leftOut []string
}

// CheckPlan reads PlanFields, and returns all mistakes at once. nodes are the other servers, before the cluster exists.
func CheckPlan(ctx context.Context, service kit.NetworkPlanService, in kit.Input, nodes []string) (CheckedPlan, error) {
	plan, refusals := planOf(in)
	r := &apipb.NetworkPlanRequest{Nodes: nodes, Plan: plan, LimitMs: in.Millis("limit"), Force: in.Get("force")}
	res, err := kit.Message(service.NetworkPlanCheck(ctx, connect.NewRequest(r)))
	if err != nil {
		return CheckedPlan{}, append(refusals, err)
	}
	for _, fault := range messagepb.Texts(res.CodedFaults, res.Faults) {
		refusals = append(refusals, fault.Err())
	}
	if refusals != nil {
		return CheckedPlan{}, refusals
	}
	plan.Networks = res.Plan.GetNetworks() // canonical, so that they fit into a command
	leftOut := slices.DeleteFunc(slices.Clone(netplan.Names), func(name string) bool {
		return in.Get(name+"-subnet") == "" || netplan.Named(plan.Networks, name) != nil
	})
	return CheckedPlan{r, res, leftOut}, nil
}

// Warning returns the plan's warnings as one text, or "".
func (c CheckedPlan) Warning(p *kit.Page) string {
	var sentences []string
	for _, name := range c.leftOut {
		sentences = append(sentences, p.T("“%s” is left out, because it has no NIC.", titleOf(p, name)))
	}
	for _, warning := range messagepb.Texts(c.CodedWarnings, c.Warnings) {
		sentences = append(sentences, p.ReportedText(warning)+".")
	}
	return strings.Join(sentences, " ")
}
