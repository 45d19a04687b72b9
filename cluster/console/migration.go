package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
)

// migrationsPage lists the running, the queued and the latest migrations.
func migrationsPage(a viewRequest) error {
	p := panel{
		ID: "migrations", Title: a.T("Migrations"), Columns: a.headings("VM", "Nodes", "State", "Started", "Sent"),
		Empty: a.T("There are none."), Search: a.T("VM or node"),
	}
	all := readPart(a, &p, service.MigrationList, &apipb.MigrationListRequest{}).GetMoves()
	slices.SortStableFunc(all, func(x, y *apipb.MigrationUpdate) int { return cmp.Compare(y.AtMs, x.AtMs) })
	isDone := func(u *apipb.MigrationUpdate) bool { return u.Done }
	open := slices.DeleteFunc(slices.Clone(all), isDone)
	all = slices.Concat(open, slices.DeleteFunc(all, func(u *apipb.MigrationUpdate) bool { return !u.Done }))
	a.Health = health{Sign: "well", Title: a.T("%d migrations are in progress.", len(open))}
	a.offerButtons(a.opener("migration-limits", a.T("Limits of migrations")))
	showPaged(a, p, all, func(u *apipb.MigrationUpdate) []string { return []string{u.Vm, u.From, u.To} }, a.migrationRow)
	return nil
}

func (a viewRequest) migrationRow(u *apipb.MigrationUpdate) panelRow {
	row := panelRow{ID: fmt.Sprint(u.Id, u.Vm)}
	state := a.stateCell(u.Result, u.Reason)
	switch {
	case u.Done && u.Result == "completed":
		state.Detail = a.T("took %s, paused for %s", a.spanText(u.TotalMs), a.spanText(u.PauseUs/1000))
	case u.Done:
	case u.Waits != "":
		state = a.stateCell("waiting", u.Waits)
	default:
		state = panelCell{Text: a.Word("running"), Gauge: new(100 * u.Bytes / max(1, u.Bytes+u.Remaining)), Reason: u.Note}
		if u.ExpectedMs > 0 {
			state.Detail = a.T("in about %d s", (u.ExpectedMs+999)/1000)
		}
	}
	if g := groupNamed(a.Status, u.Vm); !u.Done && g != nil && a.OperatesVM(g.Tags) {
		row.Acts = []act{groupAct(g, "cancel", a.T("Cancel"))}
	}
	row.Cells = []panelCell{a.nameCell(u.Vm), textCell(u.From + " → " + cmp.Or(u.To, "…")), state, {AtMs: u.AtMs}, sizeCell(u.Bytes)}
	return row
}

var setMigrationLimits = wizard{
	title: "Limits of migrations", intro: "They apply to all migrations that begin from now on.",
	atOnce: true, back: backTo("/migrations"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		res, err := readNow(a, service.MigrationSet, &apipb.MigrationSetRequest{}) // an empty request only reads
		s := res.GetSettings()
		o := s.GetOptions()
		return []field{
			{Name: "out", Label: "At once from a node", Kind: "number", Min: 1, Must: true, Value: fmt.Sprint(s.GetOut())},
			{Name: "in", Label: "At once to a node", Kind: "number", Min: 1, Must: true, Value: fmt.Sprint(s.GetIn())},
			rateField(field{Name: "node-bandwidth", Label: "Bandwidth of each node"}, s.GetNodeBandwidth()),
			rateField(field{Name: "bandwidth", Label: "Bandwidth of each migration"}, o.GetBandwidth()),
			choose(field{Name: "compress", Label: "Compression", Value: o.GetCompression(), Advanced: true}, a.wordOptions("auto", "on", "off")...),
			{
				Name: "streams", Label: "Connections", Hint: "0: chosen automatically.", Kind: "number", Max: 16, Advanced: true,
				Value: fmt.Sprint(o.GetStreams()),
			},
			{Label: "If memory changes faster than it is copied", Kind: "heading", Advanced: true},
			{
				Name: "converge", Label: "Measures", Hint: "In this order, any of: wait, pause, bandwidth, throttle.", Kind: "text",
				Value: o.GetRemedies(), Advanced: true,
			},
			rateField(field{Name: "max-bandwidth", Label: "Highest bandwidth", Advanced: true}, o.GetMaxBandwidth()),
			durationField(field{Name: "max-pause", Label: "Longest pause", Hint: "Empty: 500ms.", Advanced: true}, int64(o.GetMaxPauseMs())),
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		pause := in.millis("max-pause")
		if pause > math.MaxUint32 {
			return plan{}, fault("a pause of %s is too long: write it as in 500ms", in.get("max-pause"))
		}
		o := &apipb.MigrationOptions{
			Streams: new(uint32(in.number("streams"))), Compression: new(in.get("compress")), Bandwidth: new(in.rate("bandwidth")),
			MaxBandwidth: new(in.rate("max-bandwidth")), Remedies: new(strings.Join(in.list("converge"), ",")), MaxPauseMs: new(uint32(pause)),
		}
		r := &apipb.MigrationSetRequest{
			Out: new(uint32(in.number("out"))), In: new(uint32(in.number("in"))), NodeBandwidth: new(in.rate("node-bandwidth")), Options: o,
		}
		return plan{
			Title: a.T("Change the settings?"),
			Command: clusterctl("migration set").with("--out", fmt.Sprint(*r.Out)).with("--in", fmt.Sprint(*r.In)).
				with("--node-bandwidth", rateValue(*r.NodeBandwidth)).with("--bandwidth", rateValue(*o.Bandwidth)).
				with("--compress", *o.Compression).with("--streams", fmt.Sprint(*o.Streams)).withValue("--converge", *o.Remedies).
				with("--max-bandwidth", rateValue(*o.MaxBandwidth)).with("--max-pause", durationValue(pause)).String(),
			run: calling(service.MigrationSet, r, settingsChanged),
		}, nil
	},
}
