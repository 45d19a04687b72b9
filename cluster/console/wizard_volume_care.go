package console

import (
	"context"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
)

// onVolume adapts the plan of a wizard whose field "name" names a volume.
func onVolume(prepare func(viewRequest, input, *apipb.VolumeInfo) (plan, error)) func(viewRequest, input) (plan, error) {
	return func(a viewRequest, in input) (plan, error) {
		v, err := volumeNamed(a.Status, in.get("name"))
		if err != nil {
			return plan{}, err
		}
		return prepare(a, in, v)
	}
}

var growVolume = wizard{
	title: "Grow a volume", intro: "Enlarge its LUN on the SAN first. The volume then grows to fill it, while its VMs keep running.",
	back: backToNamed("/volume"), fields: carrying("name"),
	prepare: onVolume(func(a viewRequest, _ input, v *apipb.VolumeInfo) (plan, error) {
		return plan{
			Title: a.T("Grow %s?", v.Name), Facts: []fact{{a.T("Disk"), v.Disk}, {a.T("Size"), quantity.Text(v.Size)}},
			Command: clusterctl("csv grow", v.Name).String(),
			run: reporting(service.CsvGrow, &apipb.CsvGrowRequest{Volume: v.Name}, func(res *apipb.CsvGrowResponse) outcome {
				end := outcome{Text: say("%s has grown from %s to %s.", v.Name, quantity.Text(res.From), quantity.Text(res.To))}
				if res.To == res.From {
					end.Text = say("%s fills its LUN already: enlarge the LUN on the SAN first.", v.Name)
				}
				if len(res.Unasked) > 0 {
					end.Facts = []fact{{a.T("Could not read the new size"), strings.Join(res.Unasked, ", ")}}
				}
				return end
			}),
		}, nil
	}),
}

var checkVolume = wizard{
	title: "Check a volume", intro: "Its coordinator checks the metadata. The VMs keep running.",
	operators: true, atOnce: true, back: backToNamed("/volume"),
	fields: func(_ viewRequest, in input) ([]field, error) {
		return []field{subjectField(in, "name"), {Name: "repair", Label: "Repair errors where possible", Kind: "tick"}}, nil
	},
	prepare: onVolume(func(a viewRequest, in input, v *apipb.VolumeInfo) (plan, error) {
		r := &apipb.CsvCheckRequest{Volume: v.Name, Repair: in.ticked("repair")}
		return plan{
			Title: a.T("Check %s?", v.Name), Command: clusterctl("csv check", v.Name).when(r.Repair, "--repair").String(),
			run: reporting(service.CsvCheck, r, func(res *apipb.CsvCheckResponse) outcome {
				end := outcome{Text: say("%s has no errors. Files checked: %d.", v.Name, res.Files)}
				for _, f := range res.Findings {
					end.Text = say("Errors found on %s: %d.", v.Name, len(res.Findings))
					if f.Mended {
						end.Facts = append(end.Facts, fact{a.T("Repaired"), f.What})
					} else {
						end.Partial, end.Facts = true, append(end.Facts, fact{a.T("Not repaired"), f.What})
					}
				}
				return end
			}),
		}, nil
	}),
}

var closeVolume = wizard{
	title: "Close for maintenance", intro: "No node uses the volume until you end the maintenance.",
	operators: true, back: backToNamed("/volume"),
	fields: func(a viewRequest, in input) ([]field, error) {
		return []field{subjectField(in, "name"), choose(field{Name: "vms", Label: "VMs that run on it"}, option{Text: a.T("refuse to close")},
			option{Value: "save", Text: a.T("save them")}, option{Value: "stop", Text: a.T("shut them down")})}, nil
	},
	prepare: onVolume(func(a viewRequest, in input, v *apipb.VolumeInfo) (plan, error) {
		r := &apipb.CsvMaintenanceRequest{Volume: v.Name, On: true, Stop: in.get("vms") == "stop", Save: in.get("vms") == "save"}
		var running []string
		for _, g := range a.Status.Groups {
			if g.Volume == v.Name && !isOff(g) {
				running = append(running, g.Name)
			}
		}
		p := plan{
			Title:   a.T("Close %s?", v.Name),
			Command: clusterctl("csv maintenance on", v.Name).when(r.Stop, "--stop").when(r.Save, "--save").String(),
			run:     calling(service.CsvMaintenance, r, say("%s is closed for maintenance.", v.Name)),
		}
		if len(running) > 0 && !r.Stop && !r.Save {
			return p, fault("these VMs run on the volume: %s. Choose what to do with them", a.someOf(running))
		} else if len(running) > 0 {
			p.Warning = a.T("These VMs do not run until the maintenance ends: %s.", a.someOf(running))
		}
		return p, nil
	}),
}

