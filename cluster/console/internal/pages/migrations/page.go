package migrations

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
)

// migrationsPage lists the running, the queued and the latest migrations.
func migrationsPage(a ui.Request) error {
	p := ui.Panel{
		ID: "migrations", Title: a.T("Migrations"), Columns: a.Headings("VM", "Nodes", "State", "Started", "Sent"),
		Empty: a.T("There are none."), Search: a.T("VM or node"),
	}
	all := ui.ReadPart(a, &p, ui.Service.MigrationList, &apipb.MigrationListRequest{}).GetMoves()
	slices.SortStableFunc(all, func(x, y *apipb.MigrationUpdate) int { return cmp.Compare(y.AtMs, x.AtMs) })
	isDone := func(u *apipb.MigrationUpdate) bool { return u.Done }
	open := slices.DeleteFunc(slices.Clone(all), isDone)
	all = slices.Concat(open, slices.DeleteFunc(all, func(u *apipb.MigrationUpdate) bool { return !u.Done }))
	a.Health = ui.Health{Sign: "migrate", Title: a.T("%d migrations are in progress.", len(open))}
	a.RetractIfUnread(p)
	a.OfferButtons(a.Opener("migration-limits", a.T("Limits of migrations")))
	ui.ShowPaged(a, p, all, func(u *apipb.MigrationUpdate) []string { return []string{u.Vm, u.From, u.To} },
		func(u *apipb.MigrationUpdate) ui.PanelRow { return migrationRow(a, u) })
	return nil
}

func migrationRow(a ui.Request, u *apipb.MigrationUpdate) ui.PanelRow {
	row := ui.PanelRow{ID: fmt.Sprint(u.Id, u.Vm)}
	state := a.StateCell(u.Result, u.CodedReason.Text(u.Reason))
	switch {
	case u.Done && u.Result == "completed":
		state.Detail = a.T("took %s, paused for %s", a.SpanText(u.TotalMs), a.SpanText(u.PauseUs/1000))
	case u.Done:
	case u.Waits != "":
		state = a.StateCell("waiting", u.CodedWaits.Text(u.Waits))
	default:
		state = ui.PanelCell{Text: a.Word("running"), Gauge: new(100 * u.Bytes / max(1, u.Bytes+u.Remaining)), Reason: u.CodedNote.Text(u.Note)}
		if u.ExpectedMs > 0 {
			state.Detail = a.T("in about %d s", (u.ExpectedMs+999)/1000)
		}
	}
	if g := ui.GroupNamed(a.Status, u.Vm); !u.Done && g != nil && a.OperatesVM(g.Tags) {
		row.Acts = []ui.Button{ui.GroupButton(g, "cancel", a.T("Cancel"))}
	}
	row.Cells = []ui.PanelCell{a.NameCell(u.Vm), ui.TextCell(u.From + " → " + cmp.Or(u.To, "…")), state, {AtMs: u.AtMs}, ui.SizeCell(u.Bytes)}
	return row
}

var setMigrationLimits = ui.Wizard{
	Title: "Limits of migrations", Intro: "They apply to all migrations that begin from now on.",
	AtOnce: true, Edits: true, Back: ui.BackTo("/migrations"),
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		res, err := ui.ReadNow(a, ui.Service.MigrationSet, &apipb.MigrationSetRequest{}) // an empty request only reads
		s := res.GetSettings()
		o := s.GetOptions()
		return []ui.Field{
			{Name: "out", Label: "At once from a node", Kind: "number", Min: 1, Must: true, Value: fmt.Sprint(s.GetOut())},
			{Name: "in", Label: "At once to a node", Kind: "number", Min: 1, Must: true, Value: fmt.Sprint(s.GetIn())},
			ui.RateField(ui.Field{Name: "node-bandwidth", Label: "Bandwidth of each node"}, s.GetNodeBandwidth()),
			ui.RateField(ui.Field{Name: "bandwidth", Label: "Bandwidth of each migration"}, o.GetBandwidth()),
			ui.Choose(ui.Field{Name: "compress", Label: "Compression", Value: o.GetCompression(), Advanced: true},
				a.WordOptions("auto", "on", "off")...),
			{
				Name: "streams", Label: "Connections", Hint: "0: chosen automatically.", Kind: "number", Max: 16, Advanced: true,
				Value: fmt.Sprint(o.GetStreams()),
			},
			{Label: "If memory changes faster than it is copied", Kind: "heading", Advanced: true},
			{
				Name: "converge", Label: "Measures", Hint: "In this order, any of: wait, pause, bandwidth, throttle.", Kind: "text",
				Value: o.GetRemedies(), Advanced: true,
			},
			ui.RateField(ui.Field{Name: "max-bandwidth", Label: "Highest bandwidth", Advanced: true}, o.GetMaxBandwidth()),
			ui.DurationField(ui.Field{Name: "max-pause", Label: "Longest pause", Hint: "Empty: 500ms.", Advanced: true}, int64(o.GetMaxPauseMs())),
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		pause := in.Millis("max-pause")
		if pause > math.MaxUint32 {
			return ui.Plan{}, i18n.Fault("a pause of %s is too long: write it as in 500ms", in.Get("max-pause"))
		}
		o := &apipb.MigrationOptions{
			Streams: new(uint32(in.Number("streams"))), Compression: new(in.Get("compress")), Bandwidth: new(in.Rate("bandwidth")),
			MaxBandwidth: new(in.Rate("max-bandwidth")), Remedies: new(strings.Join(in.List("converge"), ",")), MaxPauseMs: new(uint32(pause)),
		}
		r := &apipb.MigrationSetRequest{
			Out: new(uint32(in.Number("out"))), In: new(uint32(in.Number("in"))), NodeBandwidth: new(in.Rate("node-bandwidth")), Options: o,
		}
		return ui.Plan{
			Title: a.T("Change the settings?"),
			Command: ui.Clusterctl("migration set").With("--out", fmt.Sprint(*r.Out)).With("--in", fmt.Sprint(*r.In)).
				With("--node-bandwidth", ui.RateValue(*r.NodeBandwidth)).With("--bandwidth", ui.RateValue(*o.Bandwidth)).
				With("--compress", *o.Compression).With("--streams", fmt.Sprint(*o.Streams)).WithValue("--converge", *o.Remedies).
				With("--max-bandwidth", ui.RateValue(*o.MaxBandwidth)).With("--max-pause", ui.DurationValue(pause)),
			Run: ui.Calling(ui.Service.MigrationSet, r, ui.SettingsChanged),
		}, nil
	},
}
