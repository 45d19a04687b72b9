package console

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
	"quorate/quorum"
)

// quorumTexts explain the modes.
var quorumTexts = map[quorum.Mode]string{
	quorum.NodeMajority:         "The nodes vote.",
	quorum.NodeAndDiskMajority:  "The nodes and a witness disk vote.",
	quorum.NodeAndShareMajority: "The nodes and a file share witness vote.",
	quorum.DiskOnly:             "Only the witness disk votes.",
}

var setQuorum = wizard{
	title: "Configure the quorum", intro: "More than half of the votes must be present, or the cluster stops.",
	from: "/settings",
	fields: func(a viewRequest, _ input) ([]field, error) {
		var modes []option
		for _, m := range quorum.Modes() {
			modes = append(modes, option{Value: string(m), Text: string(m), Hint: a.T(quorumTexts[m])})
		}
		disks := []option{{Text: a.T("the present one, or chosen by size")}}
		for _, d := range a.Status.Disks {
			if d.Role == "available" || d.Role == "witness" {
				disks = append(disks, option{Value: d.Name, Text: d.Name, Hint: quantity.Text(d.Size)})
			}
		}
		return []field{
			choose(field{Name: "mode", Label: "Mode", Value: a.Status.Quorum.GetMode()}, modes...),
			choose(field{Name: "witness", Label: "Witness disk"}, disks...),
			{
				Name: "share", Label: "Directory of the file share", Hint: "With the same path on all nodes, for node-and-share-majority.",
				Kind: "text", Value: a.Status.Quorum.GetWitness().GetShare(),
			},
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		r, err := quorumOf(in)
		if err != nil {
			return plan{}, err
		}
		p := plan{Title: a.T("Use %s?", r.Mode), Facts: []fact{{a.T("Votes"), a.T(quorumTexts[quorum.Mode(r.Mode)])}}}
		words := []string{"quorum set", r.Mode}
		if r.Witness != "" {
			words, p.Facts = append(words, "--witness", shell.Quote(r.Witness)), append(p.Facts, fact{a.T("Witness disk"), r.Witness})
		}
		if r.Share != "" {
			words, p.Facts = append(words, "--share", shell.Quote(r.Share)), append(p.Facts, fact{a.T("Directory of the file share"), r.Share})
		}
		p.Command = command(words...)
		return p, nil
	},
	do: func(ctx context.Context, api service, in input, _ func(phrase)) (outcome, error) {
		r, err := quorumOf(in)
		if err != nil {
			return outcome{}, err
		}
		res, err := api.QuorumSet(ctx, connect.NewRequest(r))
		if err != nil {
			return outcome{}, err
		}
		q := res.Msg.Quorum
		return outcome{
			Text: say("The quorum mode is %s: %d of %d votes are present, and %d are needed.",
				q.GetMode(), q.GetHave(), q.GetTotal(), q.GetNeeded()),
		}, nil
	},
}

func quorumOf(in input) (*apipb.QuorumSetRequest, error) {
	mode, err := quorum.ParseMode(in.get("mode"))
	r := &apipb.QuorumSetRequest{Mode: string(mode)}
	if mode.OnDisk() {
		r.Witness = in.get("witness")
	}
	if mode.OnShare() {
		r.Share = in.get("share")
	}
	return r, err
}
