package console

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

// vmRow is a VM in the list.
type vmRow struct {
	*apipb.GroupInfo
	Description string
	Address     string // the first one that the guest reports
	Load        int64  // percent of its vCPUs; -1 if it is not known
	Selectable  bool
	Acts        []act
	sortKey     string // of the name
}

type machinesView struct {
	list[*vmRow]
	Node, Tag string // if set, only the VMs on this node or with this tag are listed
	Off       bool   // list only VMs that are off
	Sort      string // a column's key, after "-" if the order is descending
	Columns   []vmColumn
	Bulk      []option // wizards for the selected VMs
	Others    []link   // nodes and services that also match the search
	// Unmanaged are the templates and the VMs that are not highly available. MoreUnmanaged of them are not listed.
	Unmanaged     []*apipb.VmInventoryEntry
	MoreUnmanaged int
}

// vmColumn is the heading of a column. Its link sorts the list.
type vmColumn struct{ Title, Class, Path, Order string }

// vmOrders lists the columns. A click on a column of numbers shows the highest first.
var vmOrders = []struct {
	key     string
	title   phrase
	class   string
	compare func(a, b *vmRow) int
}{
	{"name", say("VM"), "", func(a, b *vmRow) int { return strings.Compare(a.sortKey, b.sortKey) }},
	{"state", say("State"), "", func(a, b *vmRow) int { return strings.Compare(a.State, b.State) }},
	{"owner", say("Current owner"), "", func(a, b *vmRow) int { return strings.Compare(a.Owner, b.Owner) }},
	{"cpu", say("CPU"), "n extra", func(a, b *vmRow) int { return cmp.Compare(a.Load, b.Load) }},
	{"memory", say("Memory"), "n extra", func(a, b *vmRow) int { return cmp.Compare(a.MemoryMib, b.MemoryMib) }},
	{"address", say("Address"), "extra", func(a, b *vmRow) int {
		x, _ := netip.ParseAddr(a.Address) // VMs without an address come last
		y, _ := netip.ParseAddr(b.Address)
		return cmp.Or(compareEmptyLast(a.Address, b.Address), x.Compare(y))
	}},
	{"tags", say("Tags"), "wide-only", func(a, b *vmRow) int {
		x, y := strings.ToLower(strings.Join(a.Tags, " ")), strings.ToLower(strings.Join(b.Tags, " "))
		return cmp.Or(compareEmptyLast(x, y), strings.Compare(x, y))
	}},
	{"volume", say("Volume"), "wide-only", func(a, b *vmRow) int { return strings.Compare(a.Volume, b.Volume) }},
}

func compareEmptyLast(a, b string) int { return cmp.Compare(min(1, len(b)), min(1, len(a))) }

func machines(a viewRequest) error {
	v := &machinesView{Node: a.q.Get("node"), Tag: a.q.Get("tag"), Off: a.q.Has("off"), Sort: cmp.Or(a.q.Get("sort"), "name")}
	inventory := a.vmInventory()
	rows := v.rows(a, inventory)
	v.sort(a, rows)
	v.list = listed(a, rows, func(r *vmRow) []string {
		return slices.Concat(a.wordsOf(r.GroupInfo), r.Tags, r.Guest.GetAddresses(), []string{r.Description, r.Guest.GetHostName()})
	})
	for _, r := range v.Rows {
		switch r.Selectable = a.OperatesVM(r.Tags) && !a.Status.Stale; {
		case !r.Selectable:
		case isOff(r.GroupInfo):
			r.Acts = []act{groupAct(r.GroupInfo, "start", a.T("Start"))}
		case r.State == "online" && r.MigratingTo == "" && len(a.Status.Nodes) > 1:
			r.Acts = []act{groupAct(r.GroupInfo, "migrate", a.T("Live migrate"))}
		}
	}
	if a.OperatesSomeVM() && !a.Status.Stale {
		v.Bulk = []option{
			{Value: "vms-start", Text: a.T("Start")},
			{Value: "vms-stop", Text: a.T("Shut down")},
			{Value: "vms-migrate", Text: a.T("Migrate")},
			{Value: "vms-backup", Text: a.T("Back up")},
		}
		if a.AdministersSomeVM() {
			v.Bulk = append(v.Bulk, option{Value: "vms-tag", Text: a.T("Change tags")})
		}
	}
	v.listUnmanaged(a, inventory)
	a.Health = a.worst(a.T("%d VMs", v.All), "machine")
	if v.Find != "" {
		a.Health = health{Sign: "well", Title: a.T("%d of %d VMs", v.Found, v.All)}
		v.Others = a.othersNamed(v.Find)
	}
	a.offer("machine", "import", "protect")
	a.View = v
	return nil
}

