package console

import (
	"cmp"
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
)

func volumeNamed(s *apipb.StatusResponse, name string) (*apipb.VolumeInfo, error) {
	if v := itemNamed(s.Volumes, name); v != nil {
		return v, nil
	}
	return nil, fault("there is no volume %q", name)
}

func percentList(all []uint32) string {
	texts := make([]string, len(all))
	for i, n := range all {
		texts[i] = fmt.Sprint(n)
	}
	return strings.Join(texts, ",")
}

// volumePage shows one volume: its space, how each node reaches it, and its VMs.
func volumePage(a viewRequest) error {
	v, err := volumeNamed(a.Status, a.q.Get("name"))
	if err != nil {
		return err
	}
	open := func(wizard, label string) form { return a.opener(wizard, label, "name", v.Name) }
	a.Health = health{Sign: cmp.Or(signOf(v.State), "well"), Title: v.Name + ": " + a.Word(v.State) + "."}
	a.explain(v.Name, "volume", "path", "space")
	facts := panel{
		ID: "volume", Title: a.T("Volume"), Buttons: []form{open("volume-warn", a.T("Set the warnings"))},
		Facts: []panelFact{
			{a.T("Space"), usageCell(v.Used, v.Size)},
			{a.T("Directory"), textCell(v.Path)},
			{a.T("Stored on"), textCell(cmp.Or(v.Directory, v.Disk))},
			{a.T("Coordinator"), a.nameCell(v.Coordinator)},
			{a.T("Warnings at"), textCell(strings.ReplaceAll(percentList(v.WarnAt), ",", ", ") + "\u00a0%")},
			{a.T("Stopped for the maintenance"), textCell(a.someOf(v.Held))},
		},
	}
	if v.Directory == "" {
		unmap := panelCell{Text: a.T("no"), Reason: v.Unmap.GetFault()}
		if rate := v.Unmap.GetRate(); rate > 0 {
			unmap.Text = a.T("at up to %s", a.limitText(uint64(rate)))
		}
		facts.Facts = append(facts.Facts, panelFact{a.T("Returns free space to the SAN"), unmap})
		facts.Buttons = append(facts.Buttons, open("volume-unmap", a.T("Return free space")))
		a.offerButtons(open("volume-grow", a.T("Grow")), open("volume-check", a.T("Check")))
	}
	if v.Maintenance {
		a.offerButtons(open("volume-open", a.T("End the maintenance")))
	} else {
		a.offerButtons(open("volume-close", a.T("Close for maintenance")))
	}
	a.offerButtons(open("volume-remove", a.T("Remove")))
	access := panel{ID: "access", Title: a.T("Access of the nodes"), Columns: a.headings("Node", "State", "Pauses", "Longest pause")}
	for _, on := range v.On {
		row := panelRow{ID: on.Node, Cells: []panelCell{a.nameCell(on.Node), a.stateCell(on.State, on.Reason), numberCell(on.Pauses), {}}}
		if on.Pauses > 0 {
			row.Cells[3] = textCell(a.spanText(on.LongestPauseMs))
		}
		access.Rows = append(access.Rows, row)
	}
	a.showPanels(facts, access)
	var stored []*apipb.GroupInfo
	for _, g := range a.Status.Groups {
		if g.Volume == v.Name {
			stored = append(stored, g)
		}
	}
	vms := panel{
		ID: "vms", Title: a.T("VMs and services"), Columns: a.headings("Name", "State", "Current owner"), Search: a.T("Name"),
		Empty: a.T("There are none."),
	}
	showPaged(a, vms, stored, func(g *apipb.GroupInfo) []string { return []string{g.Name} }, func(g *apipb.GroupInfo) panelRow {
		return panelRow{ID: g.Name, Cells: []panelCell{a.nameCell(g.Name), a.stateCell(g.State, ""), a.nameCell(g.Owner)}}
	})
	return nil
}
