package storage

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
)

var newVolume = ui.Wizard{
	Title: "Add a shared volume", Intro: "All nodes can read and write a shared volume at the same time. It stores the disks of VMs.",
	Back: ui.BackTo("/storage"), ShowsJob: true,
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		var disks []ui.Option
		largestFirst := func(a, b *apipb.DiskInfo) int { return cmp.Compare(b.Size, a.Size) }
		for _, d := range slices.SortedStableFunc(slices.Values(a.Status.Disks), largestFirst) {
			if d.Role == "available" {
				disks = append(disks, ui.Option{Value: d.Name, Text: d.Name, Hint: quantity.Text(d.Size)})
			}
		}
		if len(disks) == 0 {
			return nil, i18n.Fault("all disks of the cluster are in use: add a LUN under Storage, SAN")
		}
		return []ui.Field{
			ui.Choose(ui.Field{Name: "disk", Label: "Disk"}, disks...),
			{Name: "name", Label: "Name", Hint: "Empty: the next free one of Volume1, Volume2 and so on.", Kind: "text"},
			{Name: "keep", Label: "Keep the shared volume that is on the disk", Kind: "tick"},
			{Name: "confirm", Flag: "force", Label: "If the disk holds data that may be lost, type its name", Kind: "text"},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := volumeOf(in)
		if in.Get("confirm") != "" && !r.Force {
			return ui.Plan{}, ui.TypedName(in, r.Disk)
		}
		p := ui.Plan{
			Title: a.T("Make %s a shared volume?", r.Disk), Facts: []ui.Fact{{Name: a.T("Name"), Text: cmp.Or(r.Name, a.T("the next free one"))}},
		}
		switch {
		case r.Force && !r.Keep:
			p.Warning = a.T("All data on %s will be lost.", r.Disk)
		case !r.Keep:
			p.Facts = append(p.Facts, ui.Fact{Name: a.T("Data on the disk"), Text: a.T("if there is any, nothing is done")})
		}
		p.Command = enableVolumes(a).Then(ui.Clusterctl("csv add", r.Disk).With("--name", r.Name).When(r.Keep, "--keep").When(r.Force, "--force"))
		p.Run = func(ctx context.Context, api ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
			return addVolume(ctx, api, r, tell)
		}
		return p, nil
	},
}

// enableVolumes returns the command that must come before the first volume.
func enableVolumes(a ui.Request) ui.Command {
	if a.Status.Cluster.CsvEnabled {
		return nil
	}
	return ui.Clusterctl("csv enable")
}

func addVolume(ctx context.Context, api ui.Service, r *apipb.CsvAddRequest, tell func(i18n.Phrase)) (ui.Outcome, error) {
	if _, err := api.CsvEnable(ctx, connect.NewRequest(&apipb.CsvEnableRequest{Enabled: true})); err != nil {
		return ui.Outcome{}, err
	}
	tell(i18n.Say("The volume is being created and mounted on every node."))
	res, err := api.CsvAdd(ctx, connect.NewRequest(r))
	if err != nil {
		return ui.Outcome{}, err
	}
	return ui.Outcome{
		Text: i18n.Say("%s is there: %s.", res.Msg.Volume.GetName(), res.Msg.Volume.GetPath()),
		Next: []ui.Link{{Path: "/storage", Text: "Storage"}, {Path: "/wizard?do=machine", Text: "New VM"}},
	}, nil
}

func volumeOf(in ui.Input) *apipb.CsvAddRequest {
	disk := in.Get("disk")
	return &apipb.CsvAddRequest{
		Disk: disk, Name: in.Get("name"), Keep: in.Get("keep") != "", Force: disk != "" && strings.EqualFold(in.Get("confirm"), disk),
	}
}