// rows returns the highly available VMs that pass the filters, in no order.
func (v *machinesView) rows(a viewRequest, inventory []*apipb.VmInventoryEntry) (rows []*vmRow) {
	descriptions, usage := map[[2]string]string{}, a.console.vmUsage()
	for _, e := range inventory {
		descriptions[[2]string{e.Volume, e.Name}] = e.Description
	}
	order, keys := collate.New(language.Und, collate.Numeric, collate.IgnoreCase), &collate.Buffer{} // web2 comes before web10
	for _, g := range a.Status.Groups {
		if !isMachine(g) || v.Node != "" && !strings.EqualFold(g.Owner, v.Node) || v.Off && !isOff(g) || !v.hasTag(g.Tags) {
			continue
		}
		r := &vmRow{GroupInfo: g, Load: -1, Description: descriptions[[2]string{g.Volume, g.Name}]}
		r.sortKey = string(order.KeyFromString(keys, g.Name))
		if u := usage[g.Name]; u != nil && !isOff(g) {
			r.Load = vmCPUPercent(g, u)
		}
		if addresses := g.Guest.GetAddresses(); len(addresses) > 0 {
			r.Address = addresses[0]
		}
		rows = append(rows, r)
	}
	return rows
}

func (v *machinesView) hasTag(tags []string) bool {
	return v.Tag == "" || cluster.HasTag(tags, []string{v.Tag})
}

// sort orders the rows, and builds the headings. Rows that are equal in the column are ordered by name.
func (v *machinesView) sort(a viewRequest, rows []*vmRow) {
	key, descending := strings.CutPrefix(v.Sort, "-")
	byName := vmOrders[0].compare
	compare := byName
	for _, o := range vmOrders {
		c, next := vmColumn{Title: o.title.in(a.Lang), Class: o.class}, o.key
		switch {
		case o.key == key && descending:
			c.Order, compare = "descending", func(x, y *vmRow) int { return o.compare(y, x) }
		case o.key == key:
			c.Order, compare, next = "ascending", o.compare, "-"+o.key
		case strings.HasPrefix(o.class, "n "):
			next = "-" + o.key
		}
		q := url.Values{}
		maps.Copy(q, a.q)
		q.Del("from")
		q.Set("sort", next)
		c.Path = "/machines?" + q.Encode()
		v.Columns = append(v.Columns, c)
	}
	slices.SortFunc(rows, func(x, y *vmRow) int { return cmp.Or(compare(x, y), byName(x, y)) })
}

func (v *machinesView) listUnmanaged(a viewRequest, inventory []*apipb.VmInventoryEntry) {
	if v.Node != "" {
		return
	}
	managed := map[string]bool{}
	for _, g := range a.Status.Groups {
		managed[g.Name] = true
	}
	inventory = slices.DeleteFunc(inventory, func(e *apipb.VmInventoryEntry) bool { return managed[e.Name] || !v.hasTag(e.Tags) })
	a.q = url.Values{"find": {v.Find}} // the page number is that of the other list
	found := listed(a, inventory, func(e *apipb.VmInventoryEntry) []string {
		return append([]string{e.Name, e.Volume, e.Description}, e.Tags...)
	})
	v.Unmanaged, v.MoreUnmanaged = found.Rows, found.Found-len(found.Rows)
}

// maxOthers limits the nodes and services shown by a search for VMs.
const maxOthers = 10

// othersNamed returns the nodes and services whose names contain text.
func (p page) othersNamed(text string) (out []link) {
	has := func(name string) bool {
		return p.ReadsCluster() && strings.Contains(strings.ToLower(name), strings.ToLower(text))
	}
	for _, n := range p.Status.Nodes {
		if has(n.Name) {
			out = append(out, link{"/node?name=" + escape(n.Name), n.Name})
		}
	}
	for _, g := range p.Status.Groups {
		if !isMachine(g) && has(g.Name) {
			out = append(out, link{"/group?name=" + escape(g.Name), g.Name})
		}
	}
	return out[:min(maxOthers, len(out))]
}
