package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

const (
	// maxSelectedVMs limits a selection, so that its names fit into a form.
	maxSelectedVMs = 300
	// selectionWorkers is how many VMs of a selection are handled at once. The cluster queues migrations and backups itself.
	selectionWorkers = 32
)

// vmStep is what a wizard for several VMs does with one of them.
type vmStep struct {
	says    string // what is planned, or why nothing is
	command string
	// run returns the result. It is nil if there is nothing to do.
	run func(ctx context.Context, api service) (string, error)
}

// selectionForm describes a wizard for the VMs in the field "vm".
type selectionForm struct {
	title, intro   string
	administrators bool
	fields         func(a viewRequest) ([]field, error)
	step           func(a viewRequest, in input, g *apipb.GroupInfo) (vmStep, error)
}

func (f selectionForm) wizard() wizard {
	return wizard{
		title: f.title, intro: f.intro, operators: !f.administrators, byTag: true, back: backTo("/machines"), prepare: f.prepare,
		fields: func(a viewRequest, in input) (fields []field, err error) {
			if n := len(in.all("vm")); n > maxSelectedVMs {
				return nil, fault("%d VMs are selected: select at most %d", n, maxSelectedVMs)
			}
			chosen := field{Name: "vm", Label: "VMs", Kind: "several", Must: true}
			for _, g := range selectedVMs(a.Status, in) {
				if a.AdministersVM(g.Tags) || !f.administrators && a.OperatesVM(g.Tags) {
					chosen.Options = append(chosen.Options, option{Value: g.Name, Text: g.Name, Hint: joinNonEmpty(a.Word(g.State), g.Owner)})
				}
			}
			if len(chosen.Options) == 0 {
				return nil, fault("no VM that you may change is selected: tick some in the list of VMs")
			}
			if f.fields != nil {
				fields, err = f.fields(a)
			}
			return append(fields, chosen), err
		},
	}
}

func selectedVMs(s *apipb.StatusResponse, in input) []*apipb.GroupInfo {
	return slices.DeleteFunc(slices.Clone(s.Groups), func(g *apipb.GroupInfo) bool {
		return !isMachine(g) || !slices.Contains(in["vm"], g.Name)
	})
}

func (f selectionForm) prepare(a viewRequest, in input) (plan, error) {
	p := plan{Title: a.T(f.title)}
	var steps []vmStep
	var commands []string
	for _, g := range selectedVMs(a.Status, in) {
		s, err := f.step(a, in, g)
		if err != nil {
			return plan{}, err
		}
		if steps, p.Facts = append(steps, s), append(p.Facts, fact{g.Name, s.says}); s.run != nil {
			commands = append(commands, s.command)
		}
	}
	if len(commands) == 0 {
		return plan{}, fault("there is nothing to do for the selected VMs")
	}
	p.Command = strings.Join(commands, "\n")
	if in.ticked("hard") {
		p.Warning = a.T("Data that these VMs have not written to their disks is lost.")
	}
	p.run = func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
		results := slices.Clone(p.Facts)
		var ended, failed atomic.Int64
		var workers errgroup.Group
		workers.SetLimit(selectionWorkers)
		tell(say("Finished: %d of %d.", 0, len(commands)))
		for i, s := range steps {
			if s.run == nil {
				continue
			}
			workers.Go(func() (err error) {
				if results[i].Text, err = s.run(ctx, api); err != nil {
					failed.Add(1)
					results[i].Text = a.T("This has failed: %s", err)
				}
				tell(say("Finished: %d of %d.", ended.Add(1), len(commands)))
				return err
			})
		}
		if workers.Wait() != nil { // not returned, because the page must show the result of each VM
			return outcome{Text: say("Failed: %d of %d.", failed.Load(), len(commands)), Facts: results, Partial: true}, nil
		}
		return outcome{Text: say("Succeeded: %d of %d.", len(commands), len(commands)), Facts: results}, nil
	}
	return p, nil
}

func (p page) skippedVM(g *apipb.GroupInfo) vmStep {
	return vmStep{says: p.T("skipped: %s", joinNonEmpty(p.Word(g.State), g.Owner))}
}

var startSelectedVMs = selectionForm{
	title: "Start VMs", intro: "VMs that are not off are skipped.",
	fields: func(a viewRequest) ([]field, error) {
		return []field{a.placeField(true), tick(field{Name: "anyway", Label: "Also start VMs for which no node has capacity"}, false)}, nil
	},
	step: func(a viewRequest, in input, g *apipb.GroupInfo) (vmStep, error) {
		if !isOff(g) && g.State != "failed" {
			return a.skippedVM(g), nil
		}
		r := &apipb.VmStartRequest{Name: g.Name, Wait: true, Place: in.place()}
		r.Place.IfFits = !in.ticked("anyway")
		line := command("vm start", shell.Quote(g.Name)) + placeFlag(r.Place)
		return vmStep{a.T("Start"), line, func(ctx context.Context, api service) (string, error) {
			res, err := message(api.VmStart(ctx, connect.NewRequest(r)))
			if res.GetWarning() != "" && r.Place.IfFits {
				return "", fault("it was not started for lack of capacity: %s", reported(res.Warning))
			}
			return a.T("runs on %s", res.GetGroup().GetOwner()), err
		}}, nil
	},
}.wizard()

