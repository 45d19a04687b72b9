package vms

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/backups"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/vmstart"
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
	command kit.Command
	// run returns the result. It is nil if there is nothing to do.
	run func(ctx context.Context, api kit.Service) (string, error)
}

// selectionForm describes a wizard for the VMs in the field "vm".
type selectionForm struct {
	title, intro   string
	administrators bool
	// typesCount makes the user type the number of VMs.
	typesCount bool
	fields     func(a kit.Request) ([]kit.Field, error)
	step       func(a kit.Request, in kit.Input, g *apipb.GroupInfo) (vmStep, error)
}

func (f selectionForm) wizard() kit.Wizard {
	return kit.Wizard{
		Title: f.title, Intro: f.intro, Operators: !f.administrators, ByTag: true, Back: kit.BackTo("/machines"), Prepare: f.prepare,
		Fields: func(a kit.Request, in kit.Input) (fields []kit.Field, err error) {
			if n := len(in.All("vm")); n > maxSelectedVMs {
				return nil, i18n.Fault("%d VMs are selected: select at most %d", n, maxSelectedVMs)
			}
			chosen := kit.Field{Name: "vm", Label: "VMs", Kind: "several", Must: true}
			for _, g := range selectedVMs(a.Status, in) {
				if a.AdministersVM(g.Tags) || !f.administrators && a.OperatesVM(g.Tags) {
					chosen.Options = append(chosen.Options, kit.Option{Value: g.Name, Text: g.Name, Hint: kit.JoinNonEmpty(a.GroupWord(g), g.Owner)})
				}
			}
			if len(chosen.Options) == 0 {
				return nil, i18n.Fault("no VM that you may change is selected: tick some in the list of VMs")
			}
			if f.fields != nil {
				fields, err = f.fields(a)
			}
			return append(fields, chosen), err
		},
	}
}

func selectedVMs(s *apipb.StatusResponse, in kit.Input) []*apipb.GroupInfo {
	return slices.DeleteFunc(slices.Clone(s.Groups), func(g *apipb.GroupInfo) bool {
		return !kit.IsMachine(g) || !slices.Contains(in["vm"], g.Name)
	})
}

func (f selectionForm) prepare(a kit.Request, in kit.Input) (kit.Plan, error) {
	p := kit.Plan{Title: a.T(f.title)}
	var steps []vmStep
	count := 0
	for _, g := range selectedVMs(a.Status, in) {
		s, err := f.step(a, in, g)
		if err != nil {
			return kit.Plan{}, err
		}
		steps = append(steps, s)
		p.Facts = append(p.Facts, kit.Fact{Name: g.Name, Text: s.says})
		if s.run != nil {
			count++
			p.Command = p.Command.Also(s.command)
		}
	}
	if count == 0 {
		return kit.Plan{}, i18n.Fault("there is nothing to do for the selected VMs")
	}
	if err := kit.TypedName(in, strconv.Itoa(count)); f.typesCount && err != nil {
		return kit.Plan{}, err
	}
	p.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		results, failures := slices.Clone(p.Facts), make([]error, len(p.Facts))
		var ended, failed atomic.Int64
		var workers errgroup.Group
		workers.SetLimit(selectionWorkers)
		tell(i18n.Say("Finished: %d of %d.", 0, count))
		for i, s := range steps {
			if s.run == nil {
				continue
			}
			run := func() (_ string, err error) {
				defer kit.Recover(a.Server.Log, &err)
				return s.run(ctx, api)
			}
			workers.Go(func() (err error) {
				if results[i].Text, err = run(); err != nil {
					failed.Add(1)
					failures[i] = err
				}
				tell(i18n.Say("Finished: %d of %d.", ended.Add(1), count))
				return err
			})
		}
		if workers.Wait() != nil { // not returned, because the page must show the result of each VM
			return kit.Outcome{Text: i18n.Say("Failed: %d of %d.", failed.Load(), count), Facts: results, Partial: true, Failures: failures}, nil
		}
		return kit.Outcome{Text: i18n.Say("Succeeded: %d of %d.", count, count), Facts: results}, nil
	}
	return p, nil
}

func skippedVM(p *kit.Page, g *apipb.GroupInfo) vmStep {
	return vmStep{says: p.T("skipped: %s", kit.JoinNonEmpty(p.GroupWord(g), g.Owner))}
}

