package storage

import (
	"context"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
)

// onVolume adapts the plan of a wizard whose field "name" names a volume.
func onVolume(prepare func(ui.Request, ui.Input, *apipb.VolumeInfo) (ui.Plan, error)) func(ui.Request, ui.Input) (ui.Plan, error) {
	return func(a ui.Request, in ui.Input) (ui.Plan, error) {
		v, err := volumeNamed(a.Status, in.Get("name"))
		if err != nil {
			return ui.Plan{}, err
		}
		return prepare(a, in, v)
	}
}

var growVolume = ui.Wizard{
	Title: "Grow a volume", Intro: "Enlarge its LUN on the SAN first. The volume then grows to fill it, while its VMs keep running.",
	Back: ui.BackToNamed("/volume"), Fields: ui.Carrying("name"),
	Prepare: onVolume(func(a ui.Request, _ ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		return ui.Plan{
			Title: a.T("Grow %s?", v.Name), Facts: []ui.Fact{{Name: a.T("Disk"), Text: v.Disk}, {Name: a.T("Size"), Text: quantity.Text(v.Size)}},
			Command: ui.Clusterctl("csv grow", v.Name),
			Run: ui.Reporting(ui.Service.CsvGrow, &apipb.CsvGrowRequest{Volume: v.Name}, func(res *apipb.CsvGrowResponse) ui.Outcome {
				end := ui.Outcome{Text: i18n.Say("%s has grown from %s to %s.", v.Name, quantity.Text(res.From), quantity.Text(res.To))}
				if res.To == res.From {
					end.Text = i18n.Say("%s fills its LUN already: enlarge the LUN on the SAN first.", v.Name)
				}
				if len(res.Unasked) > 0 {
					end.Facts = []ui.Fact{{Name: a.T("Could not read the new size"), Text: strings.Join(res.Unasked, ", ")}}
				}
				return end
			}),
		}, nil
	}),
}

var checkVolume = ui.Wizard{
	Title: "Check a volume", Intro: "Its coordinator checks the metadata. The VMs keep running.",
	Operators: true, AtOnce: true, Back: ui.BackToNamed("/volume"),
	Fields: func(_ ui.Request, in ui.Input) ([]ui.Field, error) {
		return []ui.Field{ui.SubjectField(in, "name"), {Name: "repair", Label: "Repair errors where possible", Kind: "tick"}}, nil
	},
	Prepare: onVolume(func(a ui.Request, in ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		r := &apipb.CsvCheckRequest{Volume: v.Name, Repair: in.Ticked("repair")}
		return ui.Plan{
			Title: a.T("Check %s?", v.Name), Command: ui.Clusterctl("csv check", v.Name).When(r.Repair, "--repair"),
			Run: ui.Reporting(ui.Service.CsvCheck, r, func(res *apipb.CsvCheckResponse) ui.Outcome {
				end := ui.Outcome{Text: i18n.Say("%s has no errors. Files checked: %d.", v.Name, res.Files)}
				for _, f := range res.Findings {
					end.Text = i18n.Say("Errors found on %s: %d.", v.Name, len(res.Findings))
					if f.Mended {
						end.Facts = append(end.Facts, ui.Fact{Name: a.T("Repaired"), Text: f.What})
					} else {
						end.Partial, end.Facts = true, append(end.Facts, ui.Fact{Name: a.T("Not repaired"), Text: f.What})
					}
				}
				return end
			}),
		}, nil
	}),
}

var closeVolume = ui.Wizard{
	Title: "Close for maintenance", Intro: "No node uses the volume until you end the maintenance.",
	Operators: true, Back: ui.BackToNamed("/volume"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			ui.SubjectField(in, "name"),
			ui.Choose(ui.Field{Name: "vms", Label: "VMs that run on it"}, ui.Option{Text: a.T("refuse to close")},
				ui.Option{Value: "save", Text: a.T("save them")}, ui.Option{Value: "stop", Text: a.T("shut them down")}),
		}, nil
	},
	Prepare: onVolume(func(a ui.Request, in ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		r := &apipb.CsvMaintenanceRequest{Volume: v.Name, On: true, Stop: in.Get("vms") == "stop", Save: in.Get("vms") == "save"}
		var running []string
		for _, g := range a.Status.Groups {
			if g.Volume == v.Name && !ui.IsOff(g) {
				running = append(running, g.Name)
			}
		}
		p := ui.Plan{
			Title:   a.T("Close %s?", v.Name),
			Command: ui.Clusterctl("csv maintenance on", v.Name).When(r.Stop, "--stop").When(r.Save, "--save"),
			Run:     ui.Calling(ui.Service.CsvMaintenance, r, i18n.Say("%s is closed for maintenance.", v.Name)),
		}
		if len(running) > 0 && !r.Stop && !r.Save {
			return p, i18n.Fault("these VMs run on the volume: %s. Choose what to do with them", a.SomeOf(running))
		} else if len(running) > 0 {
			p.Warning = a.T("These VMs do not run until the maintenance ends: %s.", a.SomeOf(running))
		}
		return p, nil
	}),
}

