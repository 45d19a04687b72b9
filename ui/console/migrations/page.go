package migrations

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// migrationsPage lists the running, the queued and the latest migrations.
func migrationsPage(a kit.Request) error {
	p := kit.Panel{
		ID: "migrations", Title: a.T("Migrations"), Columns: a.Headings("VM", "Nodes", "State", "Started", "Sent"),
		Empty: a.T("There are none."), Search: a.T("VM or node"),
	}
	all := kit.ReadPart(a, &p, kit.Service.MigrationList, &apipb.MigrationListRequest{}).GetMoves()
	slices.SortStableFunc(all, func(x, y *apipb.MigrationUpdate) int { return cmp.Compare(y.AtMs, x.AtMs) })
	isDone := func(u *apipb.MigrationUpdate) bool { return u.Done }
	open := slices.DeleteFunc(slices.Clone(all), isDone)
	all = slices.Concat(open, slices.DeleteFunc(all, func(u *apipb.MigrationUpdate) bool { return !u.Done }))
	a.Health = kit.Health{Sign: "migrate", Title: a.T("%d migrations are in progress.", len(open))}
	a.RetractIfUnread(p)
	a.OfferButtons(a.Opener("migration-limits", a.T("Limits of migrations")))
	kit.ShowPaged(a, p, all, func(u *apipb.MigrationUpdate) []string { return []string{u.Vm, u.From, u.To} },
		func(u *apipb.MigrationUpdate) kit.PanelRow { return migrationRow(a, u) })
	return nil
}

func migrationRow(a kit.Request, u *apipb.MigrationUpdate) kit.PanelRow {
	row := kit.PanelRow{ID: fmt.Sprint(u.Id, u.Vm)}
	state := a.StateCell(u.Result, u.CodedReason.Text(u.Reason))
	switch {
	case u.Done && u.Result == "completed":
		state.Detail = a.T("took %s, paused for %s", a.SpanText(u.TotalMs), a.SpanText(u.PauseUs/1000))
	case u.Done:
	case u.Waits != "":
		state = a.StateCell("waiting", u.CodedWaits.Text(u.Waits))
	default:
		state = kit.PanelCell{Text: a.Word("running"), Gauge: new(100 * u.Bytes / max(1, u.Bytes+u.Remaining)), Reason: u.CodedNote.Text(u.Note)}
		if u.ExpectedMs > 0 {
			state.Detail = a.T("in about %d s", (u.ExpectedMs+999)/1000)
		}
	}
	if g := kit.GroupNamed(a.Status, u.Vm); !u.Done && g != nil && a.OperatesVM(g.Tags) {
		row.Acts = []kit.Button{kit.GroupButton(g, "cancel", a.T("Cancel"))}
	}
	row.Cells = []kit.PanelCell{
		a.NameCell(u.Vm), kit.TextCell(u.From + " → " + cmp.Or(u.To, "…")), state,
		{AtMs: u.AtMs},
		kit.SizeCell(u.Bytes),
	}
	return row
}

var setMigrationLimits = kit.Wizard{
	Title: "Limits of migrations", Intro: "They apply to all migrations that begin from now on.",
	AtOnce: true, Edits: true, Back: kit.BackTo("/migrations"),
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		res, err := kit.ReadNow(a, kit.Service.MigrationSet, &apipb.MigrationSetRequest{}) // an empty request only reads
		s := res.GetSettings()
		o := s.GetOptions()
		return []kit.Field{
			{Name: "out", Label: "At once from a node", Kind: "number", Min: 1, Must: true, Value: fmt.Sprint(s.GetOut())},
			{Name: "in", Label: "At once to a node", Kind: "number", Min: 1, Must: true, Value: fmt.Sprint(s.GetIn())},
			kit.RateField(kit.Field{Name: "node-bandwidth", Label: "Bandwidth of each node"}, s.GetNodeBandwidth()),
			kit.RateField(kit.Field{Name: "bandwidth", Label: "Bandwidth of each migration"}, o.GetBandwidth()),
			kit.Choose(kit.Field{Name: "compress", Label: "Compression", Value: o.GetCompression(), Advanced: true},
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
			kit.RateField(kit.Field{Name: "max-bandwidth", Label: "Highest bandwidth", Advanced: true}, o.GetMaxBandwidth()),
			kit.DurationField(kit.Field{Name: "max-pause", Label: "Longest pause", Hint: "Empty: 500ms.", Advanced: true}, int64(o.GetMaxPauseMs())),
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		pause := in.Millis("max-pause")
		if pause > math.MaxUint32 {
			return kit.Plan{}, i18n.Fault("a pause of %s is too long: write it as in 500ms", in.Get("max-pause"))
		}
		o := &apipb.MigrationOptions{
			Streams: new(uint32(in.Number("streams"))), Compression: new(in.Get("compress")), Bandwidth: new(in.Rate("bandwidth")),
			MaxBandwidth: new(in.Rate("max-bandwidth")), Remedies: new(strings.Join(in.List("converge"), ",")), MaxPauseMs: new(uint32(pause)),
		}
		r := &apipb.MigrationSetRequest{
			Out: new(uint32(in.Number("out"))), In: new(uint32(in.Number("in"))), NodeBandwidth: new(in.Rate("node-bandwidth")), Options: o,
		}
		return kit.Plan{
			Title: a.T("Change the settings?"),
			Command: kit.Clusterctl("migration set").With("--out", fmt.Sprint(*r.Out)).With("--in", fmt.Sprint(*r.In)).
				With("--node-bandwidth", kit.RateValue(*r.NodeBandwidth)).With("--bandwidth", kit.RateValue(*o.Bandwidth)).
				With("--compress", *o.Compression).With("--streams", fmt.Sprint(*o.Streams)).WithValue("--converge", *o.Remedies).
				With("--max-bandwidth", kit.RateValue(*o.MaxBandwidth)).With("--max-pause", kit.DurationValue(pause)),
			Run: kit.Calling(kit.Service.MigrationSet, r, kit.SettingsChanged),
		}, nil
	},
}