var startSelectedVMs = selectionForm{
	title: "Start VMs", intro: "VMs that are not off are skipped.",
	fields: func(a kit.Request) ([]kit.Field, error) {
		return []kit.Field{
			vmstart.Field(a.Page, true),
			kit.Tick(kit.Field{Name: "anyway", Flag: "overcommit", Label: "Also start VMs for which no node has capacity"}, false),
		}, nil
	},
	step: func(a kit.Request, in kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		if !kit.IsOff(g) && g.State != "failed" {
			return skippedVM(a.Page, g), nil
		}
		r := &apipb.VmStartRequest{Name: g.Name, Wait: true, Place: vmstart.Place(in)}
		r.Place.IfFits, r.Place.Overcommit = !in.Ticked("anyway"), in.Ticked("anyway")
		line := kit.Clusterctl("vm start", g.Name).And(vmstart.Flag(r.Place))
		return vmStep{a.T("Start"), line, func(ctx context.Context, api kit.Service) (string, error) {
			res, err := kit.Message(api.VmStart(ctx, connect.NewRequest(r)))
			if res.GetWarning() != "" && r.Place.IfFits {
				return "", i18n.Fault("it was not started for lack of capacity: %s", i18n.Reported(res.CodedWarning.Text(res.Warning)))
			}
			return a.T("runs on %s", res.GetGroup().GetOwner()), err
		}}, nil
	},
}.wizard()

var stopSelectedVMs = selectionForm{
	title: "Shut VMs down", intro: "Each guest gets as much time as it needs. Tasks shows how long it has taken.",
	fields: func(kit.Request) ([]kit.Field, error) {
		return []kit.Field{kit.Tick(kit.Field{Name: "hard", Label: "Cut the power at once"}, false)}, nil
	},
	step: func(a kit.Request, in kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		switch {
		case kit.IsOff(g):
			return skippedVM(a.Page, g), nil
		case in.Ticked("hard"):
			return vmStep{
				a.T("Switch off"), kit.Clusterctl("vm stop", g.Name).WithFlag("--hard"),
				func(ctx context.Context, api kit.Service) (string, error) {
					_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: g.Name, Hard: true, Wait: true}))
					return a.T("is off"), err
				},
			}, nil
		default: // without waiting, or guests that never shut down would keep the remaining ones from being asked
			return vmStep{
				a.T("Shut down"), kit.Clusterctl("vm shutdown", g.Name).WithFlag("--no-wait"),
				func(ctx context.Context, api kit.Service) (string, error) {
					return a.T("was told to shut down"), shutDown(ctx, api, g.Name, "")
				},
			}, nil
		}
	},
}.wizard()

var restartSelectedVMs = selectionForm{
	title: "Restart VMs", intro: "Each VM shuts down and starts again, with its current settings. VMs that do not run are skipped.",
	step: func(a kit.Request, _ kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		if g.State != "online" {
			return skippedVM(a.Page, g), nil
		}
		return vmStep{a.T("Restart"), kit.Clusterctl("vm restart", g.Name), func(ctx context.Context, api kit.Service) (string, error) {
			return a.T("was told to restart"), controlVM("restart")(ctx, api, g.Name, "")
		}}, nil
	},
}.wizard()

var checkpointSelectedVMs = selectionForm{
	title: "Make checkpoints", intro: "Each VM gets a checkpoint of its own. They are not made at the same instant.",
	fields: func(kit.Request) ([]kit.Field, error) {
		return []kit.Field{
			{Name: "checkpoint", Flag: "name", Label: "Name", Kind: "text", Must: true},
			{Name: "freeze", Label: "Only with frozen file systems", Hint: "The guest agent freezes them whenever it can.", Kind: "tick"},
		}, nil
	},
	step: func(a kit.Request, in kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		r := &apipb.CheckpointCreateRequest{Name: g.Name, Checkpoint: in.Get("checkpoint"), Freeze: in.Ticked("freeze") && !kit.IsOff(g)}
		line := kit.Clusterctl("checkpoint create", g.Name).With("--name", r.Checkpoint).When(r.Freeze, "--freeze")
		return vmStep{a.T("Make a checkpoint"), line, func(ctx context.Context, api kit.Service) (string, error) {
			_, err := api.CheckpointCreate(ctx, connect.NewRequest(r))
			return a.T("has the checkpoint"), err
		}}, nil
	},
}.wizard()

var deleteSelectedVMs = selectionForm{
	title: "Delete VMs", intro: "Their disks are deleted too. VMs that are not off are skipped.", administrators: true,
	fields: func(kit.Request) ([]kit.Field, error) {
		return []kit.Field{{Name: "confirm", Label: "Type the number of VMs to delete", Kind: "text", Must: true}}, nil
	},
	typesCount: true,
	step: func(a kit.Request, _ kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		if !kit.IsOff(g) {
			return skippedVM(a.Page, g), nil
		}
		return vmStep{a.T("Delete"), kit.Clusterctl("vm delete", g.Name), func(ctx context.Context, api kit.Service) (string, error) {
			_, err := api.VmDelete(ctx, connect.NewRequest(&apipb.VmDeleteRequest{Name: g.Name}))
			return a.T("was deleted"), err
		}}, nil
	},
}.wizard()

