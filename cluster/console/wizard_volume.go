package console

import (
	"cmp"
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

var newVolume = wizard{
	title: "Add a shared volume", intro: "All nodes can read and write a shared volume at the same time. It stores the disks of VMs.",
	from: "/storage",
	fields: func(a viewRequest, _ input) ([]field, error) {
		var disks []option
		for _, d := range a.Status.Disks {
			if d.Role == "available" {
				disks = append(disks, option{Value: d.Name, Text: d.Name, Hint: quantity.Text(d.Size)})
			}
		}
		if len(disks) == 0 {
			return nil, fault("all disks of the cluster are in use: add a LUN under Storage, SAN")
		}
		return []field{
			choose(field{Name: "disk", Label: "Disk"}, disks...),
			{Name: "name", Label: "Name", Hint: "Empty: the next free one of Volume1, Volume2 and so on.", Kind: "text"},
			{Name: "keep", Label: "Keep the shared volume that is on the disk", Kind: "tick"},
			{Name: "confirm", Label: "If the disk holds data that may be lost, type its name", Kind: "text"},
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		r := volumeOf(in)
		if in.get("confirm") != "" && !r.Force {
			return plan{}, typedName(in, r.Disk)
		}
		words := []string{"csv add", shell.Quote(r.Disk)}
		if r.Name != "" {
			words = append(words, "--name", shell.Quote(r.Name))
		}
		p := plan{Title: a.T("Make %s a shared volume?", r.Disk), Facts: []fact{{a.T("Name"), cmp.Or(r.Name, a.T("the next free one"))}}}
		if r.Keep {
			words = append(words, "--keep")
		}
		if r.Force {
			words = append(words, "--force")
		}
		switch {
		case r.Force && !r.Keep:
			p.Warning = a.T("All data on %s will be lost.", r.Disk)
		case !r.Keep:
			p.Facts = append(p.Facts, fact{a.T("Data on the disk"), a.T("if there is any, nothing is done")})
		}
		p.Command = command(words...)
		if !a.Status.Cluster.CsvEnabled {
			p.Command = command("csv enable") + "\n" + p.Command
		}
		return p, nil
	},
	do: func(ctx context.Context, api service, in input, tell func(phrase)) (outcome, error) {
		return addVolume(ctx, api, volumeOf(in), tell)
	},
}

func addVolume(ctx context.Context, api service, r *apipb.CsvAddRequest, tell func(phrase)) (outcome, error) {
	if _, err := api.CsvEnable(ctx, connect.NewRequest(&apipb.CsvEnableRequest{Enabled: true})); err != nil {
		return outcome{}, err
	}
	tell(say("The volume is being created and mounted on every node."))
	res, err := api.CsvAdd(ctx, connect.NewRequest(r))
	if err != nil {
		return outcome{}, err
	}
	return outcome{
		Text: say("%s is there: %s.", res.Msg.Volume.GetName(), res.Msg.Volume.GetPath()),
		Next: []link{{"/storage", "Storage"}, {"/wizard?do=machine", "New VM"}},
	}, nil
}

func volumeOf(in input) *apipb.CsvAddRequest {
	disk := in.get("disk")
	return &apipb.CsvAddRequest{
		Disk: disk, Name: in.get("name"), Keep: in.get("keep") != "", Force: disk != "" && strings.EqualFold(in.get("confirm"), disk),
	}
}
