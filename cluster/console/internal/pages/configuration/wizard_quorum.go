package configuration

import (
	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
	"quorate/quorum"
)

// quorumTexts explain the modes.
var quorumTexts = map[quorum.Mode]i18n.Phrase{
	quorum.NodeMajority:         i18n.Say("The nodes vote."),
	quorum.NodeAndDiskMajority:  i18n.Say("The nodes and a witness disk vote."),
	quorum.NodeAndShareMajority: i18n.Say("The nodes and a file share witness vote."),
	quorum.DiskOnly:             i18n.Say("Only the witness disk votes."),
}

var setQuorum = ui.Wizard{
	Title: "Configure the quorum", Intro: "More than half of the votes must be present, or services stop and nothing fails over.",
	Edits: true, Back: ui.BackTo("/settings"), ShowsJob: true,
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		var modes []ui.Option
		for _, m := range quorum.Modes() {
			modes = append(modes, ui.Option{Value: string(m), Text: a.Word(string(m)), Hint: quorumTexts[m].In(a.Lang)})
		}
		disks := []ui.Option{{Text: a.T("the present one, or chosen by size")}}
		for _, d := range a.Status.Disks {
			if d.Role == "available" || d.Role == "witness" {
				disks = append(disks, ui.Option{Value: d.Name, Text: d.Name, Hint: quantity.Text(d.Size)})
			}
		}
		return []ui.Field{
			ui.Choose(ui.Field{Name: "mode", Label: "Mode", Value: a.Status.Quorum.GetMode()}, modes...),
			ui.Choose(ui.Field{Name: "witness", Label: "Witness disk"}, disks...),
			{
				Name: "share", Label: "Directory of the file share", Hint: "nfs://SERVER/PATH, or a path at which all servers have mounted it.",
				Kind: "text", Value: a.Status.Quorum.GetWitness().GetShare(),
			},
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r, err := quorumOf(in)
		if err != nil {
			return ui.Plan{}, err
		}
		return ui.Plan{
			Title: a.T("Use %s?", a.Word(r.Mode)),
			Facts: []ui.Fact{
				{Name: a.T("Votes"), Text: quorumTexts[quorum.Mode(r.Mode)].In(a.Lang)},
				{Name: a.T("Witness disk"), Text: r.Witness},
				{Name: a.T("Directory of the file share"), Text: r.Share},
			},
			Command: ui.Clusterctl("quorum set", r.Mode).With("--witness", r.Witness).With("--share", r.Share),
			Run: ui.Reporting(ui.Service.QuorumSet, r, func(res *apipb.QuorumSetResponse) ui.Outcome {
				q := res.Quorum
				return ui.Outcome{
					Text: i18n.Say("The quorum mode is %s: %d of %d votes are present, and %d are needed.",
						a.Word(q.GetMode()), q.GetHave(), q.GetTotal(), q.GetNeeded()),
				}
			}),
		}, nil
	},
}

func quorumOf(in ui.Input) (*apipb.QuorumSetRequest, error) {
	mode, err := quorum.ParseMode(in.Get("mode"))
	r := &apipb.QuorumSetRequest{Mode: string(mode)}
	if mode.OnDisk() {
		r.Witness = in.Get("witness")
	}
	if mode.OnShare() {
		r.Share = in.Get("share")
	}
	return r, err
}
