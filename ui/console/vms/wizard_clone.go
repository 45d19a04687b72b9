package vms

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// maxClones limits the clones of one form. Their source cannot start until the last one is made.
const maxClones = 100

var cloneVM = vmForm{
	title: "Clone", intro: "The clone gets copies of the disks, a new UUID and new MAC addresses.", leavesPage: true,
	fields: func(a kit.Request, in kit.Input, m *vmDetails) ([]kit.Field, error) {
		var sources []kit.Option
		if m.isStopped() {
			sources = kit.OrDefault(a.T("the current state"))
		}
		if m.Group != nil {
			list, _ := listCheckpoints(a.Ctx, a.API, m.Name) // on error, only the current state is offered
			sources = append(sources, readyCheckpoints(list)...)
		}
		if len(sources) == 0 {
			return nil, i18n.Fault("%s is not off: shut it down, or make a checkpoint and clone that", m.Name)
		}
		return slices.Concat([]kit.Field{
			{Name: "new-name", Flag: "name", Label: "Name of the new VM", Kind: "text", Must: true},
			{
				Name: "count", Label: "Number of clones", Hint: "Several are numbered: web gives web1, web2, and web07 gives web07, web08.",
				Kind: "number", Min: 1, Max: maxClones, Value: "1",
			},
			kit.Choose(kit.Field{Name: "from-checkpoint", Label: "Copy from"}, sources...),
			kit.Choose(kit.Field{Name: "volume", Label: "Volume"}, kit.OrDefault(a.T("that of the VM"), kit.VolumesOf(a)...)...),
			kit.Tick(kit.Field{
				Name: "connected", Label: "Connect the NICs although the clone has the addresses of its source",
				Hint: "Clones of templates and of cloud images are always connected.",
			}, false),
		}, protectFields(a.Page, false), answerFileFields(in, m), cloudInitFields(in)), nil
	},
	prepare: func(a kit.Request, in kit.Input, m *vmDetails) (kit.Plan, error) {
		if count := int(in.Number("count")); count > 1 {
			return planClones(a, in, m, numberedNames(in.Get("new-name"), count))
		}
		return planClone(a, in, m, in.Get("new-name"))
	},
}.wizard()

// answerFileFields asks for the file only in the last step, because it has passwords.
func answerFileFields(in kit.Input, m *vmDetails) []kit.Field {
	if m.Config.OS != "windows" {
		return nil
	}
	fields := []kit.Field{kit.Tick(kit.Field{
		Name: "with-unattend", Flag: "unattend", Label: "Choose an answer file on the next page",
		Hint: "For a template after Sysprep. It gets the host name and the addresses from the advanced fields.",
	}, false)}
	if in.Ticked("with-unattend") {
		fields = append(fields, kit.Field{Name: "unattend", Label: "Answer file", Kind: "files", Must: true})
	}
	return fields
}

func planClone(a kit.Request, in kit.Input, m *vmDetails, name string) (kit.Plan, error) {
	r := &apipb.VmCloneRequest{Name: m.Name, NewName: name, Volume: in.Get("volume"), Checkpoint: in.Get("from-checkpoint")}
	seed, seedFlags, err := cloudInitOf(in, len(m.Cards))
	r.CloudInit, r.Connected = seed, in.Ticked("connected")
	if files := in.Files("unattend"); in.Ticked("with-unattend") && len(files) > 0 {
		r.Unattend = files[0]
	}
	p := kit.Plan{
		Title: a.T("Clone %s as %s?", m.Name, r.NewName),
		Facts: []kit.Fact{{Name: a.T("Copy from"), Text: r.Checkpoint}, {Name: a.T("Volume"), Text: r.Volume}},
		Command: kit.Clusterctl("vm clone", m.Name, r.NewName).With("--volume", r.Volume).With("--from-checkpoint", r.Checkpoint).
			When(r.Connected, "--connected").WithFile("--unattend", in.Ticked("with-unattend")).And(seedFlags),
	}
	err = cmp.Or(checkNewVMName(a.Status, r.NewName), err,
		completeCreation(&p, a, in, r.NewName, cmp.Or(r.Volume, volumeOf(a.Status, m)),
			func(ctx context.Context, api kit.Service) (string, error) {
				res, err := kit.Message(api.VmClone(ctx, connect.NewRequest(r)))
				return res.GetVolume(), err
			}))
	return p, err
}

// planClones makes one clone after the other, and stops at the first failure, whose cause would most likely fail the rest too.
func planClones(a kit.Request, in kit.Input, m *vmDetails, names []string) (kit.Plan, error) {
	if in.Get("address") != "" || in.Get("hostname") != "" {
		return kit.Plan{}, i18n.Fault("several clones cannot have the same address or host name: leave both empty, or make one clone")
	}
	all := kit.Plan{Title: a.T("Clone %s as %s?", m.Name, names[0]+" … "+names[len(names)-1])}
	var works []kit.Work
	for _, name := range names {
		one, err := planClone(a, in, m, name)
		if err != nil {
			return kit.Plan{}, err
		}
		all.Facts = one.Facts
		all.Command = all.Command.Then(one.Command)
		works = append(works, one.Run)
	}
	all.Previews = works
	all.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		var results []kit.Fact
		succeeded := 0
		for i, work := range works {
			end, err := work(ctx, api, tell)
			if err != nil {
				return kit.Outcome{
					Text: i18n.Say("Succeeded: %d of %d.", succeeded, len(names)), Facts: append(results, kit.Fact{Name: names[i]}),
					Partial: true, Failures: append(make([]error, i), err),
				}, nil
			}
			results = append(results, kit.Fact{Name: names[i], Text: end.Text.In(a.Lang)})
			if !end.Partial {
				succeeded++
			}
		}
		return kit.Outcome{Text: i18n.Say("Succeeded: %d of %d.", succeeded, len(names)), Facts: results, Partial: succeeded < len(names)}, nil
	}
	return all, nil
}

var lastNumber = regexp.MustCompile(`[0-9]{1,9}$`)

// numberedNames counts on from the number with which a name ends, or else from 1.
func numberedNames(first string, count int) (names []string) {
	digits := lastNumber.FindString(first)
	from, _ := strconv.Atoi(cmp.Or(digits, "1")) // at most nine digits
	for i := range count {
		names = append(names, fmt.Sprintf("%s%0*d", strings.TrimSuffix(first, digits), len(digits), from+i))
	}
	return names
}
