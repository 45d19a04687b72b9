package storage

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/quantity"
)

type drainStream = connect.ServerStreamForClient[apipb.VolumeDrainUpdate]

var drainVolume = ui.Wizard{
	Title: "Drain a volume", Intro: "Everything on it moves to another volume. The VMs keep running.",
	Back: ui.BackToNamed("/volume"), ShowsJob: true,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		to, err := ui.OtherVolumeField(a, "to", in.Get("name"))
		return []ui.Field{
			ui.SubjectField(in, "name"), to,
			{Name: "bandwidth", Label: "Bandwidth limit", Hint: "As in 100 MiB/s. Empty: no limit.", Kind: "rate", Advanced: true},
		}, err
	},
	Prepare: onVolume(func(a ui.Request, in ui.Input, v *apipb.VolumeInfo) (ui.Plan, error) {
		removals := a.Server.RemovalClient(a.User)
		check, err := removals.CsvDrain(a.Ctx, connect.NewRequest(&apipb.CsvDrainRequest{Volume: v.Name, To: in.Get("to"), Check: true}))
		if err != nil {
			return ui.Plan{}, err
		}
		planned, err := followDrain(check, func(i18n.Phrase) {})
		if err != nil {
			return ui.Plan{}, err
		}
		r := &apipb.CsvDrainRequest{Volume: v.Name, To: in.Get("to"), Bandwidth: in.Rate("bandwidth")}
		p := ui.Plan{
			Title: a.T("Move everything on %s to %s?", v.Name, r.To), Facts: plannedFacts(a, planned),
			Command: ui.Clusterctl("csv drain", v.Name).With("--to", r.To).When(r.Bandwidth > 0, "--bandwidth", ui.RateValue(r.Bandwidth)),
			Run: func(ctx context.Context, _ ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
				stream, err := removals.CsvDrain(ctx, connect.NewRequest(r))
				if err == nil {
					_, err = followDrain(stream, tell)
				}
				return ui.Outcome{Text: i18n.Say("Everything has left %s.", r.Volume)}, err
			},
		}
		if slices.ContainsFunc(planned.GetItems(), func(it *apipb.VolumeDrainItem) bool { return it.State == "stays" }) {
			p.Warning = a.T("Not everything can move now. The rest moves anyway.")
		}
		return p, nil
	}),
}

// plannedFacts lists what moves by its kind, and each item that stays with its reason.
func plannedFacts(a ui.Request, u *apipb.VolumeDrainUpdate) []ui.Fact {
	facts := []ui.Fact{{Name: a.T("Size"), Text: quantity.Text(u.GetTotal())}}
	var kinds []string
	var staying []ui.Fact
	names := map[string][]string{}
	for _, it := range u.GetItems() {
		if it.State == "stays" {
			staying = append(staying, ui.Fact{Name: a.T("%s stays", it.Name), Text: a.ReportedText(it.CodedReason.Text(it.Reason))})
			continue
		}
		if names[it.Kind] == nil {
			kinds = append(kinds, it.Kind)
		}
		names[it.Kind] = append(names[it.Kind], it.Name)
	}
	for _, kind := range kinds {
		facts = append(facts, ui.Fact{Name: kindText(a, kind), Text: a.SomeOf(names[kind])})
	}
	return append(facts, staying...)
}

// followDrain reports the progress of a drain, and returns its last update.
func followDrain(stream *drainStream, tell func(i18n.Phrase)) (last *apipb.VolumeDrainUpdate, err error) {
	defer stream.Close()
	for stream.Receive() {
		last = stream.Msg()
		tell(i18n.Say("%s of %s are copied.", quantity.Text(last.Copied), quantity.Text(last.Total)))
	}
	return last, stream.Err()
}

var movePeer = ui.Wizard{
	Title: "Move the replicas of a peer", Intro: "They move to another volume with their restore points. Replication continues.",
	Back: ui.BackTo("/replicas"), ShowsJob: true,
	Fields: func(a ui.Request, in ui.Input) ([]ui.Field, error) {
		to, err := ui.OtherVolumeField(a, "volume", ui.ItemNamed(a.Status.Peers, in.Get("peer")).GetVolume())
		return []ui.Field{
			ui.SubjectField(in, "peer"), to,
			{Name: "without-restore-points", Label: "Copy nothing: the previous volume is lost", Kind: "tick", Advanced: true},
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.PeerMoveRequest{Name: in.Get("peer"), To: in.Get("volume"), WithoutPoints: in.Ticked("without-restore-points")}
		removals := a.Server.RemovalClient(a.User)
		p := ui.Plan{
			Title:   a.T("Move the replicas from %s to %s?", r.Name, r.To),
			Command: ui.Clusterctl("replica peer set", r.Name).With("--volume", r.To).When(r.WithoutPoints, "--without-restore-points"),
			Run: func(ctx context.Context, _ ui.Service, tell func(i18n.Phrase)) (ui.Outcome, error) {
				stream, err := removals.PeerMove(ctx, connect.NewRequest(r))
				if err == nil {
					_, err = followDrain(stream, tell)
				}
				return ui.Outcome{Text: i18n.Say("%s was changed.", r.Name)}, err
			},
		}
		if r.WithoutPoints {
			p.Warning = a.T("No VM of the peer can fail over until it has been sent again.")
		}
		return p, nil
	},
}
