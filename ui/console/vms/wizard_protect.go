package vms

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/vmstart"
)

// protect makes a VM highly available. The request must have a place.
func protect(ctx context.Context, api kit.Service, r *apipb.VmAddRequest, start bool, tell func(i18n.Phrase)) (kit.Outcome, error) {
	name := r.Name
	tell(i18n.Say("%s is being made highly available.", name))
	res, err := api.VmAdd(ctx, connect.NewRequest(r))
	if err != nil {
		return kit.Outcome{}, i18n.Fault("%s is on its volume, but is not highly available: %s", name, err)
	}
	out := kit.Outcome{Text: i18n.Say("%s is highly available. Its owner is %s.", name, res.Msg.Group.GetOwner()), Made: name}
	if !start {
		return out, nil
	}
	tell(i18n.Say("%s starts.", name))
	started, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Wait: true, Place: r.Place}))
	if err != nil {
		return kit.Outcome{}, i18n.Fault("%s is highly available, but does not start: %s", name, err)
	}
	if started.Msg.Warning != "" {
		return vmstart.LeftOff(name, started.Msg.CodedWarning.Text(started.Msg.Warning), r.Place), nil
	}
	out.Text = i18n.Say("%s runs on %s.", name, started.Msg.Group.GetOwner())
	return out, nil
}

// protectCommands returns the commands that are equivalent to protect.
func protectCommands(r *apipb.VmAddRequest, start bool) kit.Command {
	add := kit.Clusterctl("vm add", r.Name).With("--volume", r.Volume).When(r.NewIdentity, "--new-identity").And(vmstart.Flag(r.Place))
	if !start {
		return add
	}
	return add.Then(kit.Clusterctl("vm start", r.Name).And(vmstart.Flag(r.Place)))
}

var protectMachine = kit.Wizard{
	Title: "Make a VM highly available", Intro: "For a VM whose directory is on a shared volume, and that the cluster does not manage yet.",
	Back: kit.BackTo("/machines"), ShowsJob: true,
	ByTag: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		volumes := append([]kit.Option{{Text: a.T("where it is")}}, kit.VolumesOf(a)...)
		return []kit.Field{
			{Name: "name", Label: "Name", Kind: "text", Must: true},
			kit.Choose(kit.Field{Name: "volume", Label: "Volume"}, volumes...),
			vmstart.Field(a.Page, false),
			{Name: "start", Label: "Start it", Kind: "tick", Value: "yes"},
			{
				Name: "new-identity", Label: "Give it a new UUID and new MAC addresses", Hint: "For a directory that is a copy of another VM.",
				Kind: "tick", Advanced: true,
			},
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		name := in.Get("name")
		for _, g := range a.Status.Groups {
			if strings.EqualFold(g.Name, name) {
				return kit.Plan{}, i18n.Fault("%s is highly available already", g.Name)
			}
		}
		m, err := a.API.VmShow(a.Ctx, connect.NewRequest(&apipb.VmShowRequest{Name: name}))
		if err != nil {
			return kit.Plan{}, err
		}
		r := &apipb.VmAddRequest{Name: name, Volume: in.Get("volume"), NewIdentity: in.Ticked("new-identity"), Place: vmstart.Place(in)}
		return kit.Plan{
			Title: a.T("Make %s highly available?", name), Facts: []kit.Fact{
				{Name: a.T("Directory"), Text: m.Msg.Folder}, vmstart.Fact(a.Page, in), {Name: a.T("Start it"), Text: a.YesIf(in.Ticked("start"))},
			}, Command: protectCommands(r, in.Ticked("start")),
			Run: func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
				return protect(ctx, api, r, in.Ticked("start"), tell)
			},
		}, nil
	},
}
