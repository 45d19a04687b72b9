package vms

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/cluster/console/internal/vmstart"
)

// startOrAsk is the button that starts a VM.
func startOrAsk(ctx context.Context, api ui.Service, name, _ string) error {
	place := &apipb.StartPlace{IfFits: true}
	res, err := ui.Message(api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Place: place})))
	if res.GetWarning() != "" {
		return ui.ConfirmationError(vmstart.ConfirmStartPath(name, place))
	}
	return err
}

var startVM = vmForm{
	title: "Start on a node", intro: "The node becomes the owner of the VM.", operators: true, prepare: prepareStart,
	fields: func(a ui.Request, _ ui.Input, _ *vmDetails) ([]ui.Field, error) {
		return []ui.Field{vmstart.Field(a.Page, true)}, nil
	},
}.wizard()

var startVMAnyway = vmForm{
	title: "Start on a node", intro: "The node becomes the owner of the VM.", operators: true, prepare: prepareStart,
	fields: func(_ ui.Request, in ui.Input, _ *vmDetails) ([]ui.Field, error) {
		return []ui.Field{ui.Carried(in, "on")}, nil
	},
}.wizard()

func prepareStart(a ui.Request, in ui.Input, m *vmDetails) (ui.Plan, error) {
	place := vmstart.Place(in)
	res, err := ui.ReadNow(a, ui.Service.VmStart, &apipb.VmStartRequest{Name: m.Name, Place: place, Check: true})
	if err != nil {
		return ui.Plan{}, err
	}
	place.IfFits = false // the plan has the warning
	p := ui.Plan{
		Title: a.T("Start %s on %s?", m.Name, res.Node), Command: ui.Clusterctl("vm start", m.Name).And(vmstart.Flag(place)),
		Run: ui.Reporting(ui.Service.VmStart, &apipb.VmStartRequest{Name: m.Name, Place: place, Wait: true},
			func(res *apipb.VmStartResponse) ui.Outcome {
				return ui.Outcome{Text: i18n.Say("%s runs on %s.", m.Name, res.Group.GetOwner())}
			}),
	}
	if res.Warning != "" {
		p.Warning = strings.Join([]string{
			a.T("There is not enough capacity: %s.", i18n.Reported(res.CodedWarning.Text(res.Warning))),
			a.T("All VMs on that node may become slow, or be killed."),
		}, " ")
	}
	return p, nil
}

// startNode returns the node on which the button starts a VM: its owner, unless that lacks capacity.
func startNode(s *apipb.StatusResponse, g *apipb.GroupInfo, best string) string {
	n := ui.NodeNamed(s, g.Owner)
	fits := func(given, need, limit uint64) bool { return limit == 0 || given+need <= limit }
	if n.GetState() == "up" && fits(n.MemoryGivenMib, g.MemoryMib, n.MemoryLimitMib) && fits(n.CpusGiven, uint64(g.Cpus), n.CpuLimit) {
		return g.Owner
	}
	return best
}
