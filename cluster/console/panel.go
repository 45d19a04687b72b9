package console

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
)

// panelsView is a page that consists of tables and lists of facts. The template panels.html renders it.
type panelsView struct {
	list[struct{}] // the search and the paging of the one panel that has them
	Panels         []panel
}

// panel is a part of a page. It has facts, or a table, or both.
type panel struct {
	ID, Title string
	Buttons   []form
	Acts      []act
	Links     []link // to other pages
	Faults    []string
	Facts     []panelFact
	Columns   []string
	Rows      []panelRow
	Empty     string // replaces a table without rows
	Search    string // label of the search field, if the table is paged
	Notes     []string
	// RootOnly lists what only root on a node may do, with the commands.
	RootOnly []fact
}

type panelFact struct {
	Name  string
	Value panelCell
}

type panelRow struct {
	ID      string // identifies the row while the page is updated
	Cells   []panelCell
	Buttons []form
	Menu    []form // further buttons
	Acts    []act
}

// panelCell is a value in a panel. Its parts are shown in this order, and all are optional.
type panelCell struct {
	Sign   string
	AtMs   int64
	Text   string
	Link   string
	Gauge  *int64 // percent
	Detail string
	Reason string // a text of the cluster, which the template translates
}

// HasActions reports whether the table needs a column for buttons.
func (p panel) HasActions() bool { return slices.ContainsFunc(p.Rows, panelRow.HasActions) }

// HasActions reports whether the row has a button.
func (r panelRow) HasActions() bool {
	return len(r.Acts) > 0 || slices.ContainsFunc(r.Buttons, func(f form) bool { return f.Path != "" })
}

// IsEmpty reports whether the cell shows nothing.
func (c panelCell) IsEmpty() bool { return c == panelCell{} }

// showPanels makes panels the content of the page.
func (a viewRequest) showPanels(panels ...panel) {
	v, _ := a.View.(*panelsView)
	if v == nil {
		v = &panelsView{}
	}
	v.Panels, a.View = append(v.Panels, panels...), v
}

// showPaged adds a panel with a search field. It builds only the rows of the current page.
func showPaged[T any](a viewRequest, p panel, all []T, words func(T) []string, row func(T) panelRow) {
	l := listed(a, all, words)
	for _, item := range l.Rows {
		p.Rows = append(p.Rows, row(item))
	}
	if l.Find != "" {
		p.Empty = a.T("Nothing matches the search.")
	} else if len(all) == 0 {
		p.Search = ""
	}
	a.showPanels(p)
	if v, is := a.View.(*panelsView); is {
		v.list = list[struct{}]{Find: l.Find, All: l.All, Found: l.Found, First: l.First, Last: l.Last, Before: l.Before, Next: l.Next}
	}
}

// headings translates the headings of columns.
func (p page) headings(texts ...string) (out []string) {
	for _, text := range texts {
		out = append(out, p.T(text))
	}
	return out
}

// opener returns a button that opens a wizard with the given pairs of field and value. The result is empty if the
// user may not use the wizard, or if there is no quorum.
func (a viewRequest) opener(name, label string, pairs ...string) form {
	z, q := wizards()[name], url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		q.Add(pair[0], pair[1])
	}
	allowed := z.may(a.User)
	if allowed && z.byTag && !a.Administers() && q.Has("name") {
		role := a.User.caller().RoleFor(groupNamed(a.Status, q.Get("name")).GetTags())
		allowed = role == access.Administrator || z.operators && role == access.Operator
	}
	if !allowed || a.Status.Stale {
		return form{}
	}
	return form{strings.TrimSuffix("/wizard?do="+name+"&"+q.Encode(), "&"), label}
}

// offerButtons adds the buttons that are not empty to the banner.
func (a viewRequest) offerButtons(buttons ...form) {
	a.Health.Forms = append(a.Health.Forms, slices.DeleteFunc(buttons, func(f form) bool { return f.Path == "" })...)
}