var migrateSelectedVMs = selectionForm{
	title: "Migrate VMs", intro: "Running VMs migrate live. VMs that are off or saved change their owner.",
	fields: func(a kit.Request) ([]kit.Field, error) { return []kit.Field{targetNodeField(a.Page, "")}, nil },
	step: func(a kit.Request, in kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		to := in.Get("to")
		says := g.Owner + " → " + cmp.Or(to, a.T("the best node"))
		switch {
		case to == g.Owner || g.MigratingTo != "":
			return skippedVM(a.Page, g), nil
		case kit.IsOff(g):
			return vmStep{says, kit.Clusterctl("vm move", g.Name).With("--to", to), func(ctx context.Context, api kit.Service) (string, error) {
				res, err := kit.Message(api.VmMove(ctx, connect.NewRequest(&apipb.VmMoveRequest{Name: g.Name, To: to})))
				return a.T("is off, and its owner is %s", res.GetGroup().GetOwner()), err
			}}, nil
		}
		return vmStep{says, kit.Clusterctl("live-migrate", g.Name).With("--to", to), func(ctx context.Context, api kit.Service) (string, error) {
			node, err := awaitMigration(api.LiveMigrate(ctx, connect.NewRequest(&apipb.LiveMigrateRequest{Vm: g.Name, To: to})))
			return a.T("runs on %s", node), err
		}}, nil
	},
}.wizard()

var backUpSelectedVMs = selectionForm{
	title: "Back up VMs", intro: "The backups are queued. Their progress is under Backups.",
	fields: func(a kit.Request) ([]kit.Field, error) {
		res, err := kit.Message(a.API.BackupTargetList(a.Ctx, connect.NewRequest(&apipb.BackupTargetListRequest{})))
		var targets []kit.Option
		for _, t := range res.GetTargets() {
			targets = append(targets, kit.Option{Value: t.Name, Text: t.Name})
		}
		if err == nil && len(targets) == 0 {
			err = i18n.Fault("there is no backup target: an owner adds one under Backups")
		}
		return []kit.Field{kit.Choose(kit.Field{Name: "target", Label: "Backup target"}, targets...)}, err
	},
	step: func(a kit.Request, in kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		target := in.Get("target")
		line := kit.Clusterctl("backup run", g.Name).With("--target", target)
		return vmStep{a.T("Back up to %s", target), line, func(ctx context.Context, api kit.Service) (string, error) {
			return a.T("the backup is queued"), backups.BackUp(ctx, api, g.Name, target)
		}}, nil
	},
}.wizard()

var tagSelectedVMs = selectionForm{
	title: "Change tags", intro: "Tags select VMs for searches, backup schedules and the rights of users.", administrators: true,
	fields: func(a kit.Request) ([]kit.Field, error) {
		return []kit.Field{
			{Name: "add", Flag: "tag", Label: "Tags to add", Hint: "Separate them with commas.", Kind: "text", Options: a.TagOptions()},
			{Name: "remove", Label: "Tags to remove", Kind: "text", Options: a.TagOptions()},
		}, nil
	},
	step: func(a kit.Request, in kit.Input, g *apipb.GroupInfo) (vmStep, error) {
		add, remove := splitAt(in.Get("add"), ","), splitAt(in.Get("remove"), ",")
		tags := slices.DeleteFunc(slices.Clone(g.Tags), func(tag string) bool { return cluster.HasTag(remove, []string{tag}) })
		for _, tag := range add {
			if !cluster.HasTag(tags, []string{tag}) {
				tags = append(tags, tag)
			}
		}
		if slices.Equal(tags, g.Tags) {
			return vmStep{says: a.T("skipped: %s", a.T("the tags stay the same"))}, nil
		}
		line := kit.Clusterctl("vm set", g.Name).WithValue("--tag", "").WithEach("--tag", tags)
		says := a.T("Tags") + ": " + cmp.Or(strings.Join(tags, ", "), a.T("none"))
		set := &apipb.VmChangeRequest_Set{Set: &apipb.VmSet{Tags: &apipb.VmTags{All: tags}}}
		return vmStep{says, line, func(ctx context.Context, api kit.Service) (string, error) {
			expected := &apipb.VmSet{Tags: &apipb.VmTags{All: g.Tags}}
			_, err := api.VmChange(ctx, connect.NewRequest(&apipb.VmChangeRequest{Name: g.Name, Change: set, Expected: expected}))
			return says, err
		}}, cluster.CheckTags(add...)
	},
}.wizard()
