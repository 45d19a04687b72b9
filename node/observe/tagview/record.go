package tagview

import (
	"maps"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/node/observe/record"
)

// VMs returns the names of the visible VMs.
func (v *View) VMs() []string { return slices.Collect(maps.Keys(v.vms)) }

// FilterEntry reports whether the user may see an entry of the record, and removes from it what is about other VMs and other users.
// namedAt returns where the history of a VM begins, which may be before the events of the database.
func (v *View) FilterEntry(e *apipb.RecordEntry, namedAt func(vm string) record.Position) bool {
	isOwn := func(name string) bool {
		return v.Sees(name) && e.Event >= v.vms[name].event && record.PositionOf(e).Compare(namedAt(name)) >= 0
	}
	isOwnVM := func(o *apipb.ObjectInfo) bool { return o.Kind == record.KindVM && isOwn(o.Name) }
	switch {
	case e.Type == record.Event && catalog.ScopeOf(e.Action) == catalog.OfVM && isOwn(e.Subject):
	case e.Type == record.Call && slices.ContainsFunc(e.Objects, isOwnVM):
		namesOthers := slices.ContainsFunc(e.Objects, func(o *apipb.ObjectInfo) bool { return o.Kind == record.KindVM && !isOwnVM(o) })
		if e.User != v.user {
			e.Address = ""
		}
		if e.User != v.user || namesOthers {
			e.Arguments, e.Text, e.CodedText = "", "", nil
		}
	default:
		return false
	}
	e.Objects = slices.DeleteFunc(e.Objects, func(o *apipb.ObjectInfo) bool { return !isOwn(o.Name) && !v.shared[o.Name] })
	return true
}
