package console

import (
	"cmp"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/internal/trash"
)

// discardedText says what an entry of the trash holds.
func (p page) discardedText(e *apipb.TrashEntry) string {
	switch e.GetKind() {
	case trash.Deleted:
		return p.T("the deleted VM")
	case trash.Replaced:
		return p.T("the VM before a restore")
	case trash.Reverted:
		return p.T("its state before the return to %s", e.Checkpoint)
	}
	return p.T("its disk %s", e.GetDisk())
}

func trashPage(a viewRequest) error {
	p := panel{
		ID: "trash", Title: a.T("Trash"), Columns: a.headings("VM", "What", "Discarded", "Kept until", "Size"), Search: a.T("VM or volume"),
		Empty: a.T("Deleted VMs and disks, and what a restore replaces, are kept here for a while."),
		RootOnly: []fact{
			{a.T("Delete everything now:"), "clusterctl trash empty"}, {a.T("Keep entries for less time:"), "clusterctl trash set --keep 1d"},
		},
	}
	res := readPart(a, &p, service.TrashList, &apipb.TrashListRequest{})
	for _, text := range res.GetUnreadable() {
		p.Faults = append(p.Faults, a.T("This cannot be read: %s", reported(text)))
	}
	entries := res.GetEntries()
	slices.Reverse(entries)
	a.Health = health{Sign: "well", Title: a.T("%d entries are in the trash.", len(entries))}
	switch {
	case res == nil:
		a.Health = health{Sign: "risk", Title: a.T("The state of %s is not known.", a.T("the trash"))}
	case res.KeepMs == 0:
		a.Health.Texts = []string{a.T("The trash is off: what is deleted cannot be restored.")}
	default:
		a.Health.Texts = []string{a.T("An entry is kept for %s, or until its volume needs the space.", a.spanText(res.KeepMs))}
	}
	a.offerButtons(a.opener("trash-keep", a.T("Keep entries longer")))
	showPaged(a, p, entries, func(e *apipb.TrashEntry) []string { return []string{e.Machine, e.Volume} }, func(e *apipb.TrashEntry) panelRow {
		size := sizeCell(e.Bytes)
		size.Detail = e.Volume
		return panelRow{
			ID:      e.Volume + "/" + e.Id,
			Cells:   []panelCell{textCell(e.Machine), textCell(a.discardedText(e)), {AtMs: e.AtMs}, {AtMs: e.ExpiresMs}, size},
			Buttons: []form{a.opener("trash-restore", a.T("Restore"), "entry", e.Id, "volume", e.Volume)},
		}
	})
	return nil
}

var restoreFromTrash = wizard{
	title: "Restore from the trash", intro: "Whatever the restored entry replaces goes to the trash itself.",
	byTag: true, back: backTo("/trash"),
	fields: func(a viewRequest, in input) ([]field, error) {
		res, err := readNow(a, service.TrashList, &apipb.TrashListRequest{Volume: in.get("volume")})
		i := slices.IndexFunc(res.GetEntries(), func(e *apipb.TrashEntry) bool { return e.Id == in.get("entry") })
		if i < 0 {
			return nil, cmp.Or(err, fault("the trash has no entry %q", in.get("entry")))
		}
		e, fields := res.Entries[i], []field{carried(in, "entry"), carried(in, "volume")}
		if e.Kind == trash.Deleted || e.Kind == trash.Replaced {
			fields = append(fields, field{Name: "vm", Kind: "hidden", Value: e.Machine, IsSubject: true},
				field{Name: "as", Label: "Name of the VM", Hint: "Empty: the name that it had.", Kind: "text"},
				field{Name: "replace", Label: "Replace the VM that has this name now", Kind: "tick"}, a.placeField(false))
		}
		return fields, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		request := func(check bool) *apipb.TrashRestoreRequest {
			return &apipb.TrashRestoreRequest{
				Place: in.place(),
				Entry: in.get("entry"), Volume: in.get("volume"), NewName: in.get("as"), Replace: in.ticked("replace"), Check: check,
			}
		}
		res, err := readNow(a, service.TrashRestore, request(true))
		if err != nil {
			return plan{}, err
		}
		p := plan{
			Title: a.T("Restore %s from the trash?", res.Name), PointMs: res.Entry.GetAtMs(),
			Facts: []fact{{a.T("What"), a.discardedText(res.Entry)}},
			Command: clusterctl("trash restore", in.get("entry")).with("--volume", in.get("volume")).with("--as", in.get("as")).
				when(in.ticked("replace"), "--replace").String(),
			run: reporting(service.TrashRestore, request(false), func(res *apipb.TrashRestoreResponse) outcome {
				end := outcome{Text: say("%s was restored.", res.Name), Made: res.Name, ShowsPage: true}
				for _, text := range res.Warnings {
					end.Facts = append(end.Facts, fact{a.T("Warning"), a.reportedText(text)})
				}
				return end
			}),
		}
		if in.get("on") != "" { // only a whole VM has that field
			p.Command += placeFlag(in.place())
		}
		if res.NewIdentity {
			p.Facts = append(p.Facts, fact{a.T("Identity"), a.T("a new UUID and new MAC addresses, because another VM has the old ones")})
		}
		if res.NotKept != "" {
			p.Warning = a.T("The current state of %s will be lost: %s", res.Name, reported(res.NotKept))
		} else if res.Replaces {
			p.Warning = a.T("The current state of %s goes to the trash.", res.Name)
		}
		return p, nil
	},
}

var setTrashTime = wizard{
	title: "Keep entries longer", intro: "Only root on a node can shorten the time, with `clusterctl trash set`.",
	atOnce: true, back: backTo("/trash"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		res, err := readNow(a, service.TrashList, &apipb.TrashListRequest{})
		return []field{durationField(field{Name: "keep", Label: "Keep", Hint: "As in 12h or 30d.", Must: true}, res.GetKeepMs())}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		keep := in.millis("keep")
		return plan{
			Title: a.T("Keep entries for %s?", a.spanText(keep)), Command: clusterctl("trash set").with("--keep", durationValue(keep)).String(),
			run: calling(service.TrashSet, &apipb.TrashSetRequest{KeepMs: &keep}, settingsChanged),
		}, nil
	},
}
