package console

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

// protect makes a VM highly available. The request must have a place.
func protect(ctx context.Context, api service, r *apipb.VmAddRequest, start bool, tell func(phrase)) (outcome, error) {
	name := r.Name
	tell(say("%s is being made highly available.", name))
	res, err := api.VmAdd(ctx, connect.NewRequest(r))
	if err != nil {
		return outcome{}, fault("%s is on its volume, but is not highly available: %s", name, err)
	}
	out := outcome{Text: say("%s is highly available. Its owner is %s.", name, res.Msg.Group.GetOwner()), Made: name}
	if !start {
		return out, nil
	}
	tell(say("%s starts.", name))
	started, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Wait: true, Place: r.Place}))
	if err != nil {
		return outcome{}, fault("%s is highly available, but does not start: %s", name, err)
	}
	if started.Msg.Warning != "" {
		return leftOff(name, started.Msg.Warning, r.Place), nil
	}
	out.Text = say("%s runs on %s.", name, started.Msg.Group.GetOwner())
	return out, nil
}

// protectCommands returns the commands that are equivalent to protect.
func protectCommands(name, volume string, place *apipb.StartPlace, start bool) string {
	text := command(append([]string{"vm add", shell.Quote(name)}, flagged("--volume", volume)...)...) + placeFlag(place)
	if start {
		text += "\n" + command("vm start", shell.Quote(name)) + placeFlag(place)
	}
	return text
}

var protectMachine = wizard{
	title: "Make a VM highly available", intro: "For a VM whose directory is on a shared volume, and that the cluster does not manage yet.",
	from:  "/machines",
	byTag: true,
	fields: func(a viewRequest, _ input) ([]field, error) {
		volumes := append([]option{{Text: a.T("where it is")}}, volumesOf(a)...)
		return []field{
			{Name: "name", Label: "Name", Kind: "text", Must: true},
			choose(field{Name: "volume", Label: "Volume"}, volumes...),
			a.placeField(false),
			{Name: "start", Label: "Start it", Kind: "tick", Value: "yes"},
			{
				Name: "new-identity", Label: "Give it a new UUID and new MAC addresses", Hint: "For a directory that is a copy of another VM.",
				Kind: "tick", Advanced: true,
			},
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		for _, g := range a.Status.Groups {
			if strings.EqualFold(g.Name, name) {
				return plan{}, fault("%s is highly available already", g.Name)
			}
		}
		m, err := a.api.VmShow(a.ctx, connect.NewRequest(&apipb.VmShowRequest{Name: name}))
		if err != nil {
			return plan{}, err
		}
		lines := protectCommands(name, in.get("volume"), in.place(), in.ticked("start"))
		if in.ticked("new-identity") {
			lines = strings.Replace(lines, "vm add", "vm add --new-identity", 1)
		}
		return plan{
			Title: a.T("Make %s highly available?", name), Facts: []fact{
				{a.T("Directory"), m.Msg.Folder}, a.placeFact(in), {a.T("Start it"), a.yesOrNo(in.get("start"))},
			}, Command: lines,
		}, nil
	},
	do: func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error) {
		r := &apipb.VmAddRequest{Name: in.get("name"), Volume: in.get("volume"), NewIdentity: in.ticked("new-identity"), Place: in.place()}
		return protect(ctx, api, r, in.ticked("start"), tell)
	},
}