var openVolume = wizard{
	title: "End the maintenance", intro: "The VMs that were stopped for it start again.",
	operators: true, back: backToNamed("/volume"), fields: carrying("name"),
	prepare: onVolume(func(a viewRequest, _ input, v *apipb.VolumeInfo) (plan, error) {
		return plan{
			Title: a.T("Open %s again?", v.Name), Facts: []fact{{a.T("Starts again"), a.someOf(v.Held)}},
			Command: clusterctl("csv maintenance off", v.Name).String(),
			run:     calling(service.CsvMaintenance, &apipb.CsvMaintenanceRequest{Volume: v.Name}, say("%s is open again.", v.Name)),
		}, nil
	}),
}

var removeVolume = wizard{
	title: "Remove a volume", intro: "Its data stays on the disk, and you can add the volume again.",
	back: backTo("/storage"), fields: carrying("name"),
	prepare: onVolume(func(a viewRequest, _ input, v *apipb.VolumeInfo) (plan, error) {
		return plan{
			Title: a.T("Remove %s?", v.Name), Facts: []fact{{a.T("Space"), usageCell(v.Used, v.Size).Text}},
			Command: clusterctl("csv remove", v.Name).String(),
			run:     calling(service.CsvRemove, &apipb.CsvRemoveRequest{Volume: v.Name}, say("%s was removed.", v.Name)),
		}, nil
	}),
}

var setVolumeWarnings = wizard{
	title: "Set the warnings", intro: "The cluster sends an event when the used space passes one of these percentages.",
	atOnce: true, back: backToNamed("/volume"),
	fields: func(a viewRequest, in input) ([]field, error) {
		v, err := volumeNamed(a.Status, in.get("name"))
		return []field{
			subjectField(in, "name"),
			{Name: "warn", Label: "Warnings at", Hint: "In ascending order. Empty: 80,90,95,99.", Kind: "text", Value: percentList(v.GetWarnAt())},
		}, err
	},
	prepare: onVolume(func(a viewRequest, in input, v *apipb.VolumeInfo) (plan, error) {
		r, value := &apipb.CsvSetRequest{Volume: v.Name}, "default"
		for _, text := range in.list("warn") {
			if text == "%" { // as in "80 %"
				continue
			}
			n, err := quantity.Percent(text)
			if err != nil {
				return plan{}, err
			}
			r.WarnAt = append(r.WarnAt, n)
			value = percentList(r.WarnAt)
		}
		return plan{
			Title: a.T("Change %s?", v.Name), Command: clusterctl("csv set", v.Name).with("--warn", value).String(),
			run: calling(service.CsvSet, r, say("%s was changed.", v.Name)),
		}, nil
	}),
}

var setVolumeUnmap = wizard{
	title: "Return free space", intro: "A thinly provisioned SAN can then use the space of deleted files again. The LUN is tested first.",
	atOnce: true, back: backToNamed("/volume"),
	fields: func(a viewRequest, in input) ([]field, error) {
		v, err := volumeNamed(a.Status, in.get("name"))
		rate := rateField(field{Name: "rate", Label: "At most"}, uint64(v.GetUnmap().GetRate()))
		rate.Hint = say("Empty: as it is, or 256MiB/s.").text
		return []field{subjectField(in, "name"), tick(field{Name: "on", Label: "Return free space to the SAN"}, rate.Value != ""), rate}, err
	},
	prepare: onVolume(func(a viewRequest, in input, v *apipb.VolumeInfo) (plan, error) {
		r, line := &apipb.CsvUnmapRequest{Volume: v.Name, On: in.ticked("on")}, clusterctl("csv unmap off", v.Name)
		if r.On {
			r.Rate = int64(in.rate("rate"))
			line = clusterctl("csv unmap on", v.Name).when(r.Rate > 0, "--rate", rateValue(uint64(r.Rate)))
		}
		return plan{
			Title: a.T("Change %s?", v.Name), Command: line.String(), run: calling(service.CsvUnmap, r, say("%s was changed.", v.Name)),
		}, nil
	}),
}

var addDirectoryVolume = wizard{
	title: "Add a shared directory", back: backTo("/storage"),
	intro: "An empty directory that all nodes have mounted from NFSv4, GFS2, OCFS2 or CephFS becomes a volume.",
	fields: func(viewRequest, input) ([]field, error) {
		return []field{
			{Name: "path", Label: "Directory", Kind: "text", Must: true},
			{Name: "name", Label: "Name", Hint: "Empty: the next free one of Volume1, Volume2 and so on.", Kind: "text"},
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.CsvAddRequest{Path: in.get("path"), Name: in.get("name")}
		p := plan{
			Title: a.T("Make %s a shared volume?", r.Path), Command: clusterctl("csv add").with("--path", r.Path).with("--name", r.Name).String(),
			run: func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
				return addVolume(ctx, api, r, tell)
			},
		}
		if !a.Status.Cluster.CsvEnabled {
			p.Command = command("csv enable") + "\n" + p.Command
		}
		return p, nil
	},
}