// readPart reads the data of one part of a page. A failure is shown in that panel, and does not hold up the others.
func readPart[Q, R any](a viewRequest, p *panel, call unaryCall[Q, R], request *Q) *R {
	if a.Status.Stale {
		p.Faults = append(p.Faults, a.T("This cannot be read without quorum."))
		return nil
	}
	res, err := readWithin(a, panelTime, call, request)
	if err != nil {
		p.Faults = append(p.Faults, a.T("This cannot be read: %s", err))
	}
	return res
}

// panelTime is the timeout of the data of one panel.
const panelTime = 4 * time.Second

func textCell(text string) panelCell { return panelCell{Text: text} }

func numberCell[N int | int64 | uint32 | uint64](n N) panelCell {
	return panelCell{Text: fmt.Sprint(n)}
}

func sizeCell(bytes int64) panelCell { return panelCell{Text: unbroken(quantity.Text(bytes))} }

// usageCell shows how much of a capacity is used.
func usageCell(used, size int64) panelCell {
	if size <= 0 {
		return panelCell{}
	}
	return panelCell{Text: unbroken(quantity.Text(used)) + " / " + unbroken(quantity.Text(size)), Gauge: new(min(100, used*100/size))}
}

// stateCell shows a state of the cluster, with its reason.
func (p page) stateCell(state, reason string) panelCell {
	return panelCell{Sign: signOf(state), Text: p.Word(state), Reason: reason}
}

// nameCell links to the page of a VM, group, node or volume, if the user can open one.
func (p page) nameCell(name string) panelCell {
	return panelCell{Text: name, Link: p.pageOf(name)}
}

// maxNamesInCell limits the names in one cell.
const maxNamesInCell = 8

// someOf joins the first of many names.
func (p page) someOf(all []string) string {
	if len(all) <= maxNamesInCell {
		return strings.Join(all, ", ")
	}
	return strings.Join(all[:maxNamesInCell], ", ") + " " + p.T("and %d more", len(all)-maxNamesInCell)
}

// limitText describes a limit in bytes per second, of which 0 means none.
func (p page) limitText(rate uint64) string {
	if rate == 0 {
		return p.T("no limit")
	}
	return p.T("%s/s", unbroken(quantity.Text(int64(rate))))
}

// yesIf is yesOrNo for a flag.
func (p page) yesIf(on bool) string {
	if on {
		return p.T("yes")
	}
	return p.T("no")
}

// spanText describes a duration by its two largest units, as in "1 h 30 min".
func (p page) spanText(ms int64) string {
	switch d := time.Duration(ms) * time.Millisecond; {
	case d < time.Second:
		return p.T("%d ms", ms)
	case d < 10*time.Second && ms%1000 >= 100:
		return p.T("%s s", fmt.Sprintf("%d.%d", ms/1000, ms%1000/100))
	}
	var parts []string
	for _, unit := range []struct {
		ms   int64
		name phrase
	}{{86_400_000, say("%s d")}, {3_600_000, say("%s h")}, {60_000, say("%s min")}, {1000, say("%s s")}} {
		n := ms / unit.ms
		ms %= unit.ms
		if n > 0 {
			parts = append(parts, unbroken(p.T(unit.name.text, fmt.Sprint(n))))
		}
		if len(parts) == 2 || len(parts) == 1 && n == 0 {
			break
		}
	}
	return strings.Join(parts, " ")
}

// vmOptions offers the VMs that the user sees.
func vmOptions(s *apipb.StatusResponse) (out []option) {
	for _, g := range s.Groups {
		if isMachine(g) {
			out = append(out, option{Value: g.Name, Text: g.Name})
		}
	}
	return out
}

// nodeOptions offers all nodes.
func nodeOptions(s *apipb.StatusResponse) (out []option) {
	for _, n := range s.Nodes {
		out = append(out, option{Value: n.Name, Text: n.Name})
	}
	return out
}

// wordOptions offers words of the cluster, such as levels, in the page's language.
func (p page) wordOptions(words ...string) (out []option) {
	for _, word := range words {
		out = append(out, option{Value: word, Text: p.Word(word)})
	}
	return out
}
