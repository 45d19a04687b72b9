package vms

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// stateChoice is a value of the filter by state, with the number of VMs that it would list.
type stateChoice struct {
	Value, Text string
	Count       int
	Chosen      bool
}

// filterChoice is a node or a tag by which the list can be filtered.
type filterChoice struct {
	Name   string
	Chosen bool
}

// chosenState returns the state by which a query filters, or "" for all VMs.
func chosenState(q url.Values) string {
	switch state := q.Get("state"); {
	case state == "running" || state == "off" || state == "attention":
		return state
	case q.Has("off"): // bookmarks may have this parameter
		return "off"
	}
	return ""
}

// isIn reports whether the VM passes a filter by state.
func (r *vmRow) isIn(state string) bool {
	switch state {
	case "running":
		return r.State == "online"
	case "off":
		return kit.IsOff(r.GroupInfo)
	case "attention":
		return r.Problem != nil || r.LacksBackup() || isAlarming(r.State) || isAlarming(r.Replica.GetState())
	}
	return true
}

func isAlarming(state string) bool {
	sign := kit.SignOf(state)
	return sign == "risk" || sign == "bad"
}

func stateChoices(a kit.Request, rows []*vmRow) []stateChoice {
	choices := []stateChoice{
		{Text: a.T("All")},
		{Value: "running", Text: a.T("Running")},
		{Value: "off", Text: a.T("Off")},
		{Value: "attention", Text: a.T("Attention")},
	}
	for i, c := range choices {
		choices[i].Chosen = c.Value == chosenState(a.Query)
		for _, r := range rows {
			if r.isIn(c.Value) {
				choices[i].Count++
			}
		}
	}
	return choices
}

// offerNodesAndTags offers the nodes and the tags of the VMs that the user sees.
func (v *machinesView) offerNodesAndTags(s *apipb.StatusResponse, inventory []*apipb.VmInventoryEntry) {
	var nodes, tags []string
	for _, g := range s.Groups {
		if kit.IsMachine(g) {
			nodes = append(nodes, g.Owner)
			tags = append(tags, g.Tags...)
		}
	}
	for _, e := range inventory {
		tags = append(tags, e.Tags...)
	}
	v.Nodes = filterChoices(nodes, v.Node)
	v.Tags = filterChoices(tags, v.Tag)
}

// filterChoices returns each name once, ignoring case. It includes the chosen name even if no VM has it, so that the filter is visible.
func filterChoices(names []string, chosen string) (choices []filterChoice) {
	spellings := map[string]string{strings.ToLower(chosen): chosen}
	for _, name := range names {
		spellings[strings.ToLower(name)] = name
	}
	delete(spellings, "")
	for _, key := range slices.Sorted(maps.Keys(spellings)) {
		choices = append(choices, filterChoice{Name: spellings[key], Chosen: key == strings.ToLower(chosen)})
	}
	return choices
}