var stopSelectedVMs = selectionForm{
	title: "Shut VMs down", intro: "Each guest gets as much time as it needs. Tasks shows how long it has taken.",
	fields: func(viewRequest) ([]field, error) {
		return []field{tick(field{Name: "hard", Label: "Cut the power at once"}, false)}, nil
	},
	step: func(a viewRequest, in input, g *apipb.GroupInfo) (vmStep, error) {
		switch name := shell.Quote(g.Name); {
		case isOff(g):
			return a.skippedVM(g), nil
		case in.ticked("hard"):
			return vmStep{a.T("Switch off"), command("vm stop", name, "--hard"), func(ctx context.Context, api service) (string, error) {
				_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: g.Name, Hard: true, Wait: true}))
				return a.T("is off"), err
			}}, nil
		default: // without waiting, or guests that never shut down would keep the remaining ones from being asked
			return vmStep{a.T("Shut down"), command("vm shutdown", name, "--no-wait"), func(ctx context.Context, api service) (string, error) {
				return a.T("was told to shut down"), shutDown(ctx, api, g.Name, "")
			}}, nil
		}
	},
}.wizard()

var migrateSelectedVMs = selectionForm{
	title: "Migrate VMs", intro: "Running VMs migrate live. VMs that are off or saved change their owner.",
	fields: func(a viewRequest) ([]field, error) { return []field{a.targetNodeField("")}, nil },
	step: func(a viewRequest, in input, g *apipb.GroupInfo) (vmStep, error) {
		to := in.get("to")
		words := strings.Join(append([]string{shell.Quote(g.Name)}, flagged("--to", to)...), " ")
		says := g.Owner + " → " + cmp.Or(to, a.T("the best node"))
		switch {
		case to == g.Owner || g.MigratingTo != "":
			return a.skippedVM(g), nil
		case isOff(g):
			return vmStep{says, command("vm move", words), func(ctx context.Context, api service) (string, error) {
				res, err := message(api.VmMove(ctx, connect.NewRequest(&apipb.VmMoveRequest{Name: g.Name, To: to})))
				return a.T("is off, and its owner is %s", res.GetGroup().GetOwner()), err
			}}, nil
		}
		return vmStep{says, command("live-migrate", words), func(ctx context.Context, api service) (string, error) {
			node, err := awaitMigration(api.LiveMigrate(ctx, connect.NewRequest(&apipb.LiveMigrateRequest{Vm: g.Name, To: to})))
			return a.T("runs on %s", node), err
		}}, nil
	},
}.wizard()

var backUpSelectedVMs = selectionForm{
	title: "Back up VMs", intro: "The backups are queued. Their progress is under Backups.",
	fields: func(a viewRequest) ([]field, error) {
		res, err := message(a.api.BackupTargetList(a.ctx, connect.NewRequest(&apipb.BackupTargetListRequest{})))
		var targets []option
		for _, t := range res.GetTargets() {
			targets = append(targets, option{Value: t.Name, Text: t.Name})
		}
		if err == nil && len(targets) == 0 {
			err = fault("there is no backup target: root on a node adds one with `clusterctl backup target add`")
		}
		return []field{choose(field{Name: "target", Label: "Backup target"}, targets...)}, err
	},
	step: func(a viewRequest, in input, g *apipb.GroupInfo) (vmStep, error) {
		target := in.get("target")
		line := command(append([]string{"backup run", shell.Quote(g.Name)}, flagged("--target", target)...)...)
		return vmStep{a.T("Back up to %s", target), line, func(ctx context.Context, api service) (string, error) {
			return a.T("the backup is queued"), backUp(ctx, api, g.Name, target)
		}}, nil
	},
}.wizard()

var tagSelectedVMs = selectionForm{
	title: "Change tags", intro: "Tags select VMs for searches, backup schedules and the rights of users.", administrators: true,
	fields: func(viewRequest) ([]field, error) {
		return []field{
			{Name: "add", Label: "Tags to add", Hint: "Separate them with commas.", Kind: "text"},
			{Name: "remove", Label: "Tags to remove", Kind: "text"},
		}, nil
	},
	step: func(a viewRequest, in input, g *apipb.GroupInfo) (vmStep, error) {
		add, remove := splitAt(in.get("add"), ","), splitAt(in.get("remove"), ",")
		tags := slices.DeleteFunc(slices.Clone(g.Tags), func(tag string) bool { return cluster.HasTag(remove, []string{tag}) })
		for _, tag := range add {
			if !cluster.HasTag(tags, []string{tag}) {
				tags = append(tags, tag)
			}
		}
		if slices.Equal(tags, g.Tags) {
			return vmStep{says: a.T("skipped: %s", a.T("the tags stay the same"))}, nil
		}
		line := command("vm set", shell.Quote(g.Name), "--tag", shell.Quote(cmp.Or(tags...)))
		for _, tag := range tags[min(1, len(tags)):] {
			line += " --tag " + shell.Quote(tag)
		}
		says := a.T("Tags") + ": " + cmp.Or(strings.Join(tags, ", "), a.T("none"))
		set := &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{Tags: &apipb.VmTags{All: tags}}}
		return vmStep{says, line, func(ctx context.Context, api service) (string, error) {
			_, err := api.VmChange(ctx, connect.NewRequest(&apipb.VmChangeRequest{Name: g.Name, Change: set}))
			return says, err
		}}, cluster.CheckTags(add...)
	},
}.wizard()