var openVolume = ui.Wizard{
	Title: "End the maintenance", Intro: "The VMs that were stopped for it start again.",
	Operators: true, Back: ui.BackToNamed("/volume"), Fields: ui.Carrying("name"),
	Prepare: onVolume(func(a ui.Request, _ ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		return ui.Plan{
			Title: a.T("Open %s again?", v.Name), Facts: []ui.Fact{{Name: a.T("Starts again"), Text: a.SomeOf(v.Held)}},
			Command: ui.Clusterctl("csv maintenance off", v.Name),
			Run:     ui.Calling(ui.Service.CsvMaintenance, &apipb.CsvMaintenanceRequest{Volume: v.Name}, i18n.Say("%s is open again.", v.Name)),
		}, nil
	}),
}

var removeVolume = ui.Wizard{
	Title: "Remove a volume", Intro: "Its data stays on the disk, and you can add the volume again.",
	Back: ui.BackTo("/storage"), Fields: ui.Carrying("name"),
	Prepare: onVolume(func(a ui.Request, _ ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		space := ui.Fact{Name: a.T("Space"), Text: ui.UsageCell(v.Used, v.Size).Text}
		return ui.Plan{
			Title: a.T("Remove %s?", v.Name), Facts: append([]ui.Fact{space}, userFacts(a, "volume", v.Name)...),
			Command: ui.Clusterctl("csv remove", v.Name),
			Run:     ui.Calling(ui.Service.CsvRemove, &apipb.CsvRemoveRequest{Volume: v.Name}, i18n.Say("%s was removed.", v.Name)),
		}, nil
	}),
}

var setVolumeWarnings = ui.Wizard{
	Title: "Set the warnings", Intro: "The cluster sends an event when the used space passes one of these percentages.",
	AtOnce: true, Edits: true, Back: ui.BackToNamed("/volume"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		v, err := volumeNamed(a.Status, in.Get("name"))
		return []ui.Field{
			ui.SubjectField(in, "name"),
			{Name: "warn", Label: "Warnings at", Hint: "In ascending order. Empty: 80,90,95,99.", Kind: "text", Value: percentList(v.GetWarnAt())},
		}, err
	},
	Prepare: onVolume(func(a ui.Request, in ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		r, value := &apipb.CsvSetRequest{Volume: v.Name}, "default"
		for _, text := range in.List("warn") {
			if text == "%" { // as in "80 %"
				continue
			}
			n, err := quantity.Percent(text)
			if err != nil {
				return ui.Plan{}, err
			}
			r.WarnAt = append(r.WarnAt, n)
			value = percentList(r.WarnAt)
		}
		return ui.Plan{
			Title: a.T("Change %s?", v.Name), Command: ui.Clusterctl("csv set", v.Name).With("--warn", value),
			Run: ui.Calling(ui.Service.CsvSet, r, i18n.Say("%s was changed.", v.Name)),
		}, nil
	}),
}

var setVolumeUnmap = ui.Wizard{
	Title: "Return free space", Intro: "A thinly provisioned SAN can then use the space of deleted files again. The LUN is tested first.",
	AtOnce: true, Edits: true, Back: ui.BackToNamed("/volume"),
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		v, err := volumeNamed(a.Status, in.Get("name"))
		rate := ui.RateField(ui.Field{Name: "rate", Label: "At most"}, uint64(v.GetUnmap().GetRate()))
		rate.Hint = i18n.Say("Empty: as it is, or 256MiB/s.").Text
		return []ui.Field{
			ui.SubjectField(in, "name"), ui.Tick(ui.Field{Name: "on", Label: "Return free space to the SAN"}, rate.Value != ""), rate,
		}, err
	},
	Prepare: onVolume(func(a ui.Request, in ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		r, line := &apipb.CsvUnmapRequest{Volume: v.Name, On: in.Ticked("on")}, ui.Clusterctl("csv unmap off", v.Name)
		if r.On {
			r.Rate = int64(in.Rate("rate"))
			line = ui.Clusterctl("csv unmap on", v.Name).When(r.Rate > 0, "--rate", ui.RateValue(uint64(r.Rate)))
		}
		return ui.Plan{
			Title: a.T("Change %s?", v.Name), Command: line, Run: ui.Calling(ui.Service.CsvUnmap, r, i18n.Say("%s was changed.", v.Name)),
		}, nil
	}),
}

var addDirectoryVolume = ui.Wizard{
	Title: "Add a shared directory", Back: ui.BackTo("/storage"),
	Intro: "An empty directory that all nodes have mounted from NFSv4, GFS2, OCFS2 or CephFS becomes a volume.",
	Fields: func(ui.Request, ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			{Name: "path", Label: "Directory", Kind: "text", Must: true},
			{Name: "name", Label: "Name", Hint: "Empty: the next free one of Volume1, Volume2 and so on.", Kind: "text"},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.CsvAddRequest{Path: in.Get("path"), Name: in.Get("name")}
		p := ui.Plan{
			Title: a.T("Make %s a shared volume?", r.Path), Command: ui.Clusterctl("csv add").With("--path", r.Path).With("--name", r.Name),
			Run: func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
				return addVolume(ctx, api, r, tell)
			},
		}
		p.Command = enableVolumes(a).Then(p.Command)
		return p, nil
	},
}
